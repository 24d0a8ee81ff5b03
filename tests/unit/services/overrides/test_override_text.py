"""Text stays text: oslo.config reads back exactly the value, and no other option."""

from __future__ import annotations

import tempfile

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from oslo_config import cfg

from fournines.deploy.agent.oslo import parsed
from fournines.services.overrides import ceph, oslo
from fournines.services.overrides.format import BadValueError
from fournines.services.overrides.ini import Ini
from fournines.services.overrides.schema import Type

PIECES = [*"$\\\"' \t\n\r#;=:,[]{}%aé\x85\u2028", "$other", "${other}", "other = 1", "[DEFAULT]"]
TEXTS = st.lists(st.sampled_from(PIECES), max_size=8).map("".join)


def read_back(option, lines):
    text = Ini("[DEFAULT]\nvalue = old\nother = kept\n")
    text.set("DEFAULT", "value", lines)
    assert {section: set(options) for section, options in parsed(text.text()).items()} == {
        "DEFAULT": {"value", "other"}
    }
    conf = cfg.ConfigOpts()
    conf.register_opts([option, cfg.StrOpt("other")])
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
        file.write(text.text())
        file.flush()
        conf([], default_config_files=[file.name], default_config_dirs=[], use_env=False)
    assert conf.other == "kept"
    return conf.value


@settings(deadline=None, max_examples=300)
@given(TEXTS)
@example("\\$other")
@example("a\nother = 1\n[DEFAULT]\n# b")
@example(' "a" ')
def test_a_string(text):
    try:
        lines = oslo.written(text, Type("str"))
    except BadValueError:
        assert not text.replace("\t", "").isprintable(), "only line breaks and control characters may be refused"
    else:
        assert read_back(cfg.StrOpt("value"), lines) == text.removesuffix("\n")


@settings(deadline=None)
@given(st.lists(TEXTS.filter(str.isprintable), min_size=1, max_size=3))
def test_a_multi_valued_option(texts):
    assert read_back(cfg.MultiStrOpt("value"), oslo.written(texts, Type("multi"))) == texts


@settings(deadline=None)
@given(st.lists(TEXTS.filter(str.isprintable), max_size=3), st.booleans())
def test_a_list(texts, bounds):
    try:
        lines = oslo.written(texts, Type("bounded-list" if bounds else "list"))
    except BadValueError:
        assert any("," in text or not text or text != text.strip() for text in texts)
    else:
        assert read_back(cfg.ListOpt("value", bounds=bounds), lines) == texts


@pytest.mark.parametrize(
    ("text", "line"),
    [("a #b; c", r"a \#b\; c"), ('"a"', r"\"a\""), ("a\\b", r"a\\b"), ("/run/$id.$pid", "/run/$id.$pid")],
)
def test_ceph_comments_and_quotes_are_escaped(text, line):
    assert ceph.written(text, Type("str")) == line


@pytest.mark.parametrize("text", ["a\nb = 1", " a", "$fsid", "${mon_host}", "$identity"])
def test_what_ceph_would_change_is_refused(text):
    with pytest.raises(BadValueError):
        ceph.written(text, Type("str"))

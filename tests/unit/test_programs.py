import ast
import subprocess
import sys

import pytest

from fournines import programs

PYTHON = sorted(name for name in programs.files_in("onhost") if name.endswith(".py"))


def without_docstrings(source):
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(getattr(node, "body", None), list):
            code = [
                each
                for each in node.body
                if not isinstance(getattr(each, "value", None), ast.Constant) or not isinstance(each, ast.Expr)
            ]
            node.body = code or [ast.Pass()]
    return ast.dump(tree)


@pytest.mark.parametrize("name", PYTHON)
def test_stripping_keeps_the_code(name):
    source = programs.path_of(name).read_text()
    assert ast.dump(ast.parse(programs.strip_python(source))) == without_docstrings(source)


@pytest.mark.parametrize("name", PYTHON)
def test_a_program_fits_in_one_argument(name):
    """Linux limits an argument to 128 KiB. The agent goes by standard input, and off-site programs are files."""
    compile(programs.on_host(name), name, "exec")
    assert name == "agent.py" or name.startswith("offsite") or len(programs.on_host(name).encode()) < 100_000


def test_rewording_does_not_change_a_program():
    plain = 'LIMIT = 3\ndef f():\n    return "# text"\nclass E(Exception):\n    pass\n'
    documented = '''"""A module.

In two paragraphs."""

# A comment.
LIMIT = 3  # seconds
"""An attribute."""


def f():
    """A function."""

    return "# text"


class E(Exception):
    """Nothing but a docstring."""
'''
    assert programs.strip_python(documented) == plain


def test_blank_lines_and_hashes_in_strings_stay():
    source = 'TEXT = """a\n\n# b  \n"""\n'
    assert programs.strip_python(source) == source


def test_shell_comments_go_and_the_shebang_stays():
    assert programs.strip_shell('#!/bin/sh\n# why\n\n  # how\necho "${#1}"\n') == '#!/bin/sh\necho "${#1}"\n'


@pytest.fixture
def package(tmp_path):
    def write(**modules):
        (tmp_path / "pkg/sub").mkdir(parents=True)
        for name, source in modules.items():
            (tmp_path / f"pkg/sub/{name}.py").write_text(source)
        return programs.bundle(tmp_path / "pkg/sub/main.py", tmp_path / "pkg")

    return write


def test_imported_modules_travel_with_the_program(package):
    text = "'''\\n\"é"
    source = package(
        main="from __future__ import annotations\nfrom pkg.sub import a\n"
        "from pkg.sub.b import NAME\nprint(a.NAME + NAME)",
        a="from pkg.sub.b import NAME as B\nNAME = B * 2\nif __name__ == '__main__':\n    print('not the program')\n",
        b=f"NAME = {text!r}\n",
    )
    ran = subprocess.run([sys.executable, "-ISc", source], capture_output=True, text=True, check=True)
    assert ran.stdout == text * 3 + "\n"


def test_a_traceback_shows_the_line_of_a_bundled_module(package):
    source = package(main="from pkg.sub.a import f\nf()\n", a="def f():\n    return 1 / 0\n")
    catching = f"import traceback\ntry:\n    exec({source!r})\nexcept Exception:\n    traceback.print_exc()"
    ran = subprocess.run([sys.executable, "-ISc", catching], capture_output=True, text=True, check=True)
    assert 'File "pkg/sub/a.py", line 2, in f\n    return 1 / 0' in ran.stderr


def test_an_import_cycle_is_refused(package):
    with pytest.raises(TypeError, match="imports itself"):
        package(main="from pkg.sub import a\n", a="from pkg.sub import main\n")


def test_a_framed_program_reads_the_rest_of_standard_input():
    argv = [sys.executable, "-ISc", programs.STDIN_LOADER]
    ran = subprocess.run(argv, input=programs.framed("agent.py") + b'{"op": "none"}', capture_output=True, check=True)
    assert b"'none'" in ran.stdout

"""Bundles a program that runs on hosts into one self-contained source text.

Programs are the files of the `onhost/` folders, and their names are unique across those folders. A Python program may
import other modules of this package with `from fournines... import ...`; those travel with it. The text can be
installed as a file, passed to `python3 -c`, or piped to `python3 -`.

Comments, docstrings and blank lines are removed. The text decides which daemons restart and whether a campaign can
resume, so rewording must not change it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

_PACKAGE = Path(__file__).parent
_FUTURE = "from __future__ import annotations\n"
_STRING = re.compile(
    "|".join((r'"""(?:\\.|[^\\])*?"""', r"'{3}(?:\\.|[^\\])*?'{3}", r'"(?:\\.|[^"\\])*"', r"'(?:\\.|[^'\\])*'")), re.S
)
_TOKEN = re.compile(rf"{_STRING.pattern}|#[^\n]*|[][(){{}}\n]|[^][(){{}}\n#'\"]+", re.S)
_FROM_IMPORT = re.compile(r"^ *from ([\w.]+) import (\([^)]*\)|.*)", re.M)
_LOADER = """\
def _bundle(name, source):
    import sys
    parent, _, leaf = name.rpartition(".")
    module = sys.modules[name] = type(sys)(name)
    module.__loader__ = type("Loader", (), {"get_source": lambda self, name: source})()
    setattr(sys.modules.setdefault(parent, type(sys)(parent)), leaf, module)
    exec(compile(source, name.replace(".", "/") + ".py", "exec", dont_inherit=True), vars(module))
"""

STDIN_LOADER = "import sys;n=int(sys.stdin.buffer.readline());exec(compile(sys.stdin.buffer.read(n),'main','exec'))"
"""Argument of `python3 -c` that runs a `framed` program and leaves the rest of standard input to it."""


@cache
def on_host(name: str) -> str:
    """The bundled source of the program with that file name, such as `galera_member.py` or `vip.sh`."""
    path = path_of(name)
    return bundle(path) if path.suffix == ".py" else strip_shell(path.read_text(encoding="utf-8"))


def framed(name: str) -> bytes:
    """The program for `STDIN_LOADER`: its length in bytes, a newline, its source."""
    source = on_host(name).encode()
    return b"%d\n%s" % (len(source), source)


def path_of(name: str) -> Path:
    """Where the program with that file name is."""
    return files_in("onhost")[name]


@cache
def files_in(folder: str) -> dict[str, Path]:
    """The files of every folder of this package that has that name, by file name."""
    found: dict[str, Path] = {}
    for path in sorted(_PACKAGE.glob(f"**/{folder}/[!_]*")):
        if found.setdefault(path.name, path) != path:
            raise TypeError(f"{path} and {found[path.name]} have the same name")
    return found


def bundle(path: Path, package: Path = _PACKAGE) -> str:
    """The program at `path`, preceded by the modules that it imports from `package`, in dependency order."""
    modules: dict[Path, str] = {}

    def visit(file: Path, importers: tuple[Path, ...]) -> str:
        if file in importers:
            raise TypeError(f"{file} imports itself through {importers[-1]}")
        source = strip_python(file.read_text(encoding="utf-8"))
        for imported in _imports(source, package):
            if imported not in modules:
                modules[imported] = visit(imported, (*importers, file))
        return source

    main = visit(path, ())
    if not modules:
        return main
    loads = [
        f"_bundle({'.'.join(file.relative_to(package.parent).with_suffix('').parts)!r}, {_literal(source)})\n"
        for file, source in modules.items()
    ]
    future = _FUTURE if main.startswith(_FUTURE) else ""
    return "".join([future, _LOADER, *loads, main.removeprefix(future)])


def _imports(source: str, package: Path) -> list[Path]:
    """The files of `package` that the source imports."""
    found: list[Path] = []
    for module, names in _FROM_IMPORT.findall(source):
        if (parts := module.split("."))[0] == package.name:
            base = package.parent.joinpath(*parts)
            leaves = [each.split()[0] for each in names.strip("()").split(",") if each.strip()]
            found += [base / f"{leaf}.py" for leaf in leaves] if base.is_dir() else [base.with_suffix(".py")]
    return found


def _literal(source: str) -> str:
    """A multi-line string literal, so that the module stays readable on the host."""
    return "'''\\\n" + source.replace("\\", "\\\\").replace("'''", r"\'\'\'") + "'''"


def strip_python(source: str) -> str:
    """The source without comments, docstrings and blank lines. A test checks every program's result against `ast`.

    `ast` itself does not fit: it would add a second to every command, it is not thread-safe in Python 3.11, and the
    output of `ast.unparse` differs between Python versions, so upgrading the operator's Python would restart daemons.
    """
    code: list[str] = []
    pending = ""  # Becomes the body of a block that has had only docstrings so far.
    for line in _logical_lines(source):
        indent = line[: len(line) - len(line.lstrip())]
        if (
            line.endswith(('"\n', "'\n"))
            and (string := _STRING.match(line, len(indent)))
            and string.end() == len(line) - 1
        ):
            if code and code[-1].endswith(":\n"):
                pending = pending or f"{indent}pass\n"
            continue
        if pending and not indent.startswith(pending.removesuffix("pass\n")):
            code.append(pending)
        pending = ""
        code.append(line)
    return "".join(code) + pending


def _logical_lines(source: str) -> Iterator[str]:
    """Each statement with its continuation lines, without comments and blank lines."""
    line, depth = "", 0
    for token in _TOKEN.findall(source + "\n"):
        if token == "\n":  # noqa: S105 - not a password
            line = line.rstrip() + "\n"
            if depth == 0:
                if line != "\n":
                    yield line
                line = ""
        elif token[0] != "#":
            depth += (token in ("(", "[", "{")) - (token in (")", "]", "}"))
            line += token


def strip_shell(source: str) -> str:
    """The script without blank lines and comment lines, also in here-documents. The shebang stays."""
    shebang, *lines = source.splitlines(keepends=True)
    return shebang + "".join(line for line in lines if line.strip() and not line.lstrip().startswith("#"))

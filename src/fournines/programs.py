"""Bundles a program that runs on hosts into one self-contained source text.

Programs are the files of the `onhost/` folders, and their names are unique across those folders. A Python program may
import other modules of this package with `from fournines... import ...`; those travel with it. The text can be
installed as a file, passed to `python3 -c`, or piped to `python3 -`.

Comments, docstrings and blank lines are removed. The text decides which daemons restart and whether a campaign can
resume, so rewording must not change it.
"""

from __future__ import annotations

import ast
import io
import tokenize
from functools import cache
from pathlib import Path

_PACKAGE = Path(__file__).parent
_FUTURE = "from __future__ import annotations\n"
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
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.ImportFrom) and (parts := (node.module or "").split("."))[0] == package.name:
            base = package.parent.joinpath(*parts)
            found += [base / f"{each.name}.py" for each in node.names] if base.is_dir() else [base.with_suffix(".py")]
    return found


def _literal(source: str) -> str:
    """A multi-line string literal, so that the module stays readable on the host."""
    return "'''\\\n" + source.replace("\\", "\\\\").replace("'''", r"\'\'\'") + "'''"


def strip_python(source: str) -> str:
    """The source without comments, docstrings and blank lines.

    Not `ast.unparse`: its output differs between Python versions, so upgrading the operator's Python would restart
    daemons.
    """
    lines = source.split("\n")
    for token in tokenize.generate_tokens(io.StringIO(source).readline):
        if token.type == tokenize.COMMENT:
            row, column = token.start
            lines[row - 1] = lines[row - 1][:column].rstrip()
    in_strings: set[int] = set()
    dropped: set[int] = set()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Constant | ast.JoinedStr) and node.end_lineno != node.lineno:
            in_strings.update(_rows_inside(node, lines))
        body: list[ast.stmt] = node.body if isinstance(node, _DOCUMENTED) else []
        docstrings = [each for each in body if _is_docstring(each, lines)]
        for each in docstrings:
            dropped.update(range(each.lineno - 1, each.end_lineno or each.lineno))
        if docstrings and docstrings == body:
            row = body[0].lineno - 1
            lines[row] = " " * body[0].col_offset + "pass"
            dropped.remove(row)
    return "".join(f"{line}\n" for row, line in enumerate(lines) if row not in dropped and (line or row in in_strings))


_DOCUMENTED = ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef


def _is_docstring(statement: ast.stmt, lines: list[str]) -> bool:
    """A string that is a statement on lines of its own: it documents a definition or the assignment above it."""
    return (
        isinstance(statement, ast.Expr)
        and isinstance(statement.value, ast.Constant)
        and isinstance(statement.value.value, str)
        and not lines[statement.lineno - 1][: statement.col_offset].strip()
    )


def _rows_inside(node: ast.Constant | ast.JoinedStr, lines: list[str]) -> range:
    """The rows of a triple-quoted literal, where a blank line is content. Adjacent one-line literals have none."""
    rows = range(node.lineno - 1, node.end_lineno or 0)
    return rows if any('"""' in lines[row] or "'''" in lines[row] for row in rows) else range(0)


def strip_shell(source: str) -> str:
    """The script without blank lines and comment lines, also in here-documents. The shebang stays."""
    shebang, *lines = source.splitlines(keepends=True)
    return shebang + "".join(line for line in lines if line.strip() and not line.lstrip().startswith("#"))

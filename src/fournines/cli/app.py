"""Dispatches `sys.argv` to a verb, and turns exceptions into a message and an exit code.

0    success                      1    a negative result (status, drill), or a NinesError
2    invalid arguments or file    3-7  see fournines.errors
70   a bug in nines               130  Ctrl-C
"""

from __future__ import annotations

import errno
import importlib
import pkgutil
import sys
import traceback
from typing import Annotated

import typer

from fournines import __version__
from fournines.bundled import MANUAL
from fournines.cli import verbs
from fournines.cli.help import DEFAULT_TASK, ByTask
from fournines.errors import NinesError

BUG = 70
INTERRUPTED = 130


def _version(wanted: bool) -> None:
    if wanted:
        typer.echo(f"nines {__version__}")
        raise typer.Exit


def _nines(
    version: Annotated[
        bool, typer.Option("--version", callback=_version, is_eager=True, help="Print the version and exit.")
    ] = False,
) -> None:
    """Build a highly available OpenStack cloud from one file, inject faults, and measure its availability.

    Start with `nines up` for a lab on this machine. For your own hosts, run `nines init`, `check` and `up`.
    """


def application(only: str | None = None) -> typer.Typer:
    """The Typer application, with a command for each module in `verbs/`.

    If `only` names a verb, the others are not imported: that would take as long as checking a small cloud.
    """
    names = [each.name for each in pkgutil.iter_modules(verbs.__path__)]
    app = typer.Typer(
        name="nines",
        cls=ByTask,
        add_completion=only not in names,
        epilog=f"\b\nThe manual (docs/) is in {MANUAL}",
        no_args_is_help=True,
        rich_markup_mode=None,
        pretty_exceptions_enable=False,
        context_settings={"help_option_names": ["-h", "--help"]},
    )
    app.callback()(_nines)
    for name in [only] if only in names else names:
        module = importlib.import_module(f"{verbs.__name__}.{name}")
        settings: dict[str, object] = getattr(module, "CONTEXT", {})
        task: str = getattr(module, "TASK", DEFAULT_TASK)
        app.command(name, context_settings=settings, rich_help_panel=task)(getattr(module, name))
    return app


def run() -> None:
    """Run this process's command line, and exit."""
    try:
        application(only=next(iter(sys.argv[1:]), None))(prog_name="nines")
    except NinesError as error:
        sys.exit(_print_error(error))
    except KeyboardInterrupt as interrupt:
        sys.exit(_print_interrupted(interrupt))
    except SystemExit as end:
        # Typer silently converts a KeyboardInterrupt inside a verb into this exit code.
        sys.exit(_print_interrupted(end) if end.code == INTERRUPTED else end.code)
    except OSError as error:
        unwritable = error.errno in (errno.ENOSPC, errno.EDQUOT, errno.EROFS)
        sys.exit(_print_write_error(error) if unwritable else _print_bug(error))
    except Exception as error:
        sys.exit(_print_bug(error))


def _print_error(error: NinesError) -> int:
    print(error.message, file=sys.stderr)
    if error.remedy:
        print(f"to do: {error.remedy}", file=sys.stderr)
    subject = error.codes[0] if len(error.codes) == 1 else "CODE"
    print(f"code: {', '.join(error.codes)} (see nines explain {subject})", file=sys.stderr)
    return error.exit_code


def _print_write_error(error: OSError) -> int:
    from fournines.state import state_root

    where = error.filename or state_root()
    message = f"cannot write to {where} on this machine: {error.strerror}"
    remedy = "free disk space or make the file system writable, then run it again"
    return _print_error(NinesError(message, remedy, code="LOCAL-WRITE-FAILED"))


def _print_interrupted(end: BaseException | None) -> int:
    """Also prints the error of a failed cleanup, which is attached to the interrupt as its cause."""
    while end is not None and not isinstance(end, KeyboardInterrupt):
        end = end.__cause__ or end.__context__
    if end is not None and isinstance(end.__cause__, NinesError):
        _print_error(end.__cause__)
    print("interrupted", file=sys.stderr)
    return INTERRUPTED


def _print_bug(error: Exception) -> int:
    from fournines.cli import crash

    print(f"this is a bug in nines: {type(error).__name__}: {error}", file=sys.stderr)
    if saved := crash.save(error):
        print(f"to do: report it with the traceback, saved in {saved}", file=sys.stderr)
    else:
        traceback.print_exception(error)
    return BUG

"""Checks a batch of queries against their expected results, with one client on the local database.

Standard input is a JSON array. Each item is {query, answer}; or {query, package}, which expects the installed version
of that package; or {query}, which expects any row. Prints an array of [whether a row matches, the rows or the error].
"""

import json
import re
import sys

from fournines.commands import capture

MARK = "fournines: the next one"


def versions(packages: "set[str]") -> "dict[str, str]":
    if not packages:
        return {}
    output = capture("dpkg-query", "-W", "-f", "${Package} ${Version}\n", *sorted(packages)).stdout
    return dict(line.split(" ", 1) for line in output.splitlines())


def main() -> None:
    wanted = json.load(sys.stdin)
    installed = versions({check["package"] for check in wanted if "package" in check})
    # One line per query: with --force the client reports an error's line number and continues.
    lines = (f"SELECT '{MARK}'; {check['query'].replace(chr(10), ' ')};\n" for check in wanted)
    ran = capture("mariadb", "-N", "-B", "--force", stdin="".join(lines))
    rows = [each.splitlines() for each in ran.stdout.split(f"{MARK}\n")[1:]]
    errors = {int(line): why for why, line in re.findall(r"^(ERROR .*?) at line (\d+)", ran.stderr, re.MULTILINE)}
    answers: list[tuple[bool, str]] = []
    for number, check in enumerate(wanted):
        if number >= len(rows):
            answers.append((False, ran.stderr.strip()[-300:]))
            continue
        answer = check["answer"] if "answer" in check else installed.get(check.get("package"))
        matches = answer in rows[number] if len(check) > 1 else bool(rows[number])
        answers.append((matches, "\n".join(rows[number]) or errors.get(number + 1, "no row")))
    print(json.dumps(answers))


if __name__ == "__main__":
    main()

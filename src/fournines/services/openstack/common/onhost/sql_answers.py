"""Whether the local database gives the answers that are wanted: all of them asked by one client.

Standard input is a JSON array of {query, answer}, or {query, package}: then the answer is that package's version here;
or {query} alone: then any row is an answer.
Prints an array of [a row of the query is the answer, what was seen].
"""

import json
import re
import subprocess
import sys

MARK = "fournines: the next one"


def program(*argv: str, stdin: str = "") -> "subprocess.CompletedProcess[str]":
    return subprocess.run(argv, input=stdin, capture_output=True, text=True, check=False)


def versions(packages: "set[str]") -> "dict[str, str]":
    if not packages:
        return {}
    told = program("dpkg-query", "-W", "-f", "${Package} ${Version}\n", *sorted(packages)).stdout
    return dict(line.split(" ", 1) for line in told.splitlines())


def main() -> None:
    wanted = json.load(sys.stdin)
    installed = versions({one["package"] for one in wanted if "package" in one})
    # On a line each: of an error the client tells the line, and goes on.
    lines = (f"SELECT '{MARK}'; {one['query'].replace(chr(10), ' ')};\n" for one in wanted)
    ran = program("mariadb", "-N", "-B", "--force", stdin="".join(lines))
    rows = [each.splitlines() for each in ran.stdout.split(f"{MARK}\n")[1:]]
    errors = {int(line): why for why, line in re.findall(r"^(ERROR .*?) at line (\d+)", ran.stderr, re.MULTILINE)}
    answers: list[tuple[bool, str]] = []
    for number, one in enumerate(wanted):
        if number >= len(rows):
            answers.append((False, ran.stderr.strip()[-300:]))
            continue
        answer = one["answer"] if "answer" in one else installed.get(one.get("package"))
        holds = answer in rows[number] if len(one) > 1 else bool(rows[number])
        answers.append((holds, "\n".join(rows[number]) or errors.get(number + 1, "no row")))
    print(json.dumps(answers))


if __name__ == "__main__":
    main()

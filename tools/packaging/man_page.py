#!/usr/bin/env python3
"""Generates the man page of a program from its --help, and from the help of hawserctl's commands.

    man_page.py PROGRAM PAGE
"""

import os
import re
import subprocess
import sys

_COMMAND = re.compile(r"^    (\S+(?: \S+)*)  +(\S.*)$", re.MULTILINE)
_FLAG = re.compile(r"(--\w+) \((.*?)\); default: (.*?);")


def _output(program: str, *arguments: str) -> str:
    # The exit code of --help depends on the version of Abseil.
    return subprocess.run([program, *arguments], env={**os.environ, "HAWSERCTL_FLAGFILE": ""},
                          stdout=subprocess.PIPE, text=True, check=False).stdout


def _roff(text: str) -> str:
    """Escapes text. The prefix of each line keeps a leading dot from starting a request."""
    escaped = text.strip().replace("\\", "\\e").replace("-", "\\-").replace("`", '"')
    return "\n".join(f"\\&{line}" if line else ".IP" for line in escaped.splitlines())


def _item(term: str, text: str) -> str:
    return f".TP\n\\fB{_roff(term)}\\fR\n{_roff(text)}"


def _command(program: str, usage: str, summary: str) -> str:
    name = usage.split()[0]
    details = "" if name in ("help", "--version") else _output(program, "help", name)
    return _item(usage, f"{summary[0].upper()}{summary[1:]}.\n" + details.partition("\n")[2])


def _flag(name: str, text: str, default: str) -> str:
    if default == "false":
        return _item(name, text)
    return _item(f"{name}=VALUE", f"{text} (default: {default})" if default.strip('"') else text)


def _short_page(usage: str, flags: list[tuple[str, str, str]]) -> str:
    """Returns the page of a program whose usage is a description and an optional synopsis."""
    name, _, text = usage.strip().partition(": ")
    description, _, synopsis = text.partition("\n\n")
    return "\n".join([
        f'.TH {name.upper()} 1 "" Hawser', ".nh", ".ad l",
        ".SH NAME", f"{name} \\- {description.partition('.')[0]}",
        ".SH SYNOPSIS", "\n.br\n".join(map(_roff, synopsis.splitlines() or [f"{name} [FLAG...]"])),
        ".SH DESCRIPTION", _roff(description),
        *([".SH FLAGS"] if flags else []), *(_flag(*flag) for flag in flags),
        ".SH SEE ALSO", "hawserctl(1), and the manual of Hawser", ""])


def generate(program: str) -> str:
    """Returns the page in roff. Raises ValueError if the help has an unexpected form."""
    usage, _, flag_text = _output(program, "--help").partition("\n  Flags from ")
    flags = _FLAG.findall(" ".join(flag_text.split()))
    if not flags and not usage.startswith("hawser-card: "):
        raise ValueError(f"{program} --help lists no flags")
    if os.path.basename(program) != "hawserctl":
        return _short_page(usage, flags)
    title, synopsis, commands, *notes, exit_codes = usage.strip().split("\n\n")
    name, _, purpose = title.partition(": ")
    version = _output(program, "--version").split()[1]
    return "\n".join([
        f'.TH {name.upper()} 1 "" "Hawser {version}"', ".nh", ".ad l",
        ".SH NAME", f"{name} \\- {purpose}",
        ".SH SYNOPSIS", _roff(synopsis),
        ".SH DESCRIPTION", "\n.PP\n".join(map(_roff, notes)),
        ".SH COMMANDS", *(_command(program, *row) for row in _COMMAND.findall(commands)),
        ".SH FLAGS", *(_flag(*flag) for flag in flags),
        ".SH EXIT STATUS", _roff(exit_codes),
        ".SH SEE ALSO", "operating.md and troubleshooting.md in the manual of Hawser,",
        "which the Debian package libhawser-dev contains", ""])


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    page = generate(sys.argv[1])
    with open(sys.argv[2], "w", encoding="utf-8") as file:
        file.write(page)


if __name__ == "__main__":
    main()

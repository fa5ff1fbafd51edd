#!/usr/bin/env python3
"""Prints a header with its plain comments converted to Doxygen's. See tools/reference.

    doxygen_filter.py HEADER

The first comment describes the file. A comment after code describes that code, and any other one
the next declaration. A comment such as "--- Peers ---" starts a group of members.
"""

import re
import sys

# A comment in either style, with the code before it. The // lines of one comment are aligned.
_COMMENT = re.compile(
    r"^(?P<code>(?:[^\n\"/]|\"[^\n\"]*\"|/(?![/*])|/\*\w+=?\*/)*)"
    r"(?:/\*(?P<block>\s(?s:.*?))\*/|//(?P<line>.*))$", re.MULTILINE)
_SECTION = re.compile(r" --- (.*) ---")
# The text of comments that are for tools, or that only label the end of a scope.
_NOT_DOCUMENTATION = re.compile(r"\s*(NOLINT|clang-format |namespace\b|HAWSER_\w+_H_)")
_PARAGRAPH = re.compile(r"\n(?=(Errors|Threads|REQUIRES):)")
# A line break inside a paragraph or a list item.
_WRAP = re.compile(r"(?<!\n)\n(?!\n| *(- |\d\. )) *")


def _escaped(text: str) -> str:
    """Escapes the characters that Doxygen would interpret, except between backquotes."""
    parts = text.split("`")
    parts[::2] = [re.sub(r"[\\@<>&#%]|--", r"\\\g<0>", part) for part in parts[::2]]
    return "`".join(parts)


def _markup(lines: list[str]) -> list[str]:
    """Returns the lines of a comment for Doxygen. An indented paragraph is code."""
    result: list[str] = []
    for paragraph in "\n".join(line[1:].rstrip() for line in lines).split("\n\n"):
        if paragraph.startswith("  "):
            result += ["@code", *paragraph.splitlines(), "@endcode"]
        else:
            # Doxygen would end the summary at a line break.
            unwrapped = _WRAP.sub(" ", _PARAGRAPH.sub("\n\n", paragraph))
            result += _escaped(unwrapped).splitlines()
        result.append("")
    return result[:-1]


def _parse(header: str) -> list[tuple[str, list[str]]]:
    """Splits a header into pairs of code and the lines of the comment that follows it."""
    pairs: list[tuple[str, list[str]]] = []
    end, column = 0, -1
    for match in _COMMENT.finditer(header):
        code = header[end:match.end("code")]
        if match["line"] is None:
            pairs.append((code, re.split(r"\n *\*", match["block"])))
        elif code == "\n" + " " * column:
            pairs[-1][1].append(match["line"])
        else:
            pairs.append((code, [match["line"]]))
        end, column = match.end(), len(match["code"])
    return [*pairs, (header[end:], [])]


def convert(header: str) -> str:
    """Returns the header with Doxygen's comments."""
    result, in_group = "", False
    for number, (code, lines) in enumerate(_parse(header)):
        if in_group:
            code, closed = re.subn(r"\n(?=\};| private:)", "\n///@}\n", code, count=1)
            in_group = not closed
        result += code
        if not lines or _NOT_DOCUMENTATION.match(lines[0]):
            continue
        if section := _SECTION.fullmatch(lines[0]):
            result += ("///@}\n\n" if in_group else "") + f"/// @name {section[1]}\n///@{{"
            in_group = True
            continue
        marker = "///< " if code.rpartition("\n")[2].strip() else "/// "
        text = [*(["@file"] if number == 0 else []), *_markup(lines)]
        result += "\n".join(marker + line for line in text)
    return result


def main() -> None:
    with open(sys.argv[1], encoding="utf-8") as file:
        sys.stdout.write(convert(file.read()))


if __name__ == "__main__":
    main()

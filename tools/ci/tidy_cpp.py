"""Parses C++ for tidy.py: removes comments and strings, and finds functions."""

import bisect
import re
from typing import Iterator, List, Tuple

_TOKEN = re.compile(
    r'//[^\n]*|/\*.*?\*/'
    r'|R"(?P<delimiter>[^()\s\\]{0,16})\(.*?\)(?P=delimiter)"'
    r'|"(?:\\.|[^"\\\n])*"'
    r"|(?<![0-9a-zA-Z_])'(?:\\.|[^'\\\n])*'",
    re.DOTALL)

_DIRECTIVE = re.compile(r"^[ \t]*#(?:[^\n\\]|\\.|\\\n)*", re.MULTILINE)

_TYPE_OR_NAMESPACE = re.compile(
    r"^(?:template\s*<.*>\s*)?(?:inline\s+)?(?:namespace|class|struct|union|enum|extern)\b")

# Matches the text between the parameters of a function and its body.
_FUNCTION_END = re.compile(
    r"\)\s*(?:const|noexcept(?:\([^{]*\))?|override|final|&{1,2}|->[^{;]*|ABSL_\w+(?:\([^{]*\))?"
    r"|try|:[^{;]*|\s)*$", re.DOTALL)


def _blank(text):
    """Replaces all characters except newlines by spaces."""
    return re.sub(r"[^\n]", " ", text)


def strip_comments(code):
    """Replaces comments by spaces, so that lines and columns do not change."""
    return _TOKEN.sub(lambda m: _blank(m[0]) if m[0].startswith("/") else m[0], code)


def strip_comments_and_strings(code):
    """Replaces comments and the contents of strings by spaces."""
    return _TOKEN.sub(lambda m: _blank(m[0]) if m[0].startswith("/") else
                      m[0][0] + _blank(m[0][1:-1]) + m[0][-1], code)


def functions(code):
    """Returns (name, first line, last line) of each function that the code defines.

    This is a heuristic for code that is formatted by clang-format: there is a space before the
    brace of a block, but not before the brace of an initializer. Lambdas are part of the enclosing
    function.
    """
    clean = strip_comments_and_strings(code)
    clean = _DIRECTIVE.sub(lambda m: _blank(m[0]), clean)
    found = []
    scopes = []  # The kind of each open brace: "type", "function" or "other".
    head = 0     # The start of the text before the next brace.
    for match in re.finditer(r"[{};]", clean):
        position = match.start()
        inside_function = "function" in scopes
        if match[0] == "{":
            before = clean[head:position]
            initializer = before[-1:].isalnum() or before[-1:] in ("_", ">", "(", "{", ",")
            if inside_function or initializer:
                scopes.append("other")
                continue
            scopes.append(_scope_kind(before))
            if scopes[-1] == "function":
                start = head + len(before) - len(before.lstrip())
                found.append([_name(before), clean.count("\n", 0, start) + 1, None])
            head = position + 1
        elif match[0] == "}" and scopes:
            kind = scopes.pop()
            if kind == "function":
                found[-1][2] = clean.count("\n", 0, position) + 1
            if kind != "other":
                head = position + 1
        elif match[0] == ";" and not inside_function and scopes[-1:] != ["other"]:
            head = position + 1
    return [tuple(entry) for entry in found if entry[2] is not None]


def _scope_kind(before):
    text = re.sub(r"\b(?:public|private|protected)\s*:", " ", before).strip()
    # Replaces braces in the initializer list of a constructor.
    text = re.sub(r"(?<=[\w>])\{[^{}]*\}", "()", text)
    if _FUNCTION_END.search(text) and not text.endswith("=") and "(" in text:
        attributes_only = re.sub(r"ABSL_\w+(\([^()]*\))?|alignas\([^()]*\)", "", text)
        if not (_TYPE_OR_NAMESPACE.match(text) and "(" not in attributes_only):
            return "function"
    return "type" if _TYPE_OR_NAMESPACE.match(text) else "other"


def _name(before):
    match = re.search(r"([\w:~]+|operator\s*\S+?)\s*\(", before)
    return match[1] if match else "function"


# An expression that changes a variable, which is one of the groups.
_CHANGE = re.compile(
    r"std::(?:exchange|move)\(\s*(\w+(?:(?:\.|->)\w+)*)\s*[,)]"
    r"|(?:\+\+|--)(\w+)|(\w+)(?:\+\+|--)|(\w+(?:(?:\.|->)\w+)*)(?:\.|->)(?:release|Detach)\(\)")

# Matches the text before the brace of a block of statements or declarations.
_BEFORE_BLOCK = re.compile(r"[\w)\]>]\s+$")


def order_conflicts(code: str) -> List[Tuple[int, str, bool]]:
    """Finds lists in which one element changes a variable that another element uses.

    Returns (line, variable, ordered) for each. The elements of a braced list are evaluated from
    left to right (`ordered`), so only elements behind the change are reported. The compiler chooses
    the order of the arguments of a call and of the captures of a lambda.
    """
    clean = strip_comments_and_strings(code)
    changes = [change.start() for change in _CHANGE.finditer(clean)]
    if not changes:
        return []
    text = list(clean)
    found = []
    open_lists = []  # The start of each element of each open list.
    for match in re.finditer(r"[(){}\[\],]", clean):
        end = match.start()
        if match[0] in "({[":
            open_lists.append([end + 1])
        elif match[0] == "," and open_lists:
            open_lists[-1].append(end + 1)
        elif match[0] in ")}]" and open_lists:
            starts = open_lists.pop()
            ordered = match[0] == "}"
            before = clean[max(0, starts[0] - 9):starts[0] - 1]
            if ordered and _BEFORE_BLOCK.search(before) and "return" not in before:
                # Removes the block of a lambda, which runs later than the list that contains it.
                text[starts[0]:end] = " " * (end - starts[0])
            elif bisect.bisect(changes, end) > bisect.bisect(changes, starts[0] - 1):
                elements = ["".join(text[a:b - 1]) for a, b in zip(starts, starts[1:] + [end + 1])]
                if any(";" in element for element in elements):
                    continue  # The parentheses of a for statement.
                line = clean.count("\n", 0, starts[0]) + 1
                found += [(line, variable, ordered)
                          for variable in _changed_and_used(elements, ordered)]
    return found


def _changed_and_used(elements: List[str], ordered: bool) -> Iterator[str]:
    """Yields the variables that one element changes and another one uses."""
    for index, element in enumerate(elements):
        for change in _CHANGE.finditer(element):
            variable = next(group for group in change.groups() if group)
            # `variable = x` in a capture declares another variable with the same name.
            use = re.compile(rf"(?<![\w.>]){re.escape(variable)}(?!\w|\s*=[^=])")
            others = elements[index + 1:] if ordered else elements[:index] + elements[index + 1:]
            if any(use.search(other) for other in others):
                yield variable

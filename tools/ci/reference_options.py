"""Makes the tables of docs/reference/options.md from the structs of options and their checks."""

import math
import os
import re
from dataclasses import dataclass
from typing import Callable

Read = Callable[[str], str]

_OPTIONS = "transport/options.h"
_SETTERS = ("transport/option_names.cc", "adapters/c/options.cc")

_MEMBER = re.compile(r"  (?P<type>[\w:<>]+) (?P<name>\w+)(?: = (?P<default>.+))?;")
_METHOD = re.compile(r"  [\w:<>]+ \w+\(.*")

_CONSTANTS = {"kKiB": 1 << 10, "kMiB": 1 << 20, "kTiB": 1 << 40}
_BINARY_UNITS = (("PiB", 50), ("TiB", 40), ("GiB", 30), ("MiB", 20), ("KiB", 10))

# The default and the meaning of the options that are no members of a struct of the C++ API.
_ONLY_IN_C = {
    "endpoints": ("empty", "The names under which other nodes can call this node. Go sets them "
                  "from `Handler.Endpoints`."),
    "content_endpoints": ("empty", "The names for [calls with a body](../c_api.md#streamed-bodies)"
                          ". A name cannot be in both lists. Go sets them from "
                          "`Handler.ContentEndpoints`."),
    "joining_endpoints": ("empty", "Those of `endpoints` and `content_endpoints` that a node may "
                          "call although it is not a peer. All others refuse such a node."),
    "log_records": ("`false`", "Log lines are records of the kind `HAWSER_LOG` instead of text on "
                    "stderr. Go and Rust turn this on."),
    "snapshot_directory": ("empty", "The directory for received snapshots. If empty, they are "
                           "refused. In Go and Rust, the default is the directory for temporary "
                           "files."),
    "admin_address": ("none", "Starts an [admin server](../c_api.md#operators) with this address "
                      "for `hawserctl`."),
    "admin_http_address": ("none", "Starts an admin server with this address for the status page "
                           "and the metrics."),
}


@dataclass
class Option:
    """A member of a struct. Members that share a comment have it only in the first one."""
    section: str
    type: str
    name: str
    default: str
    comment: str


def setters_of(read: Read) -> str:
    """Returns the code that sets options from text."""
    return "".join(map(read, _SETTERS))


def options_of(header: str, struct: str) -> list[Option]:
    """Returns the data members of a struct. Raises ValueError at a line that it cannot read."""
    body = header.partition(f"\nstruct {struct} {{\n")[2].partition("\n};")[0]
    options: list[Option] = []
    section, comment = "", ""
    in_method = False
    for line in body.splitlines():
        if in_method or _METHOD.fullmatch(line):
            in_method = line != "  }" if in_method else line.endswith("{")
            comment = ""
        elif heading := re.fullmatch(r"  // --- (.+?)(?: \(docs/.*\))? ---", line):
            section = heading[1]
        elif line.startswith("  //"):
            comment += line[4:]
        elif member := _MEMBER.fullmatch(line):
            options.append(Option(section, member["type"], member["name"], member["default"] or "",
                                  comment.strip()))
            comment = ""
        elif line:
            raise ValueError(f"{struct} has a line that is no option: {line}")
    if not options:
        raise ValueError(f"there is no struct {struct}")
    return options


def number(expression: str, header: str) -> int:
    """Returns the value of a product or a shift of numbers and of constants of the header."""
    if "<<" in expression:
        value, bits = expression.split("<<")
        return number(value, header) << number(bits, header)
    if "*" in expression:
        return math.prod(number(factor, header) for factor in expression.split("*"))
    word = expression.strip().removeprefix("uint64_t{").removesuffix("}")
    if constant := re.search(rf"constexpr \w+ {re.escape(word)} = (.+);", header):
        return number(constant[1], header)
    return _CONSTANTS[word] if word in _CONSTANTS else int(word)


def with_unit(value: int, name: str) -> str:
    """Returns a value with the unit that the name of its option contains."""
    words = name.split("_")
    if value == 0:
        return "0"
    if "bytes" in words:
        rate = "/s" if "per" in words else ""
        for unit, bits in _BINARY_UNITS:
            if value % (1 << bits) == 0:
                return f"{value >> bits} {unit}{rate}"
        return f"{value} bytes{rate}"
    return f"{value}" + (" ms" if "ms" in words else " µs" if "us" in words else "")


def _markdown(comment: str) -> str:
    """Returns a comment with links to pages, and with names of the code in backquotes."""
    def code(word: re.Match[str]) -> str:
        is_code = re.search(r"\w_|::|://|^k[A-Z]", word[0])
        if word[0].startswith("docs/"):
            return f"[{os.path.basename(word[0])}]({os.path.relpath(word[0], 'docs/reference')})"
        return f"`{word[0]}`" if is_code else word[0]
    words = r"docs/[\w/]+\.md|\w+://[\w<>/]+|\w+(?:::\w+)*(?:\(\))?"
    return re.sub(words, code, comment).replace("|", r"\|").replace("*", r"\*")


def enum_of(option: Option, header: str) -> tuple[str, list[tuple[str, str]]]:
    """Returns the comment of an option's enum, and each value with its comment."""
    found = re.search(rf"((?://.*\n)+)enum class {option.type} : \w+ {{\n((?:  .*\n)+)}};", header)
    if not found:
        return "", []
    comment = " ".join(line[3:] for line in found[1].splitlines())
    return comment, re.findall(r"^  (k\w+),(?: *// (.*))?$", found[2], re.MULTILINE)


def value_in_c(value: str, option: Option, setters: str) -> str:
    """Returns the text for a value of an enum in the C interface, or "" if it has none."""
    text = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", value[1:]).lower()
    parser = setters.partition(f"{option.type}* out) {{")[2].partition("\n}")[0]
    return text if f'"{text}"' in parser else ""


def _default(option: Option, header: str) -> str:
    if not option.default:
        return "empty"
    if option.type.startswith("uint"):
        return with_unit(number(option.default, header), option.name)
    if option.default == "kAutoListener":
        return "`auto`"
    return "`" + option.default.strip('"').removeprefix(f"{option.type}::") + "`"


def _limits(code: str, pattern: str, header: str) -> dict[str, str]:
    """Returns the range of each option. The pattern finds its name, minimum and maximum."""
    return {name: " to ".join(with_unit(number(end, header), name) for end in ends)
            for name, *ends in re.findall(pattern, code)}


def _transport_limits(read: Read) -> dict[str, str]:
    code = read("transport/options.cc")
    limits = _limits(code, r'\{"(\w+)",\s+o\.[\w.]+,\s+([^,]+),\s+([^,]+),\s+"', read(_OPTIONS))
    for name, values in re.findall(r'"(\w+) is ", o\.\w+, "; set it to (\d[^"]*)"', code):
        limits[name] = re.sub(r"\d+", lambda value: with_unit(int(value[0]), name), values)
    return limits


def _other_names(option: Option, read: Read) -> str:
    """Returns the exceptions to the rule that an option has its name in all languages."""
    if not re.search(rf"HAWSER_(OPTION|TUNING)\({option.name}\)", setters_of(read)):
        return "<br>only in C++"
    text = ""
    if field := re.search(rf'"{option.name}=(?:%d",|" ?\+) ?o\.(\w+)',
                          read("adapters/go/options.go")):
        text += f"<br>Go: `{field[1]}`"
    if re.search(rf'\.set\("{option.name}", (?!")', read("adapters/rust/hawser/src/options.rs")):
        text += "<br>Rust: `Options::new`"
    return text


def _tables(options: list[Option], limits: dict[str, str], read: Read, in_c: bool) -> str:
    """Returns a heading and a table for each section."""
    header = read(_OPTIONS)
    text, section, described = "", None, ""
    for option in options:
        if option.section != section:
            section, described = option.section, ""
            text += (f"\n### {section}\n\n| option | default | limits | meaning |\n"
                     "|---|---|---|---|\n")
        enum_comment, values = enum_of(option, header)
        meaning = _markdown(option.comment or enum_comment)
        if meaning:
            described = option.name
        elif described:
            meaning = f"See `{described}`."
        else:
            raise ValueError(f"the option {option.name} has no comment")
        for value, comment in values:
            name_in_c = value_in_c(value, option, setters_of(read))
            meaning += f"<br>`{value}`" + (f" (`{name_in_c}`)" if name_in_c else "")
            meaning += f": {_markdown(comment)}" if comment else ""
        names = f"`{option.name}`" + (_other_names(option, read) if in_c else "")
        text += (f"| {names} | {_default(option, header)} | {limits.get(option.name, '')} "
                 f"| {meaning} |\n")
    return text + "\n"


def transport_tables(read: Read) -> str:
    options = [each for each in options_of(read(_OPTIONS), "Options") if each.type != "Tuning"]
    return _tables(options, _transport_limits(read), read, in_c=True)


def tuning_tables(read: Read) -> str:
    options = options_of(read("transport/tuning.h"), "Tuning")
    return _tables(options, _transport_limits(read), read, in_c=True)


def admin_tables(read: Read) -> str:
    limits = _limits(read("admin/admin_options.cc"),
                     r'CheckRange\("(\w+)",\s+\w+,\s+([^,]+),\s+([^)]+)\)', "")
    options = options_of(read("admin/admin_options.h"), "AdminOptions")
    return _tables(options, limits, read, in_c=False)


def only_in_c(read: Read) -> dict[str, tuple[str, str]]:
    """Returns the default and the meaning of each option that the C++ API does not have."""
    names = re.findall(r'^    \{"(\w+)",', setters_of(read), re.MULTILINE)
    for name in names:
        if name not in _ONLY_IN_C:
            raise ValueError(f"describe the option {name} in tools/ci/reference_options.py")
    return {name: _ONLY_IN_C[name] for name in names}


def c_table(read: Read) -> str:
    rows = (f"| `{name}` | {' | '.join(cells)} |\n" for name, cells in only_in_c(read).items())
    return "| option | default | meaning |\n|---|---|---|\n" + "".join(rows)

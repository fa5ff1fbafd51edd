"""The rules of tidy.py.

Each rule is a function that takes a Tree and yields (path, line number, problem) for each finding.
The name of the function is the name of the rule.
"""

import ast
import re
from typing import Iterator, List, Tuple

import tidy_cpp
import tidy_docs
import tidy_interface
import tidy_lists
import tidy_skips
import tidy_structure
from tidy_tree import Tree

FUNCTION_LINES_MAX = 70
COLUMNS_MAX = 100


def _listed(path, listed):
    """Returns the entry of `listed` that applies to the path, or None."""
    for entry in listed:
        if path == entry or (entry.endswith("/") and path.startswith(entry)):
            return entry
    return None


def _lines_matching(text, pattern):
    for number, line in enumerate(text.splitlines(), 1):
        if re.search(pattern, line):
            yield number, line


def function_length(tree):
    """clang-tidy would count no parameters, and sees NuRaft's adapter only with a NuRaft."""
    for path in tree.code("cc", "h", "py"):
        for name, first, count in _long_functions(path, tree.text(path)):
            if f"{path}:{name}" not in tidy_lists.LONG_FUNCTIONS:
                yield path, first, f"{name} has {count} lines; at most {FUNCTION_LINES_MAX}"


def _long_functions(path: str, text: str) -> List[Tuple[str, int, int]]:
    """Returns the name, the first line and the number of lines of each long function."""
    if path.endswith((".cc", ".h")):
        functions = tidy_cpp.functions(text)
    else:
        functions = [(node.name, node.lineno, node.end_lineno) for node in ast.walk(ast.parse(text))
                     if isinstance(node, ast.FunctionDef)]
    return [(name, first, last - first + 1) for name, first, last in functions
            if last - first >= FUNCTION_LINES_MAX]


def columns(tree):
    """Leaves Python to flake8. clang-format accepts long lines in raw strings."""
    for path in tree.code("cc", "h", "proto", "bzl", "build", "sh"):
        for number, line in enumerate(tree.text(path).splitlines(), 1):
            if len(line) > COLUMNS_MAX and "http" not in line:
                yield path, number, f"{len(line)} columns; at most {COLUMNS_MAX}"


def white_space(tree):
    for path in tree.code() + tree.markdown():
        text = tree.text(path)
        for number, _ in _lines_matching(text, r"[ \t]+$|\t"):
            yield path, number, "tab, or white space at the end of the line"
        if text and not text.endswith("\n"):
            yield path, text.count("\n") + 1, "no newline at the end of the file"


def header_guard(tree):
    """clang-tidy can only demand the names that LLVM uses."""
    for path in tree.code("h"):
        name = "HAWSER_" + re.sub(r"[^A-Z0-9]", "_", path.upper()) + "_"
        lines = tree.text(path).splitlines()
        if lines[:2] != [f"#ifndef {name}", f"#define {name}"]:
            yield path, 1, f"must begin with #ifndef and #define {name}"
        elif lines[-1:] not in ([f"#endif  // {name}"], [f"#endif /* {name} */"]):
            yield path, len(lines), f"must end with #endif  // {name}"


def header_purpose(tree):
    for path in tree.code("h"):
        rest = [line for line in tree.text(path).splitlines()[2:] if line.strip()]
        if not rest or not rest[0].startswith(("// ", "/* ")):
            yield path, 3, "the header guard must be followed by a comment that describes the file"


def library_headers(tree):
    for path in tree.code("cc", "h"):
        for number, included in tree.includes(path):
            for prefixes, allowed in tidy_lists.LIBRARY_HEADERS.items():
                if included.startswith(prefixes) and not path.startswith(allowed):
                    yield path, number, f"<{included}> is allowed only in {', '.join(allowed)}"


def public_headers(tree):
    for path in tidy_lists.PUBLIC_HEADERS:
        if path in tree.files:
            yield from _closed(tree, path, path, set())


def _closed(tree, public, path, seen):
    seen.add(path)
    for number, included in tree.includes(path):
        if (included.startswith(tidy_lists.NOT_IN_PUBLIC_HEADERS) or
                included.endswith(tidy_lists.NOT_IN_PUBLIC_HEADERS_SUFFIX)):
            yield path, number, f"{public} is a public header and must not include {included}"
        elif included in tree.files and included not in seen:
            yield from _closed(tree, public, included, seen)


_THREAD = r"\bstd::(thread|jthread|async)\b(?!::)|\bpthread_create\("

_CLOCK = (r"\b(std::chrono::)?(steady|system|high_resolution)_clock::now\b|\babsl::Now\(|"
          r"\bclock_gettime\(|\bgettimeofday\(|\bgpr_now\(|\btime\((nullptr|NULL|0)\)|\b__rdtsc\b")


def clock(tree):
    yield from _only_in(tree, _CLOCK, tidy_lists.CLOCK_READERS, "reads a clock")


def threads(tree):
    yield from _only_in(tree, _THREAD, tidy_lists.THREAD_STARTERS, "starts a thread")


def _only_in(tree, pattern, listed, what):
    for path in tree.code("cc", "h"):
        if _listed(path, listed):
            continue
        code = tidy_cpp.strip_comments_and_strings(tree.text(path))
        for number, _ in _lines_matching(code, pattern):
            yield path, number, (f"{what}; this is allowed only in {', '.join(listed)} "
                                 "(tools/ci/tidy_lists.py)")


def string_view(tree):
    for path in tree.code("cc", "h"):
        code = tidy_cpp.strip_comments_and_strings(tree.text(path))
        for number, _ in _lines_matching(code, r"\bstd::string_view\b|#include <string_view>"):
            yield path, number, "use absl::string_view, which does not convert to std::string_view"


def argument_order(tree: Tree) -> Iterator[Tuple[str, int, str]]:
    for path in tree.code("cc", "h"):
        for line, variable, ordered in tidy_cpp.order_conflicts(tree.text(path)):
            order = ("is changed before another element of the list uses it" if ordered else
                     "is changed and used in one list, and the compiler chooses the order")
            yield path, line, f"{variable} {order}; change it in a statement of its own"


# The words are split so that this line is not a finding.
_LEFTOVER = r"\b(" + "|".join(("TO" + "DO", "FIX" + "ME", "XX" + "X")) + r")\b"


def leftovers(tree):
    for path in tree.files:
        for number, line in _lines_matching(tree.text(path), _LEFTOVER):
            yield path, number, f"unfinished work: {line.strip()[:60]}"


def markdown_title(tree):
    for path in tree.markdown():
        lines = list(tidy_docs.prose(tree.text(path)))
        titles = [number for number, line in lines if line.startswith("# ")]
        first = next((line for _, line in lines if line.strip()), "")
        if len(titles) != 1 or not first.startswith("# "):
            yield path, 1, f"must begin with its only top-level title; has {len(titles)} of them"


def private_targets(tree):
    for path in tree.build_files():
        if not _listed(path, tidy_lists.PUBLIC_PACKAGES):
            for number in _wide_defaults(tree.text(path)):
                yield path, number, ("the default visibility must be private or the package's "
                                     "tests; set other visibilities at the target")


def _wide_defaults(text: str) -> List[int]:
    return [number for number, line in _lines_matching(text, r"\bdefault_visibility\b")
            if not re.search(r'= \["(//visibility:private|//tests[/:][^"]*)"\]', line)]


def close_reasons(tree):
    header = "transport/close_reason.h"
    if header not in tree.files:
        return
    body = re.search(r"enum class CloseReason[^{]*\{(.*?)\}",
                     tidy_cpp.strip_comments(tree.text(header)), re.DOTALL)
    names = re.findall(r"\b(k[A-Z]\w*)", body[1]) if body else []
    if not names:
        yield header, 1, "no enum class CloseReason found"
    tests = "\n".join(tree.text(path) for path in tree.code("cc") if path.startswith("tests/"))
    docs = "\n".join(tree.text(path) for path in tree.markdown() if path.startswith("docs/"))
    for name in names:
        snake = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", name[1:]).lower()
        if not re.search(rf"\bCloseReason::{name}\b", tests):
            yield header, 1, f"no test contains CloseReason::{name}"
        if not re.search(rf"\b({name}|{snake})\b", docs):
            yield header, 1, f"docs/ does not explain {snake}"


def readme_commands(tree):
    """Checks the first two commands of the README, which tools/ci/try_fresh_debian and CI run."""
    if "README.md" not in tree.files:
        return
    blocks = re.findall(r"^```sh\n(.*?)^```", tree.text("README.md"), re.MULTILINE | re.DOTALL)
    commands = [block.strip().splitlines()[0] for block in blocks[:2] if block.strip()]
    if commands != ["tools/benchmark", "tools/test"]:
        yield "README.md", 1, "the first two sh blocks must run tools/benchmark and tools/test"


def needless_exceptions(tree):
    for name, entry, needed in _entries(tree):
        if not needed:
            yield "tools/ci/tidy_lists.py", 1, f"{name}: {entry} is not needed"


def _entries(tree: Tree) -> Iterator[Tuple[str, str, bool]]:
    """Yields the list and the text of each entry in tidy_lists.py, and whether it has an effect."""
    def below(prefix: str, *kinds: str) -> List[str]:
        return [path for path in tree.code(*kinds) if path.startswith(prefix)]

    for entry in tidy_lists.LONG_FUNCTIONS:
        path, _, name = entry.partition(":")
        found = _long_functions(path, tree.files.get(path, ""))
        yield "LONG_FUNCTIONS", entry, any(function[0] == name for function in found)
    for name, pattern in (("CLOCK_READERS", _CLOCK), ("THREAD_STARTERS", _THREAD)):
        for entry in getattr(tidy_lists, name):
            yield name, entry, any(
                re.search(pattern, tidy_cpp.strip_comments_and_strings(tree.text(path)))
                for path in below(entry, "cc", "h"))
    for headers, places in tidy_lists.LIBRARY_HEADERS.items():
        for place in places:
            yield "LIBRARY_HEADERS", f"{place} for {headers[0]}", any(
                included.startswith(headers)
                for path in below(place, "cc", "h") for _, included in tree.includes(path))
    for entry in tidy_lists.PUBLIC_PACKAGES:
        yield "PUBLIC_PACKAGES", entry, any(_wide_defaults(tree.text(path))
                                            for path in below(entry, "build"))
    for name, violations in (("OPTIONS_ONLY_IN_CPP", tidy_interface.options_only_in_cpp(tree)),
                             ("UNUSED_FUNCTIONS", tidy_interface.unused_functions(tree))):
        names = {found for _, found in violations}
        yield from ((name, entry, entry in names) for entry in getattr(tidy_lists, name))
    for name in ("PUBLIC_HEADERS", "HEADERS_OF_APPLICATIONS"):
        yield from ((name, path, path in tree.files) for path in getattr(tidy_lists, name))
    for layer in tidy_lists.LAYERS:
        yield from (("LAYERS", prefix, bool(below(prefix))) for prefix in layer)


ALL = (
    function_length, columns, white_space, header_guard, header_purpose,
    library_headers, public_headers, clock, threads, string_view, argument_order, leftovers,
    markdown_title, private_targets, close_reasons, readme_commands,
    needless_exceptions,
    tidy_docs.documented_names, tidy_docs.quoted_messages, tidy_docs.markdown_links,
    tidy_interface.options_of_c, tidy_interface.public_functions,
    tidy_skips.unlisted_skips, tidy_structure.upward_includes,
    tidy_structure.imports_of_benchmarks,
)

"""Rules about what applications use: the options, and the functions of public headers."""

import re
from typing import Iterator, List, Tuple

import tidy_cpp
import tidy_lists
from tidy_tree import Tree

Findings = Iterator[Tuple[str, int, str]]

OPTIONS_OF_C = "transport/option_names.cc"
FILE_READER = "transport/content_file_reader.cc"


def _members(header: str, struct: str) -> List[str]:
    """Returns the names of the data members of a struct."""
    body = re.search(rf"^struct {struct} \{{\n(.*?)^\}};", tidy_cpp.strip_comments(header),
                     re.DOTALL | re.MULTILINE)
    return re.findall(r"^  [\w:<> ]+ (\w+)(?: = [^;]*)?;", body[1], re.MULTILINE) if body else []


def options_of_c(tree: Tree) -> Findings:
    """Programs in all languages can set each option."""
    for path, name in options_only_in_cpp(tree):
        if name not in tidy_lists.OPTIONS_ONLY_IN_CPP:
            yield path, 1, f"{OPTIONS_OF_C} does not know the option {name}"


def options_only_in_cpp(tree: Tree) -> Iterator[Tuple[str, str]]:
    """Yields the header and the name of each option that other languages cannot set."""
    if OPTIONS_OF_C not in tree.files:
        return
    known = tree.text(OPTIONS_OF_C)
    for path, struct in (("transport/options.h", "Options"), ("transport/tuning.h", "Tuning")):
        for name in _members(tree.text(path), struct):
            if not re.search(rf"\b{name}\b", known):
                yield path, name


def public_functions(tree: Tree) -> Findings:
    """Each public function has a user: an adapter, a tool, an example or a benchmark."""
    for path, name in unused_functions(tree):
        if name not in tidy_lists.UNUSED_FUNCTIONS:
            yield path, 1, f"{name} is used only by tests; add its first user"


def unused_functions(tree: Tree) -> Iterator[Tuple[str, str]]:
    """Yields the header and the name of each public function that only tests use."""
    users = "\n".join(tree.text(path) for path in tree.code("cc", "h")
                      if not path.startswith(("tests/", "transport/")))
    for path in tidy_lists.HEADERS_OF_APPLICATIONS:
        if path not in tree.files:
            continue
        # The reader of files implements the interface that applications implement, too.
        implementation = tree.files.get(FILE_READER, "") if path == "transport/content.h" else ""
        declared = re.findall(r"\b([A-Z][a-z]\w*|[a-z]+_\w+)\(",
                              tidy_cpp.strip_comments(tree.text(path)))
        for name in sorted(set(declared)):
            if not any(re.search(rf"\b{name}\b", text) for text in (users, implementation)):
                yield path, name

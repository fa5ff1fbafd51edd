"""The rules of tidy.py for documentation. See tidy_rules.py."""

import os
import re

import tidy_cpp

# Pages in which every name in backquotes must exist.
_PAGES_WITH_NAMES = ("docs/architecture.md", "docs/internals/source_tree.md")

_DECLARATION = re.compile(
    r"\b(?:class|struct|enum)\s+(?:class\s+)?(?:\w+::)*([A-Z]\w*)\s*(?:final\s*)?(?::[^;{}]*)?\{"
    r"|\busing\s+([A-Z]\w*)\s*=")


def prose(markdown):
    """Yields (line number, line) for each line outside of fenced blocks."""
    fenced = False
    for number, line in enumerate(markdown.splitlines(), 1):
        if line.lstrip().startswith("```"):
            fenced = not fenced
        elif not fenced:
            yield number, line


def _directories(tree):
    """Returns all directories of the tree, without a slash at the end."""
    found = {"."}
    for path in tree.files:
        while path := os.path.dirname(path):
            found.add(path)
    return found


def documented_names(tree):
    """Finds names in backquotes that do not exist.

    `a/b.h` and `a/` must be a file and a directory, `Name` a type, `Name::Member` a type and a
    word, `Name()` a function. Any other word must occur in the code.
    """
    pages = [page for page in _PAGES_WITH_NAMES if page in tree.files]
    if not pages:
        return
    code = "\n".join(tree.text(path) for path in tree.code("h", "cc", "proto"))
    types = {name for match in _DECLARATION.findall(code) for name in match if name}
    words = set(re.findall(r"\w+", code))
    directories = _directories(tree)

    def exists(name):
        if "/" in name or re.search(r"\.\w+$", name):
            return name in tree.files or name.rstrip("/") in directories
        if name.endswith("()"):
            return re.search(rf"\b{re.escape(name[:-2])}\(", code)
        owner, _, member = name.partition("::")
        if member:
            return owner in types and member in words
        return name in (types if re.match(r"[A-Z]\w*[a-z]", name) else words)

    for page in pages:
        for number, line in prose(tree.text(page)):
            for name in re.findall(r"`([^`\s]+)`", line):
                if not exists(name):
                    yield page, number, f"`{name}` does not exist"


def quoted_messages(tree):
    """Finds messages in the first column of docs/troubleshooting.md that the code does not have."""
    page = "docs/troubleshooting.md"
    if page not in tree.files:
        return
    sources = [tree.text(path) for path in tree.code("cc", "h") if not path.startswith("tests/")]
    for number, line in prose(tree.text(page)):
        symptom = line.split("|")[1] if line.startswith("| ") else ""
        for message in re.findall(r'"([^"]+)"', symptom):
            if not any(message in code and message in tidy_cpp.strip_comments(code)
                       for code in sources):
                yield page, number, f'no program prints "{message}"'


def _anchors(markdown):
    """Returns the anchors of all headings, as GitHub generates them."""
    anchors = set()
    for _, line in prose(markdown):
        if match := re.match(r"#+ +(.*)", line):
            text = re.sub(r"[^\w\- ]", "", match[1].lower()).strip()
            anchors.add(text.replace(" ", "-"))
    return anchors


def markdown_links(tree):
    """Finds relative links to files and headings that do not exist."""
    directories = _directories(tree)
    for page in tree.markdown():
        for number, line in prose(tree.text(page)):
            for link in re.findall(r"\]\(([^)\s]+)\)", line):
                if re.match(r"\w+:", link):
                    continue
                path, _, anchor = link.partition("#")
                target = os.path.normpath(os.path.join(os.path.dirname(page), path or "."))
                target = target if path else page
                # The tree does not read the stored results.
                is_result = target.startswith("bench/results/")
                if not (target in tree.files or target in directories
                        or is_result and os.path.isfile(os.path.join(tree.root, target))):
                    yield page, number, f"link to {link}: there is no such file"
                elif (anchor and target.endswith(".md") and
                      anchor not in _anchors(tree.text(target))):
                    yield page, number, f"link to {link}: there is no such heading"

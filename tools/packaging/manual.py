#!/usr/bin/env python3
"""Writes the files of share/doc/hawser into a directory, from which CMake installs them.

    manual.py DIRECTORY

install_files.py installs the same files.
"""

import glob
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

SOURCES = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

# Files of the source tree, and their directories below share/doc/hawser.
DOCUMENTS = {
    "README.md": "", "LICENSE": "", "CHANGELOG.md": "", "docs/*.md": "", "docs/*.svg": "",
    "docs/operating/*": "operating", "docs/reference/*": "reference", "examples/*": "examples",
    "SECURITY.md": "", "transport/wire/wire.proto": "reference",
}


def documents():
    """Returns {path in the source tree: path below share/doc/hawser} for files and directories."""
    found = {}
    for pattern, directory in DOCUMENTS.items():
        parent, names = os.path.split(pattern)
        if names == "*" and os.path.isdir(os.path.join(SOURCES, parent)):
            found[parent] = directory
        for source in glob.glob(os.path.join(SOURCES, pattern)):
            name = os.path.basename(source)
            if os.path.isfile(source) and name != "BUILD.bazel":
                found[os.path.relpath(source, SOURCES)] = os.path.join(directory, name)
    return found


def with_installed_links(text, source, installed):
    """Changes the links of a Markdown file to installed paths, and removes all other links.

    The path of a page that no package installs stays in the text.
    """
    here = os.path.dirname(installed[source])

    def in_tree(path: str) -> str:
        return os.path.normpath(os.path.join(os.path.dirname(source), path))

    def moved(path: str) -> str:
        target = in_tree(path)
        return os.path.relpath(installed[target], here or ".") if target in installed else ""

    def link(match):
        words, target = match[1], in_tree(match[2])
        if path := moved(match[2]):
            return f"[{words}]({path}{match[3] or ''})"
        if target.endswith(".md") and ".md" not in words and target not in documents():
            return f"{words} (`{target}` in the source tree)"
        return words
    text = re.sub(r'\b(src|srcset)="([\w./-]+)"',
                  lambda match: f'{match[1]}="{moved(match[2]) or match[2]}"', text)
    return re.sub(r"\[([^][]+)\]\(([\w./-]+)(#[^)\s]*)?\)", link, text)


def files() -> Iterator[tuple[str, bytes]]:
    """Yields the path below share/doc/hawser and the content of each file."""
    installed = documents()
    for source, path in installed.items():
        whole = Path(SOURCES, source)
        if source.endswith(".md"):
            text = with_installed_links(whole.read_text(encoding="utf-8"), source, installed)
            yield path, text.encode()
        elif not whole.is_dir():
            yield path, whole.read_bytes()


def main(directory: str) -> None:
    for path, content in files():
        target = Path(directory, path)
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes(content)


if __name__ == "__main__":
    main(*sys.argv[1:])

"""Checks that the modules of each crate import each other in one direction only."""

import graphlib
import re
import unittest
from pathlib import Path


def sources_of(crate: str, version: str = "") -> dict[str, str]:
    """Returns the code of each module, such as v0_10::client, for one version of openraft."""
    root = Path("adapters/rust", crate, "src")
    sources = {}
    for path in root.rglob("*.rs"):
        parts = path.relative_to(root).with_suffix("").parts
        if any(part.startswith("v0_") and part != version for part in parts):
            continue
        # The last part of version/v0_10.rs and of v0_10/mod.rs is not in the name of the module.
        name = "::".join(parts[:-1] if parts[-1] in (version, "mod") else parts)
        sources[name] = path.read_text(encoding="utf-8")
    return sources


def imports_of(sources: dict[str, str]) -> dict[str, set[str]]:
    """Returns the modules that each module uses, also through the names that lib.rs exports."""
    exported = {name: module
                for module, names in re.findall(r"pub use (\w+)::([^;]*);", sources["lib"])
                for name in re.findall(r"\w+", names)}
    imports = {}
    for module, source in sources.items():
        code = re.sub(r"//.*", "", source.partition("#[cfg(test)]")[0])
        parent = module.rpartition("::")[0]
        used = {f"{module}::{child}" for child in re.findall(r"\bmod (\w+);", code)}
        for start, names in re.findall(r"\b(crate|super)::(\w+|\{[^;]*\})", code):
            for name in re.findall(r"(?<![:\w])\w+", names):
                if start == "super" and parent:
                    used.add(f"{parent}::{name}" if f"{parent}::{name}" in sources else parent)
                else:
                    used.add(exported.get(name, name))
        imports[module] = (used & sources.keys()) - {module}
    return imports


def circle_in(sources: dict[str, str]) -> list[str]:
    try:
        graphlib.TopologicalSorter(imports_of(sources)).prepare()
    except graphlib.CycleError as error:
        return error.args[1]
    return []


class ImportsTest(unittest.TestCase):

    def test_crates_have_no_circle(self) -> None:
        for crate in (("hawser",), ("hawser-openraft", "v0_10"), ("hawser-openraft", "v0_9")):
            with self.subTest(crate):
                self.assertEqual([], circle_in(sources_of(*crate)))

    def test_planted_circles_are_found(self) -> None:
        for crate, module, line in (
                (("hawser",), "record", "use crate::{ffi, Node};"),
                (("hawser-openraft", "v0_9"), "version", "use crate::message::index_of;"),
                (("hawser-openraft", "v0_10"), "v0_10::source", "use super::pipeline::Pipeline;")):
            with self.subTest(module):
                sources = sources_of(*crate)
                sources[module] = f"{line}\n{sources[module]}"
                self.assertIn(module, circle_in(sources))


if __name__ == "__main__":
    unittest.main()

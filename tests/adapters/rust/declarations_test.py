"""Compares the declarations of the crate hawser-sys with hawser.h.

The test translates each declaration to assertions in C, and compiles them with the header.
"""

import re
import subprocess
import unittest

CRATE = "adapters/rust/hawser-sys/src/lib.rs"
SCALARS = {"u8": "uint8_t", "u16": "uint16_t", "u32": "uint32_t", "u64": "uint64_t",
           "i64": "int64_t", "usize": "size_t", "c_char": "char", "c_int": "int", "c_void": "void"}
# The bytes that both compilers add behind the last field of a struct.
PADDING = {"Member": 4}


def c_type(rust: str) -> str:
    """Returns the C type for a Rust type. MessageHeader is hawser_message, for example."""
    if pointer := re.fullmatch(r"\*(mut|const) (.*)", rust):
        return c_type(pointer[2]) + (" const *" if pointer[1] == "const" else " *")
    name = re.sub(r"^Hawser|Header$", "", rust)
    return SCALARS.get(rust) or "hawser" + re.sub("[A-Z]", r"_\g<0>", name).lower()


def typed_names(text: str) -> list[tuple[str, str]]:
    return re.findall(r"(\w+): ([^,]*[^,\s])", text)


def assertions_of_struct(name: str, body: str) -> list[str]:
    struct, offset, found = c_type(name), "0", []
    for field, kind in typed_names(body):
        # `type` is a keyword of Rust.
        field = "type" if field == "kind" and name not in ("Record", "DialHeader") else field
        found += [f"offsetof({struct}, {field}) == {offset}",
                  f"SAME(__typeof__((({struct} *)0)->{field}), {c_type(kind)})"]
        offset += f" + sizeof({c_type(kind)})"
    return [*found, f"sizeof({struct}) == {offset} + {PADDING.get(name, 0)}"]


def assertions(source: str) -> list[str]:
    source = re.sub(r"//.*", "", source)
    constants = re.findall(r"pub const (\w+): \w+ = ([^;]*);", source)
    structs = re.findall(r"#\[repr\(C\)\]\s*(?:#.*\s*)*pub struct (\w+) \{([^}]*)\}", source)
    functions = re.findall(r"pub fn (\w+)\(([^)]*)\)(?: -> ([^;]*))?;", source)
    if len(constants + structs + functions) != len(re.findall(r"pub (const|struct|fn) ", source)):
        raise AssertionError("the test cannot read a declaration")
    found = [f"HAWSER_{name} == {value.replace('_', '')}" for name, value in constants]
    for name, body in structs:
        if "_private" not in body:
            found += assertions_of_struct(name, body)
    for name, parameters, result in functions:
        types = ", ".join(c_type(kind) for _, kind in typed_names(parameters)) or "void"
        found.append(f"SAME(__typeof__({name}), {c_type(result or 'c_void')} ({types}))")
    return found


def differences(source: str) -> str:
    """Returns the compiler's messages about declarations that differ from the header."""
    lines = ['#include "adapters/c/hawser.h"', "#define SAME __builtin_types_compatible_p",
             *(f'_Static_assert({each}, "{each}");' for each in assertions(source))]
    return subprocess.run(["gcc", "-fsyntax-only", "-I.", "-xc", "-"], input="\n".join(lines),
                          text=True, capture_output=True, check=False).stderr


class DeclarationsTest(unittest.TestCase):

    def setUp(self) -> None:
        with open(CRATE, encoding="utf-8") as file:
            self.source = file.read()

    def test_declarations_are_those_of_the_header(self) -> None:
        self.assertEqual("", differences(self.source))

    def test_wrong_declarations_are_found(self) -> None:
        for right, wrong in (("CONNECTED: u16 = 2", "CONNECTED: u16 = 3"),
                             ("pub to: u64,\n    pub from", "pub from: u64,\n    pub to"),
                             ("pub reserved: u32,", ""), ("patience_ms: u32", "patience_ms: u64"),
                             ("records: *mut *const", "records: *const *mut")):
            with self.subTest(wrong=wrong):
                self.assertIn(right, self.source)
                self.assertIn("static assertion", differences(self.source.replace(right, wrong)))


if __name__ == "__main__":
    unittest.main()

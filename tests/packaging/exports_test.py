"""Checks that the shared libraries export exactly what their headers declare."""

import json
import os
import re
import shutil
import unittest

import installed

FUNCTIONS = ("FunctionDecl", "CXXMethodDecl", "CXXConstructorDecl", "CXXDestructorDecl")
NOT_EXPORTED = ("explicitlyDeleted", "explicitlyDefaulted", "pure", "inline", "constexpr",
                "isImplicit")


def declarations(text):
    """Yields the syntax trees in clang's output."""
    decoder, position = json.JSONDecoder(), 0
    while (position := text.find("{", position)) >= 0:
        tree, position = decoder.raw_decode(text, position)
        yield tree


def functions(tree):
    if tree.get("kind") in FUNCTIONS:
        yield tree
    elif "Template" not in tree.get("kind", ""):
        for inner in tree.get("inner", []):
            yield from functions(inner)


def declared_symbols(include, headers, scratch):
    """Returns the symbols of functions that the headers declare but do not define."""
    source = os.path.join(scratch, "all.cc")
    with open(source, "w", encoding="utf-8") as file:
        file.writelines(f'#include "{header}"\n' for header in headers)
    text = installed.run(["clang++", "-std=c++17", f"-I{include}", "-fsyntax-only", "-Xclang",
                          "-ast-dump=json", "-Xclang", "-ast-dump-filter=hawser", source])
    declared, in_headers = set(), set()
    for tree in declarations(text):
        for function in functions(tree):
            symbol = function.get("mangledName")
            bodies = [inner for inner in function.get("inner", [])
                      if inner.get("kind") == "CompoundStmt"]
            if bodies or any(function.get(flag) for flag in NOT_EXPORTED):
                in_headers.add(symbol)
            else:
                declared.add(symbol)
    return declared - in_headers


def exported_symbols(library):
    listing = installed.run(["nm", "-D", "--defined-only", "--format=posix", library])
    return {line.split()[0].partition("@")[0] for line in listing.splitlines()}


def is_variant(symbol, declared):
    """Returns True for variants of declared constructors and destructors, and for class tables."""
    return bool(re.match(r"_ZT[VIS]N6hawser", symbol) or
                re.sub(r"C[12]E", "C1E", symbol) in declared or
                re.sub(r"D[012]E", "D1E", symbol) in declared)


class ExportsTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.scratch = installed.make_scratch()
        cls.prefix = installed.make_prefix(cls.scratch)
        cls.include = os.path.join(cls.prefix, "include")
        cls.headers = installed.files_below(cls.include)

    @classmethod
    def tearDownClass(cls):
        shutil.rmtree(cls.scratch)

    def library(self, name):
        return os.path.join(self.prefix, "lib", name)

    def check(self, library, directory, without=(), private=()):
        headers = [header for header in self.headers if re.match(directory, header)]
        declared = declared_symbols(self.include, headers, self.scratch)
        if without:
            declared -= declared_symbols(self.include, without, self.scratch)
        declared.update(private)
        exported = exported_symbols(self.library(library))
        self.assertGreater(len(declared), 5)
        self.assertEqual(set(), declared - exported, "declared, but not exported")
        self.assertEqual([], [symbol for symbol in sorted(exported - declared)
                              if not is_variant(symbol, declared)], "exported, but not declared")

    def test_hawser(self):
        self.check("libhawser.so",
                   r"hawser/(adapters/raft_network|base|codec|transport(?!/raftpb_))")

    def test_admin(self):
        self.check("libhawser_admin.so", "hawser/admin", ["hawser/transport/transport.h"],
                   private=["hawser_private_admin_module"])

    def test_raft(self):
        self.check("libhawser_raft.so", "hawser/adapters/libraft", ["hawser/transport/transport.h"])

    def test_c(self):
        self.check("libhawser_c.so", "hawser/adapters/c")

    def test_dynamic_dependencies_and_search_paths(self):
        """Checks that verbs libraries are not linked and that no build directory is searched."""
        for name, number in (("libhawser.so", r"\d+"), ("libhawser_admin.so", r"\d+"),
                             ("libhawser_c.so", r"0\.4"), ("libhawser_raft.so", r"0\.4")):
            dynamic = installed.run(["readelf", "-d", self.library(name)])
            self.assertRegex(dynamic, rf"Library soname: \[{name}\.{number}\]")
            self.assertNotRegex(dynamic, "ibverbs|rdmacm|gtest")
            self.assertEqual([] if name == "libhawser.so" else ["$ORIGIN"],
                             re.findall(r"R(?:UN)?PATH.*\[(.*)\]", dynamic))

    def test_libraries_stay_loaded(self):
        """Checks that dlclose cannot unmap the code of a thread that has not ended yet."""
        for name in ("libhawser.so", "libhawser_admin.so", "libhawser_c.so", "libhawser_raft.so"):
            dynamic = installed.run(["readelf", "-d", self.library(name)])
            self.assertRegex(dynamic, r"FLAGS_1.*NODELETE", name)

    def test_only_the_admin_server_needs_grpc(self):
        """Checks that a program that links libhawser.so can use any version of gRPC, or none."""
        for name in ("libhawser.so", "libhawser_c.so", "libhawser_raft.so"):
            dynamic = installed.run(["readelf", "-d", self.library(name)])
            self.assertNotRegex(dynamic, r"NEEDED.*\[lib(grpc|gpr)", name)
        dynamic = installed.run(["readelf", "-d", self.library("libhawser_admin.so")])
        self.assertRegex(dynamic, r"NEEDED.*\[libgrpc\+\+")

    def test_only_libhawser_contains_the_transport(self):
        """Checks that the other libraries use the transport of libhawser.so and contain none."""
        inside = re.compile(r" [tT] hawser::Node::")
        for name, has_one in (("libhawser.so", True), ("libhawser_admin.so", False),
                              ("libhawser_c.so", False), ("libhawser_raft.so", False)):
            symbols = installed.run(["nm", "--demangle", "--defined-only", self.library(name)])
            self.assertEqual(has_one, bool(inside.search(symbols)), name)


if __name__ == "__main__":
    installed.main("clang++", "nm", "readelf")

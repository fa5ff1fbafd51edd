#!/usr/bin/env python3
"""Builds a program with the crate hawser-sys, with an installed Hawser and without one.

The build without one is the only complete build with CMake among the tests, so the checks of
CMake's installations go on in its directory.
"""

import glob
import http.client
import os
import pwd
import shutil
import socket
import subprocess
import unittest

import installed
from cmake_checks import CmakeInstallation

HERE = os.path.dirname(os.path.realpath(__file__))
CRATES = os.path.realpath(os.path.join(HERE, "../../adapters/rust"))
MANIFEST = f"""[package]
name = "program"
edition = "2021"

[dependencies]
hawser-sys = {{ path = "{CRATES}/hawser-sys" }}

[workspace]
"""
# An address of its own keeps other tests from taking the ports.
HOST = f"127.51.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"


def free_ports(count: int) -> list[int]:
    sockets = [socket.create_server((HOST, 0)) for _ in range(count)]
    ports = [each.getsockname()[1] for each in sockets]
    for each in sockets:
        each.close()
    return ports


class CrateTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        cls.prefix = installed.make_prefix(cls.scratch)
        cls.lib = os.path.join(cls.prefix, "lib")
        cls.project = os.path.join(cls.scratch, "project")
        os.makedirs(f"{cls.project}/src")
        shutil.copy(f"{HERE}/crate_program.rs", f"{cls.project}/src/main.rs")
        with open(f"{cls.project}/Cargo.toml", "w", encoding="utf-8") as file:
            file.write(MANIFEST)
        cls.program = f"{cls.project}/target/debug/program"

    def build(self, **variables: str) -> None:
        environment = {**os.environ, "PATH": installed.DEBIAN_FIRST,
                       # Cargo keeps its downloads in the home directory.
                       "HOME": pwd.getpwuid(os.getuid()).pw_dir,
                       "CARGO_TARGET_DIR": f"{self.project}/target", "CARGO_PROFILE_DEV_DEBUG": "0"}
        installed.run(["cargo", "build"], cwd=self.project, env={**environment, **variables})

    def build_directories(self) -> list[str]:
        return glob.glob(f"{self.project}/target/debug/build/hawser-sys-*/out/build")

    def is_static(self) -> bool:
        return "[libhawser" not in installed.run(["readelf", "-d", self.program])

    def check_program(self, prefix: str, **variables: str) -> None:
        """Reads the program's status page, and its streams with the hawserctl of `prefix`."""
        admin, page = free_ports(2)
        options = (f"node_id=7\ncluster_id=orders\nadmin_address={HOST}:{admin}\n"
                   f"admin_http_address={HOST}:{page}")
        with subprocess.Popen([self.program, options], env=variables, text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
            self.assertEqual("created\n", program.stdout.readline())
            connection = http.client.HTTPConnection(HOST, page, timeout=60)
            self.addCleanup(connection.close)
            connection.request("GET", "/")
            self.assertIn(b"orders", connection.getresponse().read())
            self.assertIn("orders", installed.run([
                f"{prefix}/bin/hawserctl", f"--address={HOST}:{admin}", "--timeout_seconds=60",
                "--json", "streams"]))
        self.assertEqual(0, program.returncode)

    def test_installed_library_that_the_loader_finds_is_shared(self) -> None:
        self.build(PKG_CONFIG_PATH=f"{self.lib}/pkgconfig", LD_LIBRARY_PATH=self.lib)
        self.assertFalse(self.is_static())
        self.check_program(self.prefix, LD_LIBRARY_PATH=self.lib)

    def test_other_installed_library_is_linked_statically(self) -> None:
        self.build(PKG_CONFIG_PATH=f"{self.lib}/pkgconfig")
        self.assertTrue(self.is_static())
        self.assertEqual([], self.build_directories())
        self.check_program(self.prefix)

    def test_old_installation_is_not_used_and_missing_packages_are_named(self) -> None:
        old = os.path.join(self.scratch, "old")
        os.mkdir(old)
        with open(f"{old}/hawser-c.pc", "w", encoding="utf-8") as file:
            file.write(f"libdir={self.lib}\nName: hawser-c\nDescription: old\nVersion: 0.3.5\n")
        with self.assertRaisesRegex(AssertionError, "(?s)pkg-config finds no Hawser .* or later.*"
                                                    "apt install libnghttp2-dev libzstd-dev"):
            self.build(PKG_CONFIG_LIBDIR=old, LD_LIBRARY_PATH=self.lib)
        for directory in self.build_directories():
            shutil.rmtree(directory)

    def test_without_installation_cmake_builds_everything(self) -> None:
        self.build(HAWSER_C_NO_PKG_CONFIG="1")
        self.assertTrue(self.is_static())
        self.check_program(self.prefix)
        (build,) = self.build_directories()
        for shared in (False, True):
            with self.subTest(shared=shared):
                prefix = os.path.join(self.scratch, "shared" if shared else "static")
                installation = CmakeInstallation(self, build, prefix, shared)
                self.check_program(prefix)
                installation.check_files(self.prefix)
                if shared:
                    installation.check_exports(self.prefix)
                installation.check_pkg_config()
                installation.check_find_package()
        installation.check_missing_dependency_does_not_end_the_project()


if __name__ == "__main__":
    installed.main("cargo", "cmake", "g++", "make", "pkg-config", "readelf")

"""Checks of the installations that CMake makes, for a test that has a build directory."""

import os
import re
import unittest

import installed
from program_checks import check_programs


def shared_libraries(prefix: str) -> dict[str, list[str]]:
    """Returns the SONAME of each file and link with a version in its name."""
    lib = os.path.join(prefix, "lib")
    return {name: re.findall(r"soname: \[(.*)\]", installed.run(["readelf", "-d", f"{lib}/{name}"]))
            for name in os.listdir(lib) if ".so." in name}


def exported_functions(library: str) -> set[str]:
    """Leaves out the tables of classes, of which the optimization removes some."""
    listing = installed.run(["nm", "-D", "--defined-only", "--format=posix", library])
    return {line.split()[0] for line in listing.splitlines() if not re.match("_ZT[VIS]", line)}


class CmakeInstallation:
    """Builds everything in a directory that CMake has configured, and installs it."""

    def __init__(self, test: unittest.TestCase, build: str, prefix: str, shared: bool) -> None:
        self.test, self.prefix, self.shared = test, prefix, shared
        installed.run(["cmake", build, f"-DBUILD_SHARED_LIBS={'ON' if shared else 'OFF'}",
                       "-DHAWSER_ADMIN=ON", "-DHAWSER_LIBRAFT=ON"])
        installed.run(["cmake", "--build", build, "--parallel", "2"])
        installed.run(["cmake", "--install", build, "--prefix", prefix])

    def check_files(self, of_bazel: str) -> None:
        """Compares the installation with one of tools/install."""
        def files(prefix: str, directory: str) -> set[str]:
            return set(installed.files_below(os.path.join(prefix, directory)))

        self.test.assertEqual(set(), files(of_bazel, "include") - files(self.prefix, "include"))
        self.test.assertEqual({f"man1/{name}.1" for name in files(self.prefix, "bin")},
                              files(self.prefix, "share/man"))
        self.test.assertEqual(files(of_bazel, "share/hawser"), files(self.prefix, "share/hawser"))
        self.test.assertIn("index.md", files(self.prefix, "share/doc/hawser"))
        check_programs(self.test, self.prefix)
        self.test.assertEqual({name for name in files(of_bazel, "lib/pkgconfig")
                               if not (self.shared and "-static" in name)},
                              files(self.prefix, "lib/pkgconfig"))
        self.test.assertEqual(shared_libraries(of_bazel) if self.shared else {},
                              shared_libraries(self.prefix))

    def check_exports(self, of_bazel: str) -> None:
        """Compares the symbols of the shared libraries with those of tools/install."""
        for name in ("libhawser.so", "libhawser_admin.so", "libhawser_c.so", "libhawser_raft.so"):
            library = f"{self.prefix}/lib/{name}"
            self.test.assertEqual(exported_functions(f"{of_bazel}/lib/{name}"),
                                  exported_functions(library), name)
            self.test.assertNotIn("undefined symbol", installed.run(["ldd", "-r", library]),
                                  "add its file to hawser_helpers in shared.cmake")

    def check_pkg_config(self) -> None:
        """Runs a C program with and without an admin server."""
        flags = installed.run(["pkg-config", "--cflags", "--libs", "hawser-c"], env={
            **os.environ, "PKG_CONFIG_PATH": f"{self.prefix}/lib/pkgconfig"}).split()
        program = f"{self.prefix}.program"
        installed.run(["gcc", "tests/packaging/print_libraries.c", "-o", program, *flags])
        self.test.assertIn("/libgrpc", installed.run([program, "admin_address=127.0.0.1:0"]))
        if self.shared:
            self.test.assertNotIn("/libgrpc", installed.run([program]))

    def check_find_package(self) -> None:
        """Links the examples that are written in C, and runs one of them."""
        build = f"{self.prefix}.examples"
        installed.run(["cmake", "-S", "examples", "-B", build,
                       f"-DCMAKE_PREFIX_PATH={self.prefix}"])
        installed.run(["cmake", "--build", build, "--target", "member", "one_server"])
        os.mkdir(f"{build}/data")
        self.test.assertIn("3 of 3 commands applied",
                           installed.run([f"{build}/one_server", f"{build}/data"], timeout=120))

    def check_missing_dependency_does_not_end_the_project(self) -> None:
        project = f"{self.prefix}.optional"
        os.mkdir(project)
        with open(f"{project}/CMakeLists.txt", "w", encoding="utf-8") as file:
            file.write("cmake_minimum_required(VERSION 3.16)\nproject(optional CXX)\n"
                       'find_package(hawser)\nmessage(STATUS "found: ${hawser_FOUND}")\n')
        output = installed.run(["cmake", "-S", project, "-B", project,
                                f"-DCMAKE_PREFIX_PATH={self.prefix}",
                                "-DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON"])
        self.test.assertIn("apt install libssl-dev", output)
        self.test.assertRegex(output, "found: (0|FALSE)")

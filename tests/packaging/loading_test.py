"""Checks which shared libraries a C program loads, with and without an admin server."""

import glob
import os
import re
import shutil
import subprocess
import unittest

import installed


def names_of_libraries(text: str) -> set[str]:
    """Returns the names of the shared libraries whose paths are in `text`, without versions."""
    return set(re.findall(r"/(lib[^/\s]*?)(?:-[\d.]+)?\.so\b", text))


class LoadingTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, scratch)
        cls.lib = os.path.join(installed.make_prefix(scratch), "lib")
        cls.program = os.path.join(scratch, "print_libraries")
        installed.run(["gcc", "tests/packaging/print_libraries.c", "-o", cls.program,
                       f"-I{cls.lib}/../include", f"-L{cls.lib}", f"-Wl,-rpath,{cls.lib}",
                       "-lhawser_c"])

    def test_node_without_admin_address_loads_only_what_the_transport_needs(self) -> None:
        needed = names_of_libraries(installed.run(["ldd", f"{self.lib}/libhawser.so"]))
        loaded = names_of_libraries(installed.run([self.program, ""]))
        self.assertEqual({"libhawser", "libhawser_c", "libhawser_status"}, loaded - needed)

    def test_admin_address_loads_the_admin_server_but_not_c_raft(self) -> None:
        for option in ("admin_address", "admin_http_address"):
            loaded = names_of_libraries(installed.run([self.program, f"{option}=127.0.0.1:0"]))
            self.assertLessEqual({"libhawser_admin", "libgrpc++", "libmicrohttpd"}, loaded)
            self.assertFalse({"libhawser_raft", "libraft", "libuv"} & loaded)

    def test_missing_admin_library_is_named_and_concerns_only_the_admin_server(self) -> None:
        for path in glob.glob(f"{self.lib}/libhawser_admin.so*"):
            hidden = path.replace("libhawser_admin", "hidden")
            os.rename(path, hidden)
            self.addCleanup(os.rename, hidden, path)
        installed.run([self.program, ""])
        done = subprocess.run([self.program, "admin_address=127.0.0.1:0"], check=False,
                              capture_output=True, text=True)
        if done.returncode == 0 and "/libhawser_admin.so" in done.stdout:
            self.skipTest("the system has an installation of Hawser")
        self.assertEqual(1, done.returncode)
        self.assertRegex(done.stderr, r"admin server: .*; install libhawser_admin\.so\.\d+ ")


if __name__ == "__main__":
    installed.main("gcc", "ldd")

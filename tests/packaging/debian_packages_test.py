"""Makes Debian packages, and installs and upgrades them in a directory of their own."""

import glob
import os
import shutil
import unittest

import installed
from program_checks import check_programs

MAKE = "tools/packaging/debian_packages.py"


def field_of(package: str, name: str) -> str:
    return installed.run(["dpkg-deb", "--field", package, name])


class DebianPackagesTest(unittest.TestCase):

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = installed.make_scratch()
        cls.addClassCleanup(shutil.rmtree, cls.scratch)
        with open(f"{installed.BUILT}/version.txt", encoding="utf-8") as file:
            cls.version, cls.soversion, cls.c_soversion = file.read().split()
        cls.library = f"libhawser{cls.soversion}"
        cls.c_library = f"libhawser-c{cls.c_soversion}"
        cls.packages = cls.make(installed.BUILT, "20270101")

    @classmethod
    def make(cls, built: str, build: str, **variables: str) -> dict[str, str]:
        """Makes all packages, and returns their paths by their names."""
        out = os.path.join(cls.scratch, build)
        os.mkdir(out)
        # The usual compression would take most of the time.
        quick = {"DPKG_DEB_COMPRESSOR_TYPE": "gzip", "DPKG_DEB_COMPRESSOR_LEVEL": "1"}
        output = installed.run([MAKE, "--built", built, "--out", out, "--build", build],
                               env={**os.environ, **quick, **variables})
        if "$ORIGIN" in output:
            raise AssertionError(f"dpkg-shlibdeps cannot follow the libraries:\n{output}")
        return {name.partition("_")[0]: os.path.join(out, name) for name in os.listdir(out)}

    def make_earlier(self) -> dict[str, str]:
        """Makes the packages of an earlier commit with another binary interface."""
        built = os.path.join(self.scratch, "built")
        os.mkdir(built)
        for name in set(os.listdir(installed.BUILT)) - {"version.txt"}:
            os.symlink(os.path.join(installed.BUILT, name), os.path.join(built, name))
        with open(f"{built}/version.txt", "w", encoding="utf-8") as file:
            file.write(f"{self.version} 1 {self.c_soversion}\n")
        # The libraries still need each other by their real SONAMEs.
        for name in ("libhawser.so", "libhawser_status.so"):
            os.symlink(name, f"{built}/{name}.{self.soversion}")
        return self.make(built, "20261231", LD_LIBRARY_PATH=built)

    def install(self, root: str, packages: dict[str, str]) -> dict[str, str]:
        """Installs the packages below `root`, and returns the versions of all installed ones."""
        for directory in ("updates", "info"):
            os.makedirs(f"{root}/var/lib/dpkg/{directory}", exist_ok=True)
        open(f"{root}/var/lib/dpkg/status", "a", encoding="utf-8").close()
        # The dependencies are not installed in the directory.
        installed.run(["dpkg", f"--root={root}", "--force-depends", "--force-not-root",
                       f"--log={self.scratch}/log", "--install", *packages.values()])
        listed = installed.run(["dpkg-query", f"--admindir={root}/var/lib/dpkg", "-W", "-f",
                                "${Package} ${Version}\n"])
        return dict(line.split() for line in listed.splitlines())

    def check_installation(self, usr: str) -> None:
        self.assertIn(self.version, installed.run([f"{usr}/bin/hawserctl", "--version"]))
        self.assertEqual({f"{name}.1.gz" for name in os.listdir(f"{usr}/bin")},
                         set(os.listdir(f"{usr}/share/man/man1")))
        check_programs(self, usr)
        for name in ("alerts.yml", "dashboard.json", "runbook.md"):
            self.assertTrue(os.path.exists(f"{usr}/share/hawser/{name}"), name)
        with open(f"{usr}/share/hawser/runbook.md", encoding="utf-8") as runbook:
            self.assertNotIn("](../", runbook.read())
        (pc,) = glob.glob(f"{usr}/lib/*/pkgconfig/hawser.pc")
        flags = installed.run(["pkg-config", "--cflags", "--libs", "hawser"], env={
            **os.environ, "PKG_CONFIG_PATH": os.path.dirname(pc)})
        self.assertNotIn("rpath", flags)
        program = os.path.join(self.scratch, "hello")
        installed.run(["g++", "-std=c++17", "examples/hello.cc", "-o", program, *flags.split()])
        self.assertIn('node 1 sent "hello"\n', installed.run([program], env={
            **os.environ, "LD_LIBRARY_PATH": os.path.dirname(os.path.dirname(pc))}))

    def test_later_packages_replace_earlier_ones_and_keep_their_library(self) -> None:
        root = os.path.join(self.scratch, "root")
        earlier = self.install(root, self.make_earlier())
        self.assertEqual({"hawser-tools", self.c_library, "libhawser-dev", "libhawser1"},
                         set(earlier))
        later = self.install(root, self.packages)
        self.assertEqual({*earlier, self.library}, set(later))
        for name in set(earlier) - {"libhawser1"}:
            installed.run(["dpkg", "--compare-versions", later[name], "gt", earlier[name]])
        self.assertEqual("", installed.run(["dpkg", f"--root={root}", "--verify"]))
        self.check_installation(os.path.join(root, "usr"))

    def test_packages_depend_on_what_their_libraries_need(self) -> None:
        for needed in ("libabsl", "libgrpc", "libnghttp2", "libprotobuf", "libssl"):
            self.assertIn(needed, field_of(self.packages[self.library], "Depends"))
        c_library = self.packages[self.c_library]
        self.assertIn(f"{self.library} (= ", field_of(c_library, "Depends"))
        self.assertNotRegex(field_of(c_library, "Depends"), "libraft|libuv")
        self.assertIn("libraft", field_of(c_library, "Suggests"))

    def test_lintian_has_no_errors_and_no_warnings(self) -> None:
        """Lintian also checks shlibs, the trigger for ldconfig and the copyright files."""
        # Lintian needs a minute for the static libraries.
        paths = [path for name, path in self.packages.items() if name != "libhawser-dev"]
        installed.run(["lintian", "--allow-root", "--no-cfg", "--fail-on=error,warning", *paths],
                      env={**os.environ, "HOME": self.scratch})


if __name__ == "__main__":
    installed.main("dpkg-deb", "dpkg-shlibdeps", "g++", "lintian", "pkg-config")

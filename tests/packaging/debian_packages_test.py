"""Makes Debian packages, and installs and upgrades them in a directory of their own."""

import glob
import os
import shutil
import unittest

import installed

MAKE = "tools/packaging/debian_packages.py"


class DebianPackagesTest(unittest.TestCase):

    def setUp(self) -> None:
        self.scratch = installed.make_scratch()
        self.addCleanup(shutil.rmtree, self.scratch)
        self.root = os.path.join(self.scratch, "root")
        os.makedirs(os.path.join(self.root, "var/lib/dpkg/updates"))
        os.makedirs(os.path.join(self.root, "var/lib/dpkg/info"))
        open(os.path.join(self.root, "var/lib/dpkg/status"), "w", encoding="utf-8").close()

    def make(self, build: str) -> list[str]:
        out = os.path.join(self.scratch, build)
        os.mkdir(out)
        # Compression takes most of the time.
        installed.run([MAKE, "--built", installed.BUILT, "--out", out, "--build", build],
                      env={**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none"})
        return glob.glob(f"{out}/*.deb")

    def install(self, packages: list[str]) -> dict[str, str]:
        """Installs the packages and returns the versions of all installed ones."""
        # The dependencies are not installed in the directory.
        installed.run(["dpkg", f"--root={self.root}", "--force-depends", "--force-not-root",
                       f"--log={self.scratch}/log", "--install", *packages])
        listed = installed.run(["dpkg-query", f"--admindir={self.root}/var/lib/dpkg", "-W", "-f",
                                "${Package} ${Version}\n"])
        return dict(line.split() for line in listed.splitlines())

    def test_later_packages_replace_earlier_ones(self) -> None:
        earlier = self.install(self.make("20261231"))
        self.assertRegex(" ".join(sorted(earlier)),
                         r"^hawser-tools libhawser-c0\.1 libhawser-dev libhawser\d+$")
        later = self.install(self.make("20270101"))
        self.assertEqual(set(earlier), set(later))
        for name, version in later.items():
            installed.run(["dpkg", "--compare-versions", version, "gt", earlier[name]])
        usr = os.path.join(self.root, "usr")
        self.assertIn("0.1", installed.run([f"{usr}/bin/hawserctl", "--version"]))
        for name in ("alerts.yml", "dashboard.json", "runbook.md"):
            self.assertTrue(os.path.exists(f"{usr}/share/hawser/{name}"), name)
        with open(f"{usr}/share/hawser/runbook.md", encoding="utf-8") as runbook:
            self.assertNotIn("](../", runbook.read())
        (pc,) = glob.glob(f"{usr}/lib/*/pkgconfig/hawser.pc")
        flags = installed.run(["pkg-config", "--cflags", "--libs", "hawser"], env={
            **os.environ, "PKG_CONFIG_PATH": os.path.dirname(pc)}).split()
        program = os.path.join(self.scratch, "hello")
        installed.run(["g++", "-std=c++17", "examples/hello.cc", "-o", program, *flags])
        self.assertIn('node 1 sent "hello"\n', installed.run([program], env={
            **os.environ, "LD_LIBRARY_PATH": os.path.dirname(os.path.dirname(pc))}))


if __name__ == "__main__":
    installed.main("dpkg-deb", "dpkg-shlibdeps", "g++", "pkg-config")

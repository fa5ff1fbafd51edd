#!/usr/bin/env python3
"""Tests tools/setup with fake versions of apt, dpkg, id and df."""

import os
import subprocess
import tempfile
import unittest

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")

# Fake commands of a new Debian 12 on which everything works. Tests replace some of them.
MACHINE = {
    "id": "echo 0",
    "df": "echo Filesystem; echo '/dev/sda 9999 0 99999 0% /'",
    "dpkg-query": '[ -e "$STATE/installed" ] || exit 0\n'
                  'shift 3; for p in "$@"; do echo "$p installed"; done',
    "apt-cache": 'echo "Size: 1000000"; echo "Installed-Size: 2000"',
    "apt-get": 'echo "$*" >> "$STATE/apt-get"\n'
               'case "$*" in *--simulate*) echo "Inst g++ (1)";;\n'
               '*update*) ;;\n'
               '*install*) echo "pmstatus:g++:50.0:Unpacking" >&3; touch "$STATE/installed";; esac',
}
DEBIAN = 'ID=debian\nVERSION_CODENAME=bookworm\n'
UBUNTU = 'ID=ubuntu\nID_LIKE=debian\nVERSION_CODENAME=jammy\n'


def apt_cache_with(package: str, installed: str, candidate: str) -> str:
    """Returns a fake apt-cache that knows the versions of one package."""
    return (f'[ "$*" != "policy {package}" ] || '
            f'printf "  Installed: {installed}\\n  Candidate: {candidate}\\n"\n'
            + MACHINE["apt-cache"])


class SetupTest(unittest.TestCase):

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.state = scratch.name

    def run_setup(self, *arguments, os_release=DEBIAN, without=(), **replaced):
        """Runs tools/setup and returns its exit code and output.

        `replaced` maps names of fake commands to other scripts. `without` lists commands that do
        not exist.
        """
        commands = os.path.join(self.state, "bin")
        os.makedirs(commands, exist_ok=True)
        scripts = {**MACHINE, **{name.replace("_", "-"): to for name, to in replaced.items()}}
        for name, script in scripts.items():
            path = os.path.join(commands, name)
            with open(path, "w", encoding="utf-8") as file:
                file.write("#!/bin/bash\n" + script + "\n")
            os.chmod(path, 0o755)
        # The real commands that tools/setup uses. It does not find any others.
        for name in ("awk", "bash", "cat", "dirname", "dpkg", "fold", "grep", "mktemp", "paste",
                     "rm", "sed", "tail", "touch", "tr"):
            if not os.path.lexists(os.path.join(commands, name)):
                os.symlink(os.path.join("/usr/bin", name), os.path.join(commands, name))
        for name in without:
            os.remove(os.path.join(commands, name))
        release = os.path.join(self.state, "os-release")
        with open(release, "w", encoding="utf-8") as file:
            file.write(os_release)
        result = subprocess.run(
            ["/bin/bash", os.path.join(ROOT, "tools", "setup"), *arguments],
            env={"PATH": commands, "STATE": self.state, "HAWSER_OS_RELEASE": release},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return result.returncode, result.stdout

    def apt_calls(self):
        try:
            with open(os.path.join(self.state, "apt-get"), encoding="utf-8") as file:
                return file.read()
        except FileNotFoundError:
            return ""

    def test_missing_packages_are_installed_with_progress(self):
        code, output = self.run_setup()
        self.assertEqual(0, code, output)
        self.assertIn("installing 50%", output)
        self.assertIn("-y install bazel-bootstrap", self.apt_calls())
        self.assertNotIn("clang-tidy", self.apt_calls())

    def test_tests_argument_installs_packages_for_tests(self):
        code, output = self.run_setup("--tests")
        self.assertEqual(0, code, output)
        self.assertIn("clang-tidy", self.apt_calls())

    def test_root_is_not_needed_if_nothing_is_missing(self):
        open(os.path.join(self.state, "installed"), "w", encoding="utf-8").close()
        code, output = self.run_setup(id="echo 1000")
        self.assertEqual(0, code, output)
        self.assertEqual("", self.apt_calls())

    def assert_fails(self, error, **machine):
        code, output = self.run_setup(**machine)
        self.assertEqual(1, code, output)
        self.assertIn(error, output)
        return output

    def test_missing_packages_without_root_fail(self):
        output = self.assert_fails("needs root", id="echo 1000")
        self.assertIn("sudo tools/setup", output)
        self.assertEqual("", self.apt_calls())

    def test_systems_that_cannot_install_get_the_command_for_conda(self):
        self.assert_fails("tools/benchmark --conda", id="echo 1000")
        self.assert_fails("tools/benchmark --conda", os_release="ID=rhel\n")

    def test_old_version_is_named_before_anything_is_installed(self):
        for versions, error in (
                (("libabsl-dev", "(none)", "0~20210324.2-2"), "libabsl-dev is 20210324.2."),
                (("libssl-dev", "1.1.1f-1", "3.0.2-1"), "needs OpenSSL 3.0 or later"),
                (("g++", "(none)", "4:8.3.0-1"), "g++ is 8.3.0.")):
            output = self.assert_fails(error, os_release=UBUNTU,
                                       apt_cache=apt_cache_with(*versions))
            self.assertIn("tools/benchmark --conda", output)
            self.assertEqual("", self.apt_calls())

    def test_old_version_is_found_on_a_system_without_package_lists(self):
        self.assert_fails("needs Abseil", os_release=UBUNTU, apt_cache=(
            '[ -e "$STATE/apt-get" ] || exit 0\n'
            + apt_cache_with("libabsl-dev", "(none)", "0~20210324.2-2")))
        self.assertNotIn(" install", self.apt_calls())

    def test_derived_distribution_with_recent_versions_is_accepted(self):
        code, output = self.run_setup(
            os_release=UBUNTU, apt_cache=apt_cache_with("libabsl-dev", "(none)", "20220623.1-3"))
        self.assertEqual(0, code, output)

    def test_missing_apt_fails(self):
        self.assert_fails("apt-get not found", without=("apt-get",))

    def test_missing_dpkg_fails(self):
        self.assert_fails("dpkg-query not found", without=("dpkg-query",))

    def test_other_distribution_fails(self):
        self.assert_fails("not Debian (/etc/os-release says ID=fedora)",
                          os_release='ID=fedora\n')

    def test_too_little_disk_space_fails(self):
        output = self.assert_fails(
            "too little disk", df="echo Filesystem; echo '/dev/sda 9 0 1 99% /'")
        self.assertIn("needed in /usr: 4 MB; free: 1 MB", output)
        self.assertNotIn("-y install", self.apt_calls())

    def test_unreachable_mirror_fails(self):
        output = self.assert_fails("apt-get failed (lists)",
                                   apt_get='echo "E: Could not resolve deb.example"; exit 100')
        self.assertIn("Could not resolve deb.example", output)

    def test_failed_installation_prints_output_of_apt(self):
        failing = ('case "$*" in *--simulate*) echo "Inst g++ (1)";;\n'
                   '*install*) echo "E: Sub-process failed"; exit 100;; esac')
        output = self.assert_fails("apt-get failed (packages)", apt_get=failing)
        self.assertIn("E: Sub-process failed", output)

    def test_package_missing_after_installation_fails(self):
        self.assert_fails("still missing", dpkg_query="exit 0")

    def test_unknown_package_fails(self):
        output = self.assert_fails("apt cannot install", apt_get=(
            'case "$*" in *install*) echo "E: Unable to locate package g++"; exit 100;; esac'))
        self.assertIn("Unable to locate package g++", output)

    def installed_for(self, *groups):
        code, output = self.run_setup("--for", *groups)
        self.assertEqual(0, code, output)
        return self.apt_calls().split("-y install")[1].split()

    def test_first_benchmark_needs_grpc_but_not_bazel(self):
        packages = self.installed_for("first-benchmark")
        self.assertLessEqual({"g++", "cmake", "libabsl-dev", "libgrpc++-dev"}, set(packages))
        self.assertNotIn("bazel-bootstrap", packages)

    def test_part_gets_only_its_packages_and_those_of_the_build(self):
        packages = self.installed_for("admin")
        self.assertLessEqual({"bazel-bootstrap", "libraft-dev", "chromium"}, set(packages))
        self.assertFalse({"clang", "golang-go", "qemu-system-x86"} & set(packages))

    def test_argument_after_tests_is_refused(self):
        code, output = self.run_setup("--tests", "go")
        self.assertEqual(1, code)
        self.assertIn("unknown argument go", output)

    def test_unknown_group_is_refused(self):
        code, output = self.run_setup("--for", "cobol")
        self.assertEqual(1, code)
        self.assertIn("unknown group cobol", output)

    def test_unknown_argument_is_refused(self):
        code, output = self.run_setup("--test")
        self.assertEqual(1, code)
        self.assertIn("unknown argument --test", output)


if __name__ == "__main__":
    unittest.main()

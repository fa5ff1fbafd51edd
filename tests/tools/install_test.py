#!/usr/bin/env python3
"""Tests tools/install without a build.

Tests its arguments with a fake Bazel, tools/setup and installer, and the installed documentation.
"""

import glob
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = os.path.join(os.path.dirname(os.path.realpath(__file__)), "..", "..")
sys.path.insert(0, os.path.join(ROOT, "tools", "packaging"))
import install_files  # noqa: E402
import manual  # noqa: E402

FAKE_PROGRAMS = {
    "tree/tools/setup": "exit 0",
    "tree/tools/packaging/install_files.py": 'printf "%s\\n" "$@" > "$STATE/arguments"',
    "bin/bazel": 'echo "$*" >> "$STATE/bazel"; [[ $1 != info ]] || echo /bin-of-bazel\n'
                 '[[ $1 != build || ! -e $STATE/broken ]]',
}


class InstallTest(unittest.TestCase):

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.state = os.path.realpath(scratch.name)
        for name in ("tools/install", "tools/lib/common.sh"):
            path = os.path.join(self.state, "tree", name)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            shutil.copy(os.path.join(ROOT, name), path)
        for name, script in FAKE_PROGRAMS.items():
            path = os.path.join(self.state, name)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            with open(path, "w", encoding="utf-8") as file:
                file.write("#!/bin/bash\n" + script + "\n")
            os.chmod(path, 0o755)

    def run_install(self, *arguments, destdir=None):
        """Returns the exit code, the output, and the arguments of the installer or None."""
        environment = {"PATH": f"{self.state}/bin:/usr/bin:/bin", "STATE": self.state}
        if destdir is not None:
            environment["DESTDIR"] = destdir
        done = subprocess.run([f"{self.state}/tree/tools/install", *arguments], cwd=self.state,
                              env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, check=False)
        given = os.path.join(self.state, "arguments")
        if not os.path.exists(given):
            return done.returncode, done.stdout, None
        with open(given, encoding="utf-8") as file:
            values = file.read().splitlines()
        return done.returncode, done.stdout, dict(zip(values[::2], values[1::2]))

    def test_prefix_is_passed_to_installer(self):
        code, output, given = self.run_install("/opt/hawser")
        self.assertEqual(0, code, output)
        self.assertEqual({"--built": "/bin-of-bazel/tools/packaging", "--prefix": "/opt/hawser",
                          "--libdir": "lib", "--destdir": ""}, given)
        with open(os.path.join(self.state, "bazel"), encoding="utf-8") as file:
            self.assertIn("build --config=opt", file.read())

    def test_other_programs_are_built_and_installed_only_on_request(self):
        for flags in ((), ("--all-programs",)):
            code, output, _ = self.run_install("/opt/hawser", *flags)
            self.assertEqual(0, code, output)
            for name, word in (("bazel", ":other_programs"), ("arguments", "--all-programs")):
                with open(os.path.join(self.state, name), encoding="utf-8") as file:
                    self.assertEqual(bool(flags), word in file.read())

    def test_relative_paths_start_at_working_directory(self):
        code, output, given = self.run_install("here", "--libdir", "lib/arch", destdir="stage")
        self.assertEqual(0, code, output)
        self.assertEqual((f"{self.state}/here", "lib/arch", f"{self.state}/stage"),
                         (given["--prefix"], given["--libdir"], given["--destdir"]))

    def test_invalid_arguments_are_refused(self):
        for error, arguments in (("no PREFIX given", ()), ("two prefixes", ("/a", "/b")),
                                 ("--libdir needs a directory", ("/a", "--libdir")),
                                 ("unknown argument --prefix", ("--prefix", "/a"))):
            with self.subTest(error=error):
                code, output, given = self.run_install(*arguments)
                self.assertEqual((1, None), (code, given))
                self.assertIn(error, output)

    def test_failed_build_is_reported(self):
        open(os.path.join(self.state, "broken"), "w", encoding="utf-8").close()
        code, output, given = self.run_install("/opt/hawser")
        self.assertEqual((1, None), (code, given))
        self.assertIn("Hawser does not build", output)


class DocumentationTest(unittest.TestCase):

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        with open(os.path.join(scratch.name, "version.txt"), "w", encoding="utf-8") as file:
            file.write("1.2.3 2 1.2\n")
        installation = install_files.Installation(scratch.name, scratch.name, "lib")
        installation.documentation()
        self.root = os.path.join(scratch.name, "share/doc/hawser")

    def test_documents_and_examples_are_installed(self):
        for path in ("README.md", "LICENSE", "CHANGELOG.md", "operating.md", "stream.svg",
                     "examples/CMakeLists.txt", "examples/member.c",
                     "operating/alerts.yml", "operating/runbook.md", "operating/dashboard.json",
                     "operating/demo_restored_light.png", "reference/wire.proto"):
            self.assertTrue(os.path.isfile(os.path.join(self.root, path)), path)
        self.assertFalse(os.path.exists(os.path.join(self.root, "examples/BUILD.bazel")))

    def test_reference_is_installed_without_the_internals(self):
        self.assertTrue(os.path.isfile(os.path.join(self.root, "reference/options.md")))
        self.assertFalse(os.path.exists(os.path.join(self.root, "internals")))

    def test_readme_links_to_the_known_vulnerabilities(self):
        with open(os.path.join(self.root, "README.md"), encoding="utf-8") as file:
            self.assertIn("](SECURITY.md", file.read())

    def test_link_to_a_page_that_is_not_installed_leaves_its_path(self):
        self.assertEqual("[a](../a.md#x), rates (`bench/b.md` in the source tree), b.md, c.h",
                         manual.with_installed_links(
                             "[a](a.md#x), [rates](../bench/b.md#y), [b.md](../bench/b.md), "
                             "[c.h](../c.h)",
                             "docs/page.md", {"docs/page.md": "in/page.md", "docs/a.md": "a.md"}))

    def test_link_to_a_page_of_another_package_leaves_only_its_words(self):
        self.assertEqual("the token", manual.with_installed_links(
            "[the token](../operating.md)", "docs/operating/runbook.md",
            {"docs/operating/runbook.md": "runbook.md"}))

    def test_pictures_of_the_readme_are_at_their_paths(self):
        with open(os.path.join(self.root, "README.md"), encoding="utf-8") as file:
            paths = re.findall(r'src(?:set)?="(.*?)"', file.read())
        self.assertEqual([True, True], [os.path.isfile(f"{self.root}/{path}") for path in paths])

    def test_links_lead_to_installed_files(self):
        links = 0
        for name in glob.glob(f"{self.root}/**/*.md", recursive=True):
            with open(name, encoding="utf-8") as file:
                for target in re.findall(r"\]\(([\w./-]+)(?:#[^)]*)?\)", file.read()):
                    links += 1
                    self.assertTrue(os.path.exists(os.path.join(os.path.dirname(name), target)),
                                    f"{name} links to {target}")
        self.assertGreater(links, 50)


if __name__ == "__main__":
    unittest.main()

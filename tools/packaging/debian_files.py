"""The files that Debian's policy asks for in a package, for debian_packages.py."""

import datetime
import email.utils
import gzip
import hashlib
import os
import re

COPYRIGHT = """\
Format: https://www.debian.org/doc/packaging-manuals/copyright-format/1.0/
Upstream-Name: Hawser

Files: *
Copyright: 2026 The authors of Hawser
License: Apache-2.0
 Hawser is licensed under the Apache License, Version 2.0. On Debian, its full
 text is in the file /usr/share/common-licenses/Apache-2.0.
"""

TRIGGERS = "activate-noawait ldconfig\n"

PRIVATE_LIBRARY_OVERRIDE = """\
# Only Hawser's other libraries link libhawser_status.
lacks-unversioned-link-to-shared-library *libhawser_status.so*
"""

BENCHMARK_OVERRIDE = """\
# The help of --records names a file of dpkg as an example of text.
uses-dpkg-database-directly *usr/bin/hawser-bench*
"""


def maintainer() -> str:
    """Returns the person that Debian's tools would name. The default address is not a real one."""
    name = os.environ.get("DEBFULLNAME", "The authors of Hawser")
    return f"{name} <{os.environ.get('DEBEMAIL', 'nobody@hawser.invalid')}>"


def compressed(text: str) -> bytes:
    return gzip.compress(text.encode(), compresslevel=9, mtime=0)


def changelog(version: str) -> bytes:
    date = email.utils.format_datetime(datetime.datetime.now(datetime.timezone.utc))
    return compressed(f"hawser ({version}) unstable; urgency=medium\n\n"
                      "  * See /usr/share/doc/hawser/CHANGELOG.md in libhawser-dev.\n\n"
                      f" -- {maintainer()}  {date}\n")


def shlibs(sonames: list[str], package: str, version: str) -> str:
    """Returns the dependency that dpkg-shlibdeps gives to programs which use these libraries."""
    return "".join(re.sub(r"\.so\.", " ", soname) + f" {package} (>= {version})\n"
                   for soname in sorted(sonames))


def md5sums(root: str, paths: list[str]) -> str:
    """Returns the checksums with which `dpkg --verify` compares the files below `root`."""
    lines = []
    for path in sorted(paths):
        if not os.path.islink(os.path.join(root, path)):
            with open(os.path.join(root, path), "rb") as file:
                checksum = hashlib.md5(file.read(), usedforsecurity=False).hexdigest()
            lines.append(f"{checksum}  {path}\n")
    return "".join(lines)

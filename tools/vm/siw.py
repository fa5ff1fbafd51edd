"""Builds the driver siw (soft-iWARP) for tools/rdma_vm. Debian's kernels do not contain it.

Uses Debian's source and headers of the cached kernel, and installs nothing on the machine.

iWARP runs over TCP. The connecting node must send first, and a frame without a posted receive ends
the connection. `siw` ignores timeouts and traffic classes, and connects in blocking mode: while one
path is dead, a node can open no other RDMA link for up to two minutes. After a repair, the return
to RDMA can take half a minute.
"""

import glob
import os
import re
import subprocess
import tempfile

from guest_kernel import Unavailable, cache_directory, download

_SOURCE = "drivers/infiniband/sw/siw"


def find_module(kernel, say):
    """Returns the path of siw.ko in the cache. Builds the module if it is missing."""
    module = os.path.join(cache_directory(), f"siw-{kernel.version}.ko")
    if not os.path.exists(module):
        with tempfile.TemporaryDirectory(prefix="new.", dir=cache_directory()) as scratch:
            say("downloading the source and the headers of the kernel (about 150 MB)")
            download(lambda: _packages(kernel.version), scratch)
            say("building siw")
            try:
                os.rename(_build(scratch, kernel.version), module)
            except subprocess.CalledProcessError as failure:
                raise Unavailable(f"cannot build siw: {failure}; output: {failure.stdout}; gcc, "
                                  "make and xz-utils are needed") from failure
    return module


def _packages(version):
    """Returns the names of the packages with the source and the headers of a kernel."""
    headers = f"linux-headers-{version}"
    listing = subprocess.run(["apt-cache", "depends", headers], stdout=subprocess.PIPE,
                             stderr=subprocess.DEVNULL, text=True, check=False).stdout
    others = re.findall(r"Depends: (linux-(?:headers|kbuild)-\S+)", listing)
    if not others:
        raise Unavailable(f"apt knows no {headers}; delete {cache_directory()} to get the kernel "
                          "that apt knows")
    series = re.match(r"\d+\.\d+", version)[0]
    return [headers, *others, f"linux-source-{series}"]


def _build(scratch, version):
    """Unpacks the packages in `scratch`, and returns the path of the module."""
    def run(command):
        subprocess.run(["bash", "-o", "pipefail", "-c", command], cwd=scratch, check=True,
                       stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                       text=True)

    for archive in glob.glob(scratch + "/linux-[hk]*.deb"):
        run(f"dpkg-deb -x '{archive}' .")
    run("dpkg-deb --fsys-tarfile linux-source-*.deb | tar -xO --wildcards '*.tar.xz' | xz -dc | "
        f"tar -x --strip-components=1 --wildcards '*/{_SOURCE}/*'")
    headers = f"{scratch}/usr/src/linux-headers-{version}"
    run(f"sed -i 's#/usr/src#{scratch}/usr/src#' '{headers}/Makefile'")
    run(f"make -C '{headers}' M='{scratch}/{_SOURCE}' CONFIG_RDMA_SIW=m modules")
    run(f"strip --strip-debug {_SOURCE}/siw.ko")
    return f"{scratch}/{_SOURCE}/siw.ko"

"""The compilers and their variables for programs that use an installed Hawser.

The tests of the adapters and the soak build with the same settings, so that they share the caches
of Go and Cargo.
"""

import fcntl
import glob
import json
import os
import platform
import pwd
import shutil
import subprocess
import tempfile
from contextlib import contextmanager
from typing import IO, Iterator

# Bazel gives a test another HOME.
HOME = pwd.getpwuid(os.getuid()).pw_dir
CACHE = os.path.join(HOME, ".cache/hawser")
# All runs and checkouts share the builds of the dependencies of our crates.
CARGO_TARGET = os.path.join(CACHE, "cargo")
NO_NURAFT = "NuRaft is in no package; set HAWSER_NURAFT (docs/nuraft.md)"

# hashicorp/raft needs a later Go than Debian has, so Debian's Go downloads that release as a
# module, like the other dependencies.
LATER_GO = "golang.org/toolchain@v0.0.1-go1.26.8.linux-{}"
# By machine: its name in Go, and the checksum of LATER_GO as `go mod download -json` prints it.
LATER_GO_BUILDS = {
    "x86_64": ("amd64", "h1:ZOmGe1OnfREDMIdb1Qi4G9JSuDPBLGExZMQ4nis1RXM="),
    "aarch64": ("arm64", "h1:sYL/O6MqS68ML0kjsQ36WoYIpJqkw60TxizWUYUKQMc="),
}

STATICCHECK = "honnef.co/go/tools/cmd/staticcheck@v0.8.2"

# Go builds faster without debug information, and without inlining in etcd and its dependencies.
ETCD_BUILD_FLAGS = ("-ldflags=-w", *(f"-gcflags={host}/...=-dwarf=false -l" for host in (
    "github.com", "go.etcd.io", "go.uber.org", "golang.org", "google.golang.org")))


def environment_for(prefix: str) -> dict[str, str]:
    """Returns variables that choose Debian's compilers, and the Hawser in `prefix`."""
    return {**os.environ, "HOME": HOME, "PATH": f"/usr/bin:{os.environ.get('PATH', '/bin')}",
            "PKG_CONFIG_PATH": f"{prefix}/lib/pkgconfig", "LD_LIBRARY_PATH": f"{prefix}/lib"}


def go_environment(prefix: str) -> dict[str, str]:
    # With GOGC, the compilers collect garbage less often.
    environment = {**environment_for(prefix), "GOTOOLCHAIN": "local", "GOGC": "400"}
    environment.pop("GOROOT", None)
    return environment


def etcd_environment(prefix: str) -> dict[str, str]:
    """Returns the variables for Debian's etcd, which needs the Go of its Debian release."""
    # With CGO_CFLAGS and CGO_LDFLAGS, Go 1.19 would compile its own library again.
    return {**go_environment(prefix), "GOPATH": "/usr/share/gocode", "GO111MODULE": "off",
            "CPATH": f"{prefix}/include", "LIBRARY_PATH": f"{prefix}/lib"}


def cargo_environment(prefix: str) -> dict[str, str]:
    return {**environment_for(prefix), "CARGO_TARGET_DIR": CARGO_TARGET,
            "CARGO_PROFILE_DEV_DEBUG": "0", "CARGO_INCREMENTAL": "0",
            # With clippy as the compiler, one build serves for its checks and for the tests.
            "RUSTC_WORKSPACE_WRAPPER": "clippy-driver", "RUSTFLAGS": "-Dwarnings"}


@contextmanager
def locked(directory: str) -> Iterator[IO[str]]:
    """Reserves a directory of CACHE, and yields the file that has the lock."""
    os.makedirs(CACHE, exist_ok=True)
    with open(f"{directory}.lock", "a+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield file


@contextmanager
def cargo_target(workspace: str, environment: dict[str, str]) -> Iterator[None]:
    """Reserves CARGO_TARGET, and removes the builds of our crates that another workspace has left.

    Cargo trusts times of modification, and could take such a build as current.
    """
    with locked(CARGO_TARGET) as last_workspace:
        last_workspace.seek(0)
        if last_workspace.read() != workspace:
            last_workspace.truncate(0)
            tree = subprocess.run(["cargo", "tree", "--workspace", "--prefix=none"], cwd=workspace,
                                  env=environment, check=True, stdout=subprocess.PIPE, text=True)
            # Only our crates are listed with a directory.
            own = {f"--package={line.split()[0]}" for line in tree.stdout.splitlines()
                   if " (/" in line}
            subprocess.run(["cargo", "clean", "--quiet", *own], cwd=workspace, env=environment,
                           check=True)
            print(workspace, end="", file=last_workspace, flush=True)
        yield


def later_go(environment: dict[str, str]) -> str:
    """Returns the path of the program `go` of LATER_GO."""
    processor, checksum = LATER_GO_BUILDS[platform.machine()]
    name = LATER_GO.format(processor)
    module = json.loads(subprocess.run(["go", "mod", "download", "-json", name], cwd="/",
                                       env=environment, check=True, stdout=subprocess.PIPE).stdout)
    if module["Sum"] != checksum:
        raise ValueError(f"{module['Zip']} has the wrong checksum {module['Sum']}")
    root = os.path.join(CACHE, os.path.basename(name))
    with locked(root):
        if not os.path.exists(os.path.join(root, "VERSION")):
            _copy_programs(module["Dir"], root)
    return os.path.join(root, "bin/go")


def later_go_environment(prefix: str) -> dict[str, str]:
    """Returns variables with which `go` is that of LATER_GO."""
    environment = go_environment(prefix)
    return {**environment,
            "PATH": f"{os.path.dirname(later_go(environment))}:{environment['PATH']}"}


def staticcheck(environment: dict[str, str]) -> str:
    """Returns the path of STATICCHECK. Debian's staticcheck cannot read the code of LATER_GO."""
    directory = os.path.join(CACHE, os.path.basename(STATICCHECK))
    with locked(directory):
        if not os.path.exists(f"{directory}/staticcheck"):
            subprocess.run(["go", "install", "-ldflags=-w", STATICCHECK], cwd="/", check=True,
                           env={**environment, "GOBIN": directory, "CGO_ENABLED": "0"})
    return f"{directory}/staticcheck"


def _copy_programs(module: str, root: str) -> None:
    """Makes a GOROOT for a module, whose own files are not executable."""
    with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
        unfinished = os.path.join(scratch, "go")
        for pattern in ("bin/*", "pkg/tool/*/*"):
            for path in glob.glob(os.path.join(module, pattern)):
                copy = os.path.join(unfinished, os.path.relpath(path, module))
                os.makedirs(os.path.dirname(copy), exist_ok=True)
                os.chmod(shutil.copyfile(path, copy), 0o755)
        for name in ("VERSION", "go.env", "lib", "pkg/include", "src"):
            os.symlink(os.path.join(module, name), os.path.join(unfinished, name))
        shutil.rmtree(root, ignore_errors=True)
        os.rename(unfinished, root)


def flags_for_nuraft() -> list[str] | None:
    """Returns the flags with which the compiler finds NuRaft, or None if there is no NuRaft."""
    root = os.environ.get("HAWSER_NURAFT")
    if not root:
        done = subprocess.run(["sh", "-c", "g++ -std=c++17 -E -xc++ -"], check=False,
                              input="#include <libnuraft/nuraft.hxx>\n", text=True,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        return [] if done.returncode == 0 else None
    libraries = [path for directory in ("lib", "lib64", "lib/*-linux-gnu", "build")
                 for path in glob.glob(f"{glob.escape(root)}/{directory}/libnuraft.*")]
    if not (os.path.isabs(root) and libraries and
            os.path.exists(f"{root}/include/libnuraft/nuraft.hxx")):
        raise ValueError(
            f"HAWSER_NURAFT={root} is not the absolute path of a directory with "
            "include/libnuraft/nuraft.hxx, and with libnuraft in lib/, lib64/ or build/")
    directory = os.path.dirname(libraries[0])
    return ["-isystem", f"{root}/include", f"-L{directory}", f"-Wl,-rpath,{directory}"]

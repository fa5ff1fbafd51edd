#!/usr/bin/env python3
"""Prints the overlay with which Go builds etcd over Hawser.

    adapters/etcd/overlay.py [FILE...] > overlay.json
    go build -overlay overlay.json go.etcd.io/etcd/server

Needs an installed Hawser, and etcd 3.4 or later where Go finds it, such as Debian's
golang-etcd-server-dev. The import paths of etcd depend on its version, so the overlay uses changed
copies of the Go files, in the directory of Go's build cache.
Each FILE is another Go file with the import paths of version 3.4, such as a program for tests.

The build does not ask pkg-config. If Hawser is not in /usr/local or /usr, set these variables
before you build, and keep the last one when you run etcd:

    export CPATH=PREFIX/include LIBRARY_PATH=PREFIX/lib LD_LIBRARY_PATH=PREFIX/lib
"""

import glob
import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
HEADER = os.path.join(HERE, "..", "c", "hawser.h")
# The import paths of the package that the overlay changes: in a module, in GOPATH, in etcd 3.4.
PACKAGES = ("go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp",
            "go.etcd.io/etcd/server/etcdserver/api/rafthttp",
            "go.etcd.io/etcd/etcdserver/api/rafthttp")
# The versions of etcd that get a file, unless all do.
ONLY_FOR = {"default_logger_3_4.go": "3_4", "default_logger_3_5.go": "3_5 3_6 3_7",
            "messages.go": "3_4 3_5 3_6", "messages_3_7.go": "3_7",
            "snapshot_3_5.go": "3_4 3_5", "snapshot_3_6.go": "3_6",
            "version_3_4.go": "3_4", "version_3_5.go": "3_5", "version_3_6.go": "3_6 3_7"}


def go(*arguments: str) -> str:
    return subprocess.run(["go", *arguments], check=True, text=True,
                          stdout=subprocess.PIPE).stdout


def find_package() -> dict:
    """Returns what Go knows about etcd's package."""
    for path in PACKAGES:
        package = json.loads(go("list", "-e", "-json", path))
        if package.get("GoFiles"):
            return package
    sys.exit("overlay.py: Go finds no etcd (docs/etcd.md)")


def name_of(path: str) -> str:
    """Returns the name of the package with an import path, which may end with a version."""
    return re.sub(r"/v\d+$", "", path).rpartition("/")[2]


def copy_of(path: str, text: str, copies: str) -> str:
    """Writes a changed file. Its path depends on its text, so that checkouts can share `copies`."""
    directory = os.path.join(copies, hashlib.sha256(text.encode()).hexdigest()[:16])
    os.makedirs(directory, exist_ok=True)
    with tempfile.NamedTemporaryFile("w", encoding="utf-8", dir=directory, delete=False) as file:
        file.write(text)
    copy = os.path.join(directory, os.path.basename(path))
    os.replace(file.name, copy)
    return copy


def converted(path: str, imports: dict, copies: str) -> str:
    """Returns the path of a Go file that etcd's package can contain: `path`, or a copy.

    The file imports etcd's packages by their paths in `imports`. The files of Hawser's Go module
    become a part of the same package, because an overlay cannot add a directory for cgo.
    """
    with open(path, encoding="utf-8") as file:
        text = file.read()
    changed = re.sub(r'"(go\.etcd\.io/[^"]+)"', lambda found: f'"{imports[name_of(found[1])]}"',
                     text)
    changed = re.sub(r'\t"hawser"\n|\bhawser\.(?=[A-Z])', "", changed)
    changed = re.sub(r"(?m)^package hawser$", "package rafthttp", changed)
    changed = changed.replace("#cgo pkg-config: hawser-c\n", "#cgo LDFLAGS: -lhawser_c\n")
    if 'import "C"' in text and os.path.exists(HEADER):
        # Go's build cache does not notice a change of the header itself.
        with open(HEADER, "rb") as header:
            changed += f"\n// hawser.h: {hashlib.sha256(header.read()).hexdigest()}\n"
    return path if changed == text else copy_of(path, changed, copies)


def version_of(package: dict) -> str:
    """Returns the version of etcd that has this package, as in the names of the adapter's files."""
    if "google.golang.org/protobuf/proto" in package["Imports"]:
        return "3_7"
    if any(path.startswith("go.etcd.io/raft/") for path in package["Imports"]):
        return "3_6"
    return "3_4" if package["ImportPath"] == PACKAGES[-1] else "3_5"


def go_files(directory: str, version: str) -> list:
    """Returns the Go files in a directory of the adapter that a version of etcd gets."""
    return [path for path in glob.glob(os.path.join(HERE, directory, "*.go"))
            if version in ONLY_FOR.get(os.path.basename(path), version)]


def module_files() -> list:
    """Returns the files of Hawser's Go module. The adapter's logger.go replaces its logger."""
    return [os.path.normpath(path) for path in glob.glob(os.path.join(HERE, "..", "go", "*.go"))
            if not path.endswith(("_test.go", "/log.go", "/log_1_19.go"))]


def own_transport(package: dict, copies: str) -> dict:
    """Returns the overlay that renames the two types of etcd's package that the adapter has too.

    The tests of that package need the old names, and are left out.
    """
    files = {path: "" for path in glob.glob(os.path.join(package["Dir"], "*_test.go"))}
    for name in package["GoFiles"]:
        path = os.path.join(package["Dir"], name)
        with open(path, encoding="utf-8") as file:
            text = re.sub(r"(\*|&|\btype )(Transport|peer)\b",
                          lambda found: f"{found[1]}http{found[2].title()}", file.read())
        files[path] = copy_of(path, text, copies)
    return files


def imports_of(package: dict) -> dict:
    """Returns the paths of etcd's packages that a package imports, by their names."""
    return {name_of(path): path for path in package["Imports"] if path.startswith("go.etcd.io/")}


def added(paths: list, package: dict, imports: dict, copies: str) -> dict:
    """Returns the overlay that adds Go files to a package."""
    return {os.path.join(package["Dir"], "hawser_" + os.path.basename(path)):
            converted(path, imports, copies) for path in paths}


def overlay(others: list) -> dict:
    """Returns an overlay that adds the files of the adapter to etcd's packages."""
    package = find_package()
    version, imports = version_of(package), imports_of(package)
    imports["clientv3"] = ("go.etcd.io/etcd/client/v3" if "/client/" in imports["types"]
                           else "go.etcd.io/etcd/clientv3")
    for path in ("embed", "etcdserver", "etcdserver/api/rafthttp", "etcdserver/api/v3client"):
        imports[name_of(path)] = package["ImportPath"].replace("etcdserver/api/rafthttp", path)
    copies = os.path.join(go("env", "GOCACHE").strip(), "hawser", package["ImportPath"])
    files = own_transport(package, copies)
    files.update(added(go_files("", version) + module_files(), package, imports, copies))
    for name in ("etcdserver", "snap"):
        extended = json.loads(go("list", "-e", "-json", imports[name]))
        if extended.get("GoFiles"):  # Another program that uses rafthttp can lack etcdserver.
            files.update(added(go_files(name, version), extended, imports_of(extended), copies))
    for other in others:
        path = os.path.abspath(other)
        files[path] = converted(path, imports, copies)
    return {"Replace": files}


if __name__ == "__main__":
    json.dump(overlay(sys.argv[1:]), sys.stdout, indent=1)

#!/usr/bin/env python3
"""Prints the overlay with which Go builds etcd over Hawser.

    adapters/etcd/overlay.py [FILE...] > overlay.json
    go build -overlay overlay.json go.etcd.io/etcd/server

Needs an installed Hawser, and etcd 3.4 or later where Go finds it, such as Debian's
golang-etcd-server-dev. The import paths of etcd depend on its version. If they are not those of
version 3.4, the overlay uses copies of the Go files, in the directory of Go's build cache.
Each FILE is another Go file with the import paths of version 3.4, such as bench/etcd/puts.go.
"""

import glob
import json
import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
# The import paths of the package that the overlay replaces: in a module, in GOPATH, in etcd 3.4.
PACKAGES = ("go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp",
            "go.etcd.io/etcd/server/etcdserver/api/rafthttp",
            "go.etcd.io/etcd/etcdserver/api/rafthttp")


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


def with_imports(path: str, imports: dict, directory: str) -> str:
    """Returns the path of a Go file that imports etcd's packages by their paths in `imports`."""
    with open(path, encoding="utf-8") as file:
        text = file.read()
    changed = re.sub(r'"(go\.etcd\.io/[^"]+)"', lambda found: f'"{imports[name_of(found[1])]}"',
                     text)
    if changed == text:
        return path
    os.makedirs(directory, exist_ok=True)
    copy = os.path.join(directory, os.path.basename(path))
    with open(copy, "w", encoding="utf-8") as file:
        file.write(changed)
    return copy


def overlay(others: list) -> dict:
    """Returns an overlay that replaces the files of etcd's package by those of this directory."""
    package = find_package()
    imports = {name_of(path): path for path in package["Imports"]
               if path.startswith("go.etcd.io/")}
    imports["clientv3"] = ("go.etcd.io/etcd/client/v3" if "/client/" in imports["types"]
                           else "go.etcd.io/etcd/clientv3")
    copies = os.path.join(go("env", "GOCACHE").strip(), "hawser", package["ImportPath"])
    files = {path: "" for path in glob.glob(os.path.join(package["Dir"], "*.go"))}
    is_3_4 = package["ImportPath"] == PACKAGES[-1]
    is_3_6 = any(path.startswith("go.etcd.io/raft/") for path in package["Imports"])
    unused = {os.path.join(HERE, name) for name in (
        "timeouts.go" if is_3_4 else "timeouts_3_4.go",
        "snapshot.go" if is_3_6 else "snapshot_3_6.go")}
    for path in set(glob.glob(os.path.join(HERE, "*.go"))) - unused:
        files[os.path.join(package["Dir"], os.path.basename(path))] = with_imports(
            path, imports, copies)
    for other in others:
        files[os.path.abspath(other)] = with_imports(os.path.abspath(other), imports, copies)
    return {"Replace": files}


if __name__ == "__main__":
    json.dump(overlay(sys.argv[1:]), sys.stdout, indent=1)

#!/usr/bin/env python3
"""Prints the overlay with which Go builds etcd over Hawser.

    adapters/etcd/overlay.py [FILE...] > overlay.json
    go build -overlay overlay.json go.etcd.io/etcd/server

Needs an installed Hawser, and etcd 3.4 or later where Go finds it, such as Debian's
golang-etcd-server-dev. The import paths of etcd depend on its version, so the overlay uses changed
copies of the Go files, in the directory of Go's build cache.
Each FILE is another Go file with the import paths of version 3.4, such as bench/etcd/puts.go.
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
# The file that the overlay adds to the package etcdserver, which alone can end a client's wait.
LOST_REQUEST = """package etcdserver
{imports}
// FailLostRequest is for Hawser's package rafthttp.
func (s *EtcdServer) FailLostRequest(id uint64) {{ s.w.Trigger(id, &{result}) }}
"""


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


def sources_for(package: dict) -> list:
    """Returns the Go files of the adapter for the version of etcd that has this package."""
    if "google.golang.org/protobuf/proto" in package["Imports"]:
        chosen = {"messages_3_7.go"}
    elif any(path.startswith("go.etcd.io/raft/") for path in package["Imports"]):
        chosen = {"messages.go", "snapshot_3_6.go"}
    else:
        chosen = {"messages.go", "snapshot_3_5.go"}
    is_3_4 = package["ImportPath"] == PACKAGES[-1]
    chosen.add("default_logger_3_4.go" if is_3_4 else "default_logger_3_5.go")
    names = [name for name in os.listdir(HERE) if name.endswith(".go") and (
        name in chosen or not name.startswith(("default_logger", "messages", "snapshot_")))]
    module = glob.glob(os.path.join(HERE, "..", "go", "*.go"))
    # The adapter's logger.go takes the place of the module's logger.
    return [os.path.join(HERE, name) for name in names] + [
        os.path.normpath(path) for path in module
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


def extended_server(package: dict, copies: str) -> dict:
    """Returns the overlay that adds LOST_REQUEST. It is empty for a program without etcdserver."""
    path = package["ImportPath"].replace("/api/rafthttp", "")
    server = json.loads(go("list", "-e", "-json", path))
    if not server.get("GoFiles"):
        return {}
    if f"{path}/apply" in server["Imports"]:  # Since version 3.6.
        text = LOST_REQUEST.format(imports=f'\nimport "{path}/apply"\nimport "{path}/errors"\n',
                                   result="apply.Result{Err: errors.ErrTimeoutDueToLeaderFail}")
    else:
        text = LOST_REQUEST.format(imports="", result="applyResult{err: ErrTimeoutDueToLeaderFail}")
    target = os.path.join(server["Dir"], "hawser.go")
    return {target: copy_of(target, text, copies)}


def overlay(others: list) -> dict:
    """Returns an overlay that adds the files of the adapter to etcd's package."""
    package = find_package()
    imports = {name_of(path): path for path in package["Imports"]
               if path.startswith("go.etcd.io/")}
    imports["clientv3"] = ("go.etcd.io/etcd/client/v3" if "/client/" in imports["types"]
                           else "go.etcd.io/etcd/clientv3")
    for path in ("embed", "etcdserver/api/rafthttp", "etcdserver/api/v3client"):
        imports[name_of(path)] = package["ImportPath"].replace("etcdserver/api/rafthttp", path)
    copies = os.path.join(go("env", "GOCACHE").strip(), "hawser", package["ImportPath"])
    files = own_transport(package, copies)
    targets = {os.path.join(package["Dir"], "hawser_" + os.path.basename(path)): path
               for path in sources_for(package)}
    targets.update({os.path.abspath(other): os.path.abspath(other) for other in others})
    for target, path in targets.items():
        files[target] = converted(path, imports, copies)
    return {"Replace": {**files, **extended_server(package, copies)}}


if __name__ == "__main__":
    json.dump(overlay(sys.argv[1:]), sys.stdout, indent=1)

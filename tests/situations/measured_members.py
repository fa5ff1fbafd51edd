#!/usr/bin/env python3
"""Installs Hawser and builds member programs with optimization, for the stored results.

    measured_members.py MEMBERS [RAFT...]     # by default all five Rafts

The directory MEMBERS gets the programs and libhawser_card.so, and MEMBERS/prefix the installation.
"""

import shutil
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "bench"))
import toolchains  # noqa: E402
from builds import ROOT, Build, run  # noqa: E402
from measuring import contests  # noqa: E402
from soak.builds import build_card  # noqa: E402


class OptimizedBuild(Build):

    def _compile(self, member: Path, raft: str, packages: list[str], flags: list[str]) -> None:
        super()._compile(member, raft, packages, ["-O2", *flags])

    def _build_hashicorp(self, member: Path) -> None:
        environment = toolchains.go_environment(str(self.prefix))
        run(toolchains.later_go(environment), "build", "-tags=bolt,zstd", "-o", member, ".",
            cwd=ROOT / "tests/situations/hashicorp", env=environment)

    def _build_crate(self, member: Path, name: str) -> None:
        target = self.directory / "cargo"
        run("cargo", "build", "--release", "--bin", name, "--target-dir", target,
            cwd=ROOT / "tests/situations/openraft", env=self._environment)
        shutil.copy(target / "release" / name, member)


def main() -> None:
    rafts = sys.argv[2:] or list(contests.RAFTS)
    if len(sys.argv) < 2 or sys.argv[1].startswith("-") or not set(rafts) <= set(contests.RAFTS):
        sys.exit(f"{__doc__}\nRafts: {' '.join(contests.RAFTS)}")
    toolchains.ETCD_BUILD_FLAGS = ("-ldflags=-w",)  # The tests turn inlining off.
    build = OptimizedBuild(ROOT, Path(sys.argv[1]).absolute())
    build.install()
    build_card(build.directory / "libhawser_card.so")
    for raft in rafts:
        build.build_member(raft)
        if raft == "etcd":
            build.build_member(raft, "own")


if __name__ == "__main__":
    main()

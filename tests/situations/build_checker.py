"""Checks and builds the program of porcupine/, with Debian's Go."""

import os
import sys
import tempfile

sys.path[:0] = [os.path.abspath("tests/packaging"), os.path.abspath("tests/situations")]
import installed  # noqa: E402
import toolchains  # noqa: E402

MODULE = "tests/situations/porcupine"

if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        installed.copy_sources(scratch, MODULE)
        directory, environment = os.path.join(scratch, MODULE), toolchains.go_environment(scratch)
        installed.run(["go", "vet", "."], cwd=directory, env=environment)
        installed.run(["go", "build", "-buildvcs=false", "-o", f"{sys.argv[1]}/checker", "."],
                      cwd=directory, env=environment)

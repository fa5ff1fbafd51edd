"""Runs the process of one member, and speaks the control protocol of docs/situations.md."""

import concurrent.futures
import ctypes
import itertools
import os
import signal
import subprocess
import threading
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from card import Card
from network import AnyHost
from waiting import Broken, NotYet

# hashicorp/raft waits for its running requests, and a snapshot that stalls ends after 20 s.
SHUTDOWN_S = 30


class Unsupported(Exception):
    """The Raft of the member cannot do what was requested."""


@dataclass(frozen=True)
class Program:
    """A member program, the installation of Hawser that it uses, and its transport."""
    prefix: Path
    path: Path
    transport: str
    log: str = ""  # "memory" or "disk" for a member that is measured.
    compression: str = "off"
    card: Card | None = None


class Status(NamedTuple):
    leads: bool
    term: int
    applied: int


class Process:
    """One run of a member program. Thread-safe."""

    def __init__(self, command: list[str], environment: dict[str, str], log: Path) -> None:
        with log.open("ab") as errors:
            # setpriv also ends a frozen member if the driver is killed.
            self.popen = subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", *command], env=environment, bufsize=0,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)
        assert self.popen.stdin and self.popen.stdout
        self.input = self.popen.stdin
        self._output = os.fdopen(os.dup(self.popen.stdout.fileno()), encoding="utf-8")
        self.popen.stdout.close()
        os.set_blocking(self.input.fileno(), False)  # A frozen member does not read.
        self._tags = itertools.count()
        self._open: dict[str, concurrent.futures.Future[list[str]]] = {}
        threading.Thread(target=self._read_responses, daemon=True).start()

    def request(self, line: str, timeout_s: float) -> list[str]:
        """Returns the words of the response, which are those of an error if there is none."""
        tag = str(next(self._tags))
        response = self._open[tag] = concurrent.futures.Future()
        try:
            self.input.write(f"{tag} {line}\n".encode())
            return response.result(timeout_s)
        except concurrent.futures.TimeoutError:
            return ["error", f"no response within {timeout_s} s"]
        except (OSError, ValueError):
            return ["error", "the process has ended"]
        finally:
            del self._open[tag]

    def _read_responses(self) -> None:
        with self._output:
            for line in self._output:
                tag, *words = line.split()
                if line.endswith("\n") and (response := self._open.get(tag)):
                    response.set_result(words)
        for response in list(self._open.values()):
            if not response.done():
                response.set_result(["error", "the process has ended"])


class Member:
    """A member with its id, host and data. It can be started repeatedly."""

    def __init__(self, number: int, host: AnyHost, program: Program, parent: Path) -> None:
        self.number = number
        self.host = host
        self.program = program
        self.directory = parent / str(number)
        self.temporary = parent / f"{number}.tmp"
        self.log = parent / f"{number}.log"
        self.process: Process | None = None
        self.directory.mkdir()
        self.temporary.mkdir()

    def __str__(self) -> str:
        return f"member {self.number}"

    def start(self, mode: str, members: "list[Member]") -> None:
        """Starts the process. `mode` is "found", "join" or "restart"."""
        command = self.host.inside(
            str(self.program.path), self.program.transport, str(self.number), self.host.address,
            str(self.directory), mode, *(f"{each.number}={each.host.address}" for each in members))
        libraries = [str(self.program.prefix / "lib"), os.environ.get("LD_LIBRARY_PATH", "")]
        environment = {**os.environ, "TMPDIR": str(self.temporary),
                       "LD_LIBRARY_PATH": ":".join(filter(None, libraries)),
                       "MEMBER_LOG": self.program.log,
                       "MEMBER_COMPRESSION": self.program.compression,
                       **(self.program.card.environment() if self.program.card else {})}
        self.process = Process(command, environment, self.log)

    @property
    def pid(self) -> int:
        assert self.process
        return self.process.popen.pid

    def cpu_seconds(self) -> float:
        # The times in /proc have steps of 10 ms.
        clock = ctypes.c_int()
        if error := ctypes.CDLL(None).clock_getcpuclockid(self.pid, ctypes.byref(clock)):
            raise OSError(error, os.strerror(error))
        return time.clock_gettime(clock.value)

    def request(self, *words: object, timeout_s: float = 5) -> list[int]:
        """Returns the numbers in the response. Raises NotYet if the request has failed."""
        process = self.process
        if not process:
            raise NotYet(f"{self} does not run")
        line = " ".join(map(str, words))
        result, *values = process.request(line, timeout_s)
        if result == "unsupported":
            raise Unsupported(line)
        if result != "ok":
            raise NotYet(f"{self}, {line}: {' '.join(values)}")
        return list(map(int, values))

    def status(self) -> Status:
        if self.process and (code := self.process.popen.poll()) is not None:
            raise Broken(f"{self} has ended by itself, with the exit code {code}")
        leads, term, applied = self.request("status")
        return Status(bool(leads), term, applied)

    def set_frozen(self, frozen: bool) -> None:
        if self.process:
            self.process.popen.send_signal(signal.SIGSTOP if frozen else signal.SIGCONT)

    def kill(self) -> None:
        process, self.process = self.process, None
        if process:
            process.popen.kill()
            process.popen.wait()
            process.input.close()

    def shut_down(self) -> None:
        """Closes the input of the process, which must then end in time and without an error."""
        assert self.process
        self.process.input.close()
        try:
            code = self.process.popen.wait(SHUTDOWN_S)
        except subprocess.TimeoutExpired:
            self.process.popen.send_signal(signal.SIGQUIT)  # Go writes its stacks to the log.
            with suppress(subprocess.TimeoutExpired):
                self.process.popen.wait(1)
            raise Broken(f"{self} has not shut down within {SHUTDOWN_S} s") from None
        self.process = None
        if code != 0:
            raise Broken(f"{self} has shut down with the exit code {code}")

"""Runs one member's process, and speaks the control protocol of tests/situations/member.h."""

import ctypes
import itertools
import os
import queue
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Callable, NamedTuple

from driver.card import Card
from driver.certificates import Authority
from driver.names import HostsFile, name_of
from driver.network import RAFT_PORT, AnyHost
from waiting import Broken, Crashed, NotYet, Stalled

# hashicorp/raft waits for its running requests, and a snapshot that stalls ends after 20 s.
SHUTDOWN_S = 30
ENDED = ["error", "the process has ended"]

OnResponse = Callable[[list[str]], None]

# A member gets the signal of --pdeathsig when the thread ends that has started it.
_STARTER = ThreadPoolExecutor(max_workers=1)


class Unsupported(Exception):
    """The Raft of the member cannot do what was requested."""


@dataclass(frozen=True)
class Program:
    """A member program, the installation of Hawser that it uses, and its transport."""
    prefix: Path
    path: Path
    transport: str
    log: str = ""  # "memory" or "disk" for a member that is measured, or "durable".
    compression: str = "off"
    card: Card | None = None
    fast_election: str = "off"
    authority: Authority | None = None  # Turns TLS on.
    election_ms: int | None = None  # Replaces the shortest election timeout of the Raft.
    variables: dict[str, str] = field(default_factory=dict)  # Of the environment.
    has_names: bool = False  # The Raft knows the members by host names.
    reports_fields: bool = False
    options: dict[str, str] = field(default_factory=dict)  # Further options of Hawser.
    rdma_addresses: tuple[str, ...] = ()  # The members use them in turn.
    cores: tuple[set[int], ...] = ()  # Where each member starts; by default anywhere.


class Status(NamedTuple):
    leads: bool
    term: int
    applied: int


class Process:
    """One run of a member program. Thread-safe."""

    def __init__(self, command: list[str], environment: dict[str, str], log: Path) -> None:
        with log.open("ab") as errors:
            # setpriv also ends a frozen member if the driver is killed.
            self.popen = _STARTER.submit(lambda: subprocess.Popen(
                ["setpriv", "--pdeathsig=KILL", *command], env=environment, bufsize=0,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors)).result()
        assert self.popen.stdin and self.popen.stdout
        self.input = self.popen.stdin
        self._output = os.fdopen(os.dup(self.popen.stdout.fileno()), encoding="utf-8")
        self.popen.stdout.close()
        os.set_blocking(self.input.fileno(), False)  # A frozen member does not read.
        self._tags = itertools.count()
        self._open: dict[str, OnResponse] = {}
        self._has_ended = False
        threading.Thread(target=self._read_responses, daemon=True).start()

    def send(self, line: str, on_response: OnResponse) -> None:
        """Sends a request without waiting. Calls `on_response` at most once, on any thread."""
        tag = str(next(self._tags))
        self._open[tag] = on_response
        try:
            self.input.write(f"{tag} {line}\n".encode())
        except (OSError, ValueError):
            self._finish(tag, ENDED)
        if self._has_ended:  # A process that dies can close its output before its input.
            self._finish(tag, ENDED)

    def request(self, line: str, timeout_s: float) -> list[str]:
        """Returns the words of the response, which are those of an error if there is none."""
        response: queue.SimpleQueue[list[str]] = queue.SimpleQueue()
        self.send(line, response.put)
        try:
            return response.get(timeout=timeout_s)
        except queue.Empty:
            return ["error", f"no response within {timeout_s} s"]

    def _finish(self, tag: str, words: list[str]) -> None:
        if on_response := self._open.pop(tag, None):
            on_response(words)

    def _read_responses(self) -> None:
        with self._output:
            for line in self._output:
                tag, *words = line.split()
                if line.endswith("\n"):
                    self._finish(tag, words)
        self._has_ended = True
        for tag in list(self._open):
            self._finish(tag, ENDED)


class Member:
    """A member with its id, host and data. It can be started repeatedly."""

    def __init__(self, number: int, host: AnyHost, program: Program, parent: Path) -> None:
        self.number = number
        self.host = host
        self.program = program
        self.directory = parent / str(number)
        self.temporary = parent / f"{number}.tmp"
        self.log = parent / f"{number}.log"
        self.certificates = parent / f"{number}.tls"
        self.hosts_file = HostsFile(parent / f"{number}.hosts") if program.has_names else None
        self.field_files: list[Path] = []  # One for each process.
        self.process: Process | None = None
        self.directory.mkdir(exist_ok=True)
        self.temporary.mkdir()
        self.certify()

    def __str__(self) -> str:
        return f"member {self.number}"

    @property
    def address(self) -> str:
        """Returns the address of the member in the configuration of the Raft."""
        return f"{name_of(self.number)}:{RAFT_PORT}" if self.hosts_file else self.host.address

    def certify(self) -> None:
        """Gives a member that uses TLS a new key and a new certificate."""
        if self.program.authority:
            self.program.authority.issue(self.certificates, self.number, self.host.ip)

    def renew_certificate(self) -> None:
        """Replaces the certificate of a running member. Most members watch their files."""
        self.certify()
        self.send("reload", on_success=lambda _: None)

    def start(self, mode: str, members: "list[Member]") -> None:
        """Starts the process. `mode` is "found", "join" or "restart"."""
        command = self.host.inside(
            str(self.program.path), self.program.transport, str(self.number), self.address,
            str(self.directory), mode, *(f"{each.number}={each.address}" for each in members))
        if self.hosts_file:
            command = self.hosts_file.around(command)
        if self.program.cores:
            cores = ",".join(map(str, self.program.cores[self.number - 1]))
            command = ["taskset", "--cpu-list", cores, *command]
        libraries = [str(self.program.prefix / "lib"), os.environ.get("LD_LIBRARY_PATH", "")]
        environment = {**os.environ, "TMPDIR": str(self.temporary),
                       "LD_LIBRARY_PATH": ":".join(filter(None, libraries)),
                       "MEMBER_LOG": self.program.log,
                       "MEMBER_COMPRESSION": self.program.compression,
                       **(self.program.card.environment() if self.program.card else {}),
                       **self.program.variables}
        if options := self._options():
            environment["MEMBER_OPTIONS"] = f"{environment.get('MEMBER_OPTIONS', '')} {options}"
        if self.program.fast_election != "off":
            environment["MEMBER_FAST_ELECTION"] = self.program.fast_election
        if self.program.election_ms:
            environment["MEMBER_ELECTION_MS"] = str(self.program.election_ms)
        if self.program.authority:
            environment["MEMBER_TLS"] = str(self.certificates)
        if self.host.listen_address != self.address:
            environment["MEMBER_LISTEN"] = self.host.listen_address
        if self.program.reports_fields:
            fields = self.log.with_suffix(f".{len(self.field_files) + 1}.fields")
            fields.touch()
            self.field_files.append(fields)
            environment["MEMBER_FIELDS"] = str(fields)
        self.process = Process(command, environment, self.log)

    def _options(self) -> str:
        options = dict(self.program.options)
        if addresses := self.program.rdma_addresses:
            options["rdma_listen_address"] = f"{addresses[(self.number - 1) % len(addresses)]}:0"
        return " ".join(f"{name}={value}" for name, value in options.items())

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

    def peak_memory_bytes(self) -> int:
        """Returns the most memory that the process has had, or 0 if none runs."""
        if process := self.process:
            with suppress(OSError, IndexError):
                text = Path(f"/proc/{process.popen.pid}/status").read_text(encoding="utf-8")
                return int(text.partition("\nVmHWM:")[2].split()[0]) << 10
        return 0

    def sleeps(self) -> int:
        """Returns how often the threads of the process that still run have gone to sleep."""
        total = 0
        for status in Path(f"/proc/{self.pid}/task").glob("*/status"):
            with suppress(OSError):
                text = status.read_text(encoding="utf-8")
                total += int(text.partition("\nvoluntary_ctxt_switches:")[2].split()[0])
        return total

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

    def send(self, *words: object, on_success: Callable[[list[int]], None],
             on_failure: Callable[[], None] = lambda: None) -> None:
        """Sends a request without waiting. Another thread gets the numbers in the response."""
        def on_response(response: list[str]) -> None:
            if response[0] == "ok":
                on_success(list(map(int, response[1:])))
            else:
                on_failure()

        if process := self.process:
            process.send(" ".join(map(str, words)), on_response)
        else:
            on_failure()

    def is_alive(self) -> bool:
        """True if the member has a process, which can be frozen."""
        process = self.process
        return process is not None and process.popen.poll() is None

    def status(self) -> Status:
        if self.process and (code := self.process.popen.poll()) is not None:
            raise Crashed(f"{self} has ended by itself, with the exit code {code}")
        leads, term, applied = self.request("status")
        return Status(bool(leads), term, applied)

    def send_signal(self, number: int) -> None:
        if self.process:
            self.process.popen.send_signal(number)

    def set_frozen(self, frozen: bool) -> None:
        self.send_signal(signal.SIGSTOP if frozen else signal.SIGCONT)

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
        self.await_end()

    def await_end(self) -> None:
        """Waits for a process that shuts down. Raises Broken if it is late or reports an error."""
        process = self.process
        assert process
        try:
            code = process.popen.wait(SHUTDOWN_S)
        except subprocess.TimeoutExpired:
            self.process = None  # Its end is no crash.
            process.popen.send_signal(signal.SIGQUIT)  # Go writes its stacks to the log.
            with suppress(subprocess.TimeoutExpired):
                process.popen.wait(1)
            process.popen.kill()
            raise Stalled("shutdown", f"{self} has not shut down within {SHUTDOWN_S} s") from None
        process.input.close()
        self.process = None
        if code != 0:
            raise Broken(f"{self} has shut down with the exit code {code}")

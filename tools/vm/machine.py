"""Runs commands in the virtual machine of tools/rdma_vm: starts and stops QEMU, copies output."""

import io
import math
import os
import secrets
import select
import shlex
import socket
import subprocess
import tempfile
import time
from dataclasses import dataclass
from typing import BinaryIO, Callable, Optional

import qemu
from guest_kernel import Kernel, Unavailable

# If the guest has not started after this time, the start has failed.
_BOOT_SECONDS_MAX = {"kvm": 20, "tcg": 120}
# A plugin of QEMU extends that time by this factor.
_PLUGIN_SLOWDOWN = 4
# If the guest has not cleaned up after this time, a new guest replaces it.
_CLEANUP_SECONDS_MAX = 60


@dataclass
class Outcome:
    """The result of a run. `code` is the exit code of the command, or None after a timeout.

    `boot_s` is the uptime of the guest when the command started, and 0 if it did not start.
    """
    code: Optional[int]
    accel: str
    boot_s: float
    total_s: float


class NotStarted(Unavailable):
    """The guest did not start."""


class MachineFailed(Exception):
    """The guest started, but failed before the command had ended."""


class Machine:
    """Runs commands one after the other, in as few guests as possible.

    Each command finds new ports and a new wire, and no process of an earlier command. The command
    after a crash or a timeout gets a new guest. Must be used and closed by one thread.
    """

    def __init__(self, kernel: Kernel, settings: qemu.Settings, say: Callable[[str], None]):
        self._kernel = kernel
        self._settings = settings
        self._say = say
        self._guest: Optional[_Guest] = None
        self.accel = ""
        # The uptime of the guest when it was last ready for a command.
        self.uptime_s = 0.0
        # The number of guests that have started.
        self.boots = 0

    def __enter__(self) -> "Machine":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        if self._guest:
            self._guest.close()
            self._guest = None

    def prepare(self, deadline: float = math.inf) -> bool:
        """Cleans up the guest or starts one. Returns False if time.monotonic() reaches `deadline`.

        Must be called before each command.
        """
        if self._guest:
            try:
                self._clean_up(self._guest)
                return True
            except MachineFailed as failure:
                self._say(f"starting a new machine, because the cleanup failed: {failure}")
                self.close()
        for self.accel in qemu.accelerators(self._settings.accel):
            try:
                return self._boot(deadline)
            except NotStarted as failure:
                if self.accel == "tcg" or self._settings.accel != "auto":
                    raise
                qemu.remember_kvm_fails()
                self._say(f"KVM does not work ({str(failure).splitlines()[0]}); using emulation")
        raise AssertionError("no accelerator")

    def execute(self, command: list[str], output: BinaryIO, errors: BinaryIO,
                deadline: float) -> Optional[int]:
        """Runs the command and copies its stdout and stderr to `output` and `errors`.

        Returns the exit code, or None if time.monotonic() has reached `deadline`.
        """
        assert self._guest
        try:
            code = self._guest.request("run_command " + shlex.join(command), output, errors,
                                       deadline)
        except MachineFailed:
            self.close()
            raise
        if code is not None:
            return int(code)
        errors.write(self._guest.console().encode())
        self.close()
        return None

    def _boot(self, deadline: float) -> bool:
        slowdown = _PLUGIN_SLOWDOWN if self._settings.plugin else 1
        limit = min(deadline, time.monotonic() + _BOOT_SECONDS_MAX[self.accel] * slowdown)
        self._guest = _Guest(self._kernel, self._settings, self.accel)
        try:
            uptime = self._guest.response(io.BytesIO(), io.BytesIO(), limit)
            if uptime is None and limit < deadline:
                raise self._guest.failure()
        except (NotStarted, MachineFailed):
            self.close()
            raise
        if uptime is None:
            self._say(self._guest.console().strip() or "the guest's console is empty")
            self.close()
            return False
        self.uptime_s = float(uptime)
        self.boots += 1
        return True

    def _clean_up(self, guest: "_Guest") -> None:
        uptime = guest.request("clean_up", io.BytesIO(), io.BytesIO(),
                               time.monotonic() + _CLEANUP_SECONDS_MAX)
        if uptime is None:
            raise MachineFailed(f"stopped after {_CLEANUP_SECONDS_MAX} s\n{guest.console()}")
        self.uptime_s = float(uptime)


def run(kernel, settings, command, output, errors, say):
    """Runs the command in a new machine. The time limit of `settings` includes the start."""
    started = time.monotonic()
    deadline = started + settings.timeout_s
    with Machine(kernel, settings, say) as vm:
        code = vm.execute(command, output, errors, deadline) if vm.prepare(deadline) else None
    return Outcome(code, vm.accel, vm.uptime_s, time.monotonic() - started)


class _Stream:
    """Copies one output of the guest to a file until the token arrives."""

    def __init__(self, sink, token):
        self._sink = sink
        self._token = token
        self._held = b""
        self.ended = False

    def feed(self, data):
        if self.ended:
            return
        data = self._held + data
        end = data.find(self._token)
        if end >= 0:
            self.ended = True
            keep = 0
            data = data[:end]
        else:  # The last bytes may be the beginning of the token.
            keep = next((size for size in range(min(len(self._token) - 1, len(data)), 0, -1)
                         if data.endswith(self._token[:size])), 0)
        self._held = data[len(data) - keep:]
        self._sink.write(data[:len(data) - keep])
        self._sink.flush()


class _Guest:
    """A QEMU process with three serial ports: stdout and stderr of commands, and control.

    guest.sh describes the requests and responses on these ports.
    """

    def __init__(self, kernel: Kernel, settings: qemu.Settings, accel: str):
        self._scratch = tempfile.TemporaryDirectory(prefix="hawser-rdma-vm.")
        self._token = "\x01" + secrets.token_hex(16)
        self._started = False
        self._control = b""
        self._trouble = b""
        pairs = [socket.socketpair() for _ in range(3)]
        self._ports = [ours for ours, _ in pairs]
        channels = [theirs.fileno() for _, theirs in pairs]
        self._process = subprocess.Popen(
            qemu.prepare_command(kernel, settings, accel, self._scratch.name, self._token,
                                 channels),
            pass_fds=channels, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE)
        for _, theirs in pairs:
            theirs.close()

    def close(self) -> None:
        with self._process:
            self._process.kill()
        for port in self._ports:
            port.close()
        self._scratch.cleanup()

    def request(self, line: str, output: BinaryIO, errors: BinaryIO,
                deadline: float) -> Optional[str]:
        """Makes the guest run a line of bash, and returns the response()."""
        self._control = b""
        try:
            self._ports[2].sendall(os.fsencode(line) + b"\0")
        except ConnectionError:
            raise self.failure() from None
        return self.response(output, errors, deadline)

    def response(self, output: BinaryIO, errors: BinaryIO, deadline: float) -> Optional[str]:
        """Copies output until the guest responds. Returns its result, or None at the deadline."""
        streams = [_Stream(sink, self._token.encode()) for sink in (output, errors)]
        feed = dict(zip((port.fileno() for port in self._ports),
                        (streams[0].feed, streams[1].feed, self._on_control)))
        assert self._process.stderr
        feed[self._process.stderr.fileno()] = self._on_trouble
        while not (self._result("done") and all(stream.ended for stream in streams)):
            if not feed or self._result("broken") or b"KVM internal error" in self._trouble:
                raise self.failure()
            left = deadline - time.monotonic()
            if left <= 0:
                return None
            for end in select.select(list(feed), [], [], left)[0]:
                data = _read(end)
                if data:
                    feed[end](data)
                else:
                    del feed[end]
        self._started = True
        return self._result("done")

    def failure(self) -> Exception:
        """Returns an exception with the reason and the last output of QEMU and the guest."""
        kind: type[Exception] = NotStarted
        broken = self._result("broken")
        if broken:
            kind, reason = MachineFailed, broken
        elif self._started:
            kind, reason = MachineFailed, "the guest ended before the command did"
        elif b"KVM internal error" in self._trouble:
            reason = "KVM internal error"
        else:
            reason = "the guest did not start"
        return kind("\n".join(part.strip() for part in (
            reason, self._trouble.decode("utf-8", "replace"), self.console()) if part.strip()))

    def console(self) -> str:
        """Returns the end of the console, where the guest's kernel reports its faults."""
        try:
            with open(os.path.join(self._scratch.name, "console"), encoding="utf-8",
                      errors="replace") as file:
                return file.read()[-4000:]
        except OSError:
            return ""

    def _result(self, word: str) -> str:
        """Returns the text after `word` in a complete line from the control port, or ""."""
        for line in self._control.decode("utf-8", "replace").split("\n")[:-1]:
            first, _, rest = line.partition(" ")
            if first == word:
                return rest
        return ""

    def _on_control(self, data: bytes) -> None:
        self._control += data

    def _on_trouble(self, data: bytes) -> None:
        self._trouble = (self._trouble + data)[-8000:]


def _read(descriptor: int) -> bytes:
    """Returns the next bytes from QEMU, or no bytes if QEMU has ended."""
    try:
        return os.read(descriptor, 65536)
    except ConnectionResetError:  # QEMU has ended before it read a request.
        return b""

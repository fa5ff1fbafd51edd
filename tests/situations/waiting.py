"""Waits for conditions, with a deadline."""

import time
from typing import Callable, TypeVar

PATIENCE_S = 60
REMARKABLE_S = 8

T = TypeVar("T")


class Broken(Exception):
    """A check has failed."""


class Crashed(Broken):
    """The process of a member has ended by itself."""


class Late(Broken):
    """A condition was not met in time."""


class Stalled(Broken):
    """A cluster has made no progress, for which the Raft or the machine can be the reason too."""

    def __init__(self, kind: str, text: str) -> None:
        super().__init__(text)
        self.kind = kind


class NotYet(Exception):
    """A condition is not met, but can be met later. The text states what was seen instead."""


def until(what: str, look: Callable[[], T], patience_s: float | None = None,
          pause_s_max: float = 0.5) -> T:
    """Calls `look` until it does not raise NotYet, and returns its result. Prints long waits."""
    patience_s = patience_s or PATIENCE_S  # The soak changes the constant.
    begin = time.monotonic()
    pause_s = 0.02
    seen = ""
    while True:
        try:
            result = look()
            if (waited_s := time.monotonic() - begin) > REMARKABLE_S:
                print(f"    waited {waited_s:.0f} s for {what}{seen}", flush=True)
            return result
        except NotYet as not_yet:
            seen = f": {not_yet}"
            if time.monotonic() - begin > patience_s:
                raise Late(f"waited {patience_s} s for {what}{seen}") from None
        time.sleep(pause_s)
        pause_s = min(pause_s * 1.3, pause_s_max)


def expect(condition: object, otherwise: str) -> None:
    """Raises NotYet with the text `otherwise` unless the condition is true."""
    if not condition:
        raise NotYet(otherwise)

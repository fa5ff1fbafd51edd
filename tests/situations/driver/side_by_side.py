"""Runs jobs at the same time, each in a process and a network of its own."""

import multiprocessing
import os
import random
import signal
import sys
from multiprocessing.connection import Connection, wait
from multiprocessing.process import BaseProcess
from typing import Any, Callable, Iterable, TypeVar

from driver import network
from driver.member import Unsupported
from waiting import Broken, NotYet

FORK = multiprocessing.get_context("fork")

T = TypeVar("T")
Job = Callable[[], Iterable[T]]


def _work(name: str, job: Job[T], seed: int, results: Connection) -> None:
    os.setpgrp()  # Ctrl-C reaches only the parent, so that a job is interrupted once.
    random.seed(f"{seed} {name}")
    try:
        network.enter_further_namespace()
        for result in job():
            results.send(result)
    except (Broken, NotYet, Unsupported) as error:
        print(f"FAILED {name}: {error}")
        sys.exit(1)
    except KeyboardInterrupt:
        sys.exit(1)


def was_interrupted() -> bool:
    """True if a signal has ended `run`, which then ignores further ones."""
    return signal.getsignal(signal.SIGTERM) is signal.SIG_IGN


def run(jobs: dict[str, Job[T]], width: int, seed: int,
        on_result: Callable[[str, T], None]) -> list[str]:
    """Runs `width` jobs at a time, and passes on what they yield, until SIGINT or SIGTERM.

    Returns the names of the jobs that have failed or have not ended.
    """
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    waiting, unfinished = list(jobs), list(jobs)
    running: dict[Any, BaseProcess] = {}  # By the pipe for its results.

    def start(name: str) -> None:
        receiver, sender = FORK.Pipe(duplex=False)
        with sender:
            process = FORK.Process(target=_work, name=name, args=(name, jobs[name], seed, sender))
            process.start()
            running[receiver] = process

    def receive(receiver: Any) -> None:
        process = running[receiver]
        try:
            on_result(process.name, receiver.recv())
        except EOFError:
            process.join()
            del running[receiver]
            if process.exitcode == 0:
                unfinished.remove(process.name)

    try:
        while waiting or running:
            while waiting and len(running) < width:
                start(waiting.pop(0))
            for receiver in wait(list(running)):
                receive(receiver)
    except KeyboardInterrupt:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)
        print("interrupted")
    finally:
        for process in running.values():
            process.terminate()
        for process in running.values():
            process.join()
    return unfinished

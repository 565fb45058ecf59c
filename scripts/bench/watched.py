"""Runs a command that may be killed, and samples its memory and disk from /proc."""

import math
import os
import re
import signal
import stat
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from .harness import Bench
from .programs import Command, Failure
from .results import Sample

SAMPLE_SECONDS = 0.05


class Watched(NamedTuple):
    sample: Sample
    disk: int  # the most bytes that a sample has found
    killed: bool


def watch(b: Bench, command: Command, kill_after: float = math.inf) -> Watched:
    """Runs a command with its temporary files in b.scratch, for at most kill_after seconds."""
    memory = disk = 0
    began = time.perf_counter()
    with b.log.open("wb") as output:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=b.env | {"TMPDIR": str(b.scratch)}, cwd=b.scratch)
    b.callback(process.kill)

    while True:
        memory = max(memory, peak_memory(process.pid))
        disk = max(disk, disk_usage(process.pid, b.scratch))
        left = began + kill_after - time.perf_counter()
        if left <= 0:
            os.kill(process.pid, signal.SIGKILL)

        ended, status, usage = os.wait4(process.pid, os.WNOHANG if left > 0 else 0)
        if ended:
            break
        time.sleep(min(SAMPLE_SECONDS, left))

    process.returncode = os.waitstatus_to_exitcode(status)
    killed = left <= 0 and process.returncode == -signal.SIGKILL
    if process.returncode and not killed:
        raise Failure(f"{command[0]} exited with code {process.returncode}: {b.log.read_text(errors='replace')[-2000:]}")
    return Watched(Sample(time.perf_counter() - began, usage.ru_utime + usage.ru_stime, memory), disk, killed)


def peak_memory(pid: int) -> int:
    """Returns the most resident bytes that a child has had so far, or 0 if it has ended."""
    found = re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text())
    return int(found[1]) * 1024 if found else 0


def disk_usage(pid: int, directory: Path) -> int:
    """Returns the allocated bytes of a directory's files and of a process's open files, even deleted ones."""
    allocated = {}
    for root in directory, Path(f"/proc/{pid}/fd"):
        for parent, _, names in os.walk(root):
            for name in names:
                with suppress(OSError):  # the file is gone
                    info = os.stat(os.path.join(parent, name))
                    if stat.S_ISREG(info.st_mode):
                        allocated[info.st_dev, info.st_ino] = info.st_blocks * 512
    return sum(allocated.values())

"""Gives a benchmark its directories and servers, and measures its commands."""

import os
import shlex
import shutil
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from statistics import median

from .programs import ROOT, Command, Failure, build, run
from .results import MIB, Sample

OURS = "clinkctl"
RUN = "@RUN@"  # in a command, this becomes Bench.run_id


@dataclass(frozen=True)
class Options:
    scale: float = 1.0
    repetitions: int | None = None
    binary: str | None = None


class Bench(ExitStack):
    """The resources of one benchmark. Leaving the context stops its servers and deletes its files."""

    def __init__(self, shared: Path, options: Options) -> None:
        super().__init__()
        self.options = options
        self.shared = shared  # binaries and data that other benchmarks use too
        self.work = Path(self.enter_context(tempfile.TemporaryDirectory(dir=shared)))
        self.scratch = self.work / "scratch"  # emptied before each command that compare measures
        self.out, self.state = self.scratch / "out", self.scratch / "state"
        self.log = self.work / "log"  # the output of the last measured command
        self.env = dict(os.environ)  # of measured commands
        self.run_id = ""  # different for each command that compare measures

    def size(self, full: int) -> int:
        return max(1, round(full * self.options.scale))

    def binary(self, full: bool = False) -> str | Path:
        return self.options.binary or build(self.shared / ("full" if full else "slim"), "./cmd/clinkctl", "" if full else "slim")

    def export(self, *flags: str | Path, full: bool = False) -> Command:
        """Returns a clinkctl command with a new key."""
        return [self.binary(full), "run", *flags, "--state", self.state, "--key", RUN, "--progress=none"]

    def server(self, name: str, prefix: Command = (), **env: str) -> dict[str, str]:
        """Starts scripts/services/NAME. Returns its variables without CLINKCTL_TEST_."""
        script, home = ROOT / "scripts/services" / name, tempfile.mkdtemp(dir=self.work)
        self.callback(run, script, "stop", home)
        words = shlex.split(run(*prefix, script, "start", home, env=os.environ | env))
        return dict(word.removeprefix("CLINKCTL_TEST_").split("=", 1) for word in words if "=" in word)

    def measure(self, command: Command) -> Sample:
        """Runs a command once. GNU time reports the peak, because our own children inherit ours."""
        log, peak = self.log, self.work / "peak"
        words = ["/usr/bin/time", "-f%M", f"-o{peak}", *(str(word).replace(RUN, self.run_id) for word in command)]
        with log.open("wb") as output:
            began = time.perf_counter()
            process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=self.env, cwd=self.work)
            _, status, usage = os.wait4(process.pid, 0)
            wall = time.perf_counter() - began
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode:
            raise Failure(f"{command[0]} exited with code {process.returncode}: {log.read_text(errors='replace')[-2000:]}")
        return Sample(wall, usage.ru_utime + usage.ru_stime, int(peak.read_text()) * 1024)

    def compare(
        self,
        tools: Mapping[str, Command],
        correct: Callable[[str], bool],
        rounds: int,
        *,
        warm_up: bool = False,
        before_round: Callable[[], object] = lambda: None,
        before_run: Callable[[], object] = lambda: None,
    ) -> dict[str, list[Sample]]:
        """Runs the tools in turn, in reverse order every other round, and returns their samples.

        correct checks the output of the named tool after each run. With warm_up, there is an
        additional first round instead, which is checked but not counted.
        """
        rounds = self.options.repetitions or rounds
        warm_up = warm_up and rounds > 1
        samples: dict[str, list[Sample]] = {name: [] for name in tools}
        for turn in range(-1 if warm_up else 0, rounds):
            before_round()
            for name in list(tools)[:: -1 if turn % 2 else 1]:
                self.run_id = uuid.uuid4().hex
                shutil.rmtree(self.scratch, ignore_errors=True)
                self.out.mkdir(parents=True)
                before_run()
                os.sync()
                sample = self.measure(tools[name])
                if (turn < 0 or not warm_up) and not correct(name):
                    raise Failure(f"the output of {name} is wrong")
                if turn >= 0:
                    samples[name].append(sample)
        for name, measured in samples.items():
            wall, cpu, peak = map(median, zip(*measured))
            print(f"  {name}: {wall:.3f} s, {cpu:.3f} s of CPU, {peak / MIB:.0f} MiB", flush=True)
        return samples


def data_files(directory: Path, suffix: str = "") -> list[Path]:
    """Lists the files below a directory, except for hidden ones and manifests."""
    files = (file for file in directory.rglob(f"*{suffix}") if file.is_file())
    return sorted(file for file in files if not any(part[0] in "._" for part in file.relative_to(directory).parts))

"""Exports to Parquet in S3, on two one-core Temporal workers. The servers share their cores."""

import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from statistics import median

from ..datasets import Table, journal_times, parquet_rows, write_lines
from ..harness import OURS, RUN, Bench, data_files
from ..programs import Command, Failure, run
from ..results import MIB, Row
from .sources import postgres_with
from .uploads import start_s3


def start_worker(b: Bench, address: str, name: str, *, prefix: Command = (), flags: Command = (), env: Mapping[str, str] | None = None) -> int:
    log = b.work / f"worker-{name}.log"
    command = [*prefix, b.binary(full=True), "worker", "--temporal", address, *flags]
    process = b.enter_context(subprocess.Popen(command, stderr=b.enter_context(log.open("w")), env={**b.env, **(env or {})}))
    b.callback(process.terminate)
    while "worker started" not in log.read_text():
        if process.poll() is not None:
            raise Failure(log.read_text())
        time.sleep(0.1)
    return process.pid


def upload(b: Bench, bucket: Path, source: Path, copies: int) -> None:
    """Fills the directory in/ of the bucket."""
    env, folder = b.env, bucket / "in"
    shutil.rmtree(folder, ignore_errors=True)
    signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{env['AWS_ACCESS_KEY_ID']}:{env['AWS_SECRET_ACCESS_KEY']}"]
    run("curl", "-fsS", *signing, "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-T", source, f"{env['AWS_ENDPOINT_URL']}/bench/in/0.csv")
    for i in range(1, copies):
        os.link(folder / "0.csv", folder / f"{i}.csv")


class Cluster:
    def __init__(self, b: Bench) -> None:
        self.b, self.bucket, self.address = b, start_s3(b), b.server("temporal")["TEMPORAL"]
        self.cores = [str(core) for core in sorted(os.sched_getaffinity(0))[:2]]
        self.workers = [start_worker(b, self.address, core, prefix=["taskset", "-c", core]) for core in self.cores]

    def upload(self, source: Path, copies: int) -> None:
        upload(self.b, self.bucket, source, copies)

    def compare(self, task: str, flags: list[str], rows: int, rounds: int, local: bool = False, source: str = "s3://bench/in/*.csv") -> Row:
        """The row's CPU time and memory are those of the submitting command. Its note has the workers' memory."""
        b, job = self.b, self.bucket / "job"
        phases: list[tuple[float, float, float, int]] = []
        places = [f"--from={source}", "--to=s3://bench/job/out/", "--state=s3://bench/job/state"]
        command = ["taskset", "-c", ",".join(self.cores), b.binary(full=True), "run", "--name=bench", "--key", RUN, "--format=parquet", *places, *flags]
        tools: dict[str, Command] = {OURS: [*command, "--temporal", self.address]}
        if local:
            tools["clinkctl without Temporal"] = command
        began = 0.0

        def reset() -> None:
            nonlocal began
            shutil.rmtree(job, ignore_errors=True)
            os.sync()
            began = time.time()

        def correct(tool: str) -> bool:
            at, files = journal_times(job.glob("state/bench/*/journal-1/0*")), data_files(job / "out")
            if tool == OURS:
                phases.append((at["attempt"] - began, at["prepared"] - at["attempt"], at["ended"] - at["prepared"], len(files)))
            return parquet_rows(files) == rows

        samples = b.compare(tools, correct, rounds, before_run=reset)
        peak = max(int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) for pid in self.workers) // 1024
        plan, stage, commit, files = map(median, zip(*phases))
        total, serial = plan + stage + commit, plan + commit
        note = (
            f"CPU and peak exclude the workers, which peak at {peak} MiB; planning {plan:.1f} s ({plan / total:.0%}), staging {stage:.1f} s, "
            f"commit of {files:,.0f} files {commit:.1f} s; serial share {serial / total:.0%}, "
            f"which equals staging at {len(self.workers) * stage / serial:.0f} workers"
        )
        return Row(f"Temporal, {task}", samples.pop(OURS), samples, note)


def cluster(b: Bench) -> Iterator[Row]:
    c, data, copies = Cluster(b), Table(b, b.size(500_000)), max(2, b.size(120))
    c.upload(data.file(), copies)
    mib = copies * data.file().stat().st_size // MIB
    yield c.compare(f"{mib:,} MiB of CSV to Parquet", ["--subtasks=2"], copies * data.rows, 3, local=True)


def postgres(b: Bench) -> Iterator[Row]:
    pg, data = postgres_with(b, [b.size(500_000)])
    copies = 8
    pg.sql("CREATE UNLOGGED TABLE large (LIKE t0)", *["INSERT INTO large TABLE t0"] * copies)
    pg.sql("VACUUM (FREEZE, ANALYZE) large")
    b.env["DATABASE"], rows = pg.url, copies * data.rows
    flags = ["--from-table=large", "--subtasks=4"]
    yield Cluster(b).compare(f"PostgreSQL to Parquet, {rows:,} mixed rows", flags, rows, 3, local=True, source="env:DATABASE")


def small_files(b: Bench, rows: int) -> Iterator[Row]:
    c, files = Cluster(b), b.size(2000)
    c.upload(Table(b, rows).file(), files)
    yield c.compare(f"{files:,} CSV files of {rows:,} mixed rows", ["--subtasks=4"], files * rows, 3, local=True)


def coordinator(b: Bench) -> Iterator[Row]:
    c, splits = Cluster(b), b.size(10_000)
    c.upload(write_lines(b.work / "customers.csv", ["id,name", *(f"{10**9 + i},customer" for i in range(50 * splits))]), 1)
    yield c.compare(f"one file of {splits:,} splits", ["--source-split-bytes=1000"], 50 * splits, 1)

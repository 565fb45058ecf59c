"""The serial work of a cluster's coordinator: one tiny output for each tiny input, with a slow object store."""

import json
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from ..datasets import journal_times, write_lines
from ..harness import OURS, RUN, Bench, data_files
from ..programs import Command, build, run
from ..results import MIB, Row
from .temporal import start_worker, upload
from .uploads import start_s3

LATENCY = "30ms"


class Request(NamedTuple):
    at: float
    method: str
    target: str


def start_proxy(b: Bench, log: Path) -> str:
    command: Command = [build(b.shared / "latency", "./scripts/bench/latency"), b.env["AWS_ENDPOINT_URL"], LATENCY]
    process = b.enter_context(subprocess.Popen(command, stdout=b.enter_context(log.open("w"))))
    b.callback(process.terminate)
    while not log.read_text():
        time.sleep(0.1)
    return log.read_text().split()[0]


def requests_in(log: Path) -> list[Request]:
    return [Request(float(at), method, target) for at, method, target in map(str.split, log.read_text().splitlines()[1:])]


def largest_history(server: dict[str, str]) -> tuple[int, int, int]:
    """Returns the number of workflows, and the events and bytes of the largest."""
    workflows = json.loads(run(server["TEMPORAL_CLI"], "workflow", "list", "--address", server["TEMPORAL"], "--output", "json"))
    return len(workflows), max(int(w["historyLength"]) for w in workflows), max(int(w["historySizeBytes"]) for w in workflows)


def scale(b: Bench) -> Iterator[Row]:
    """Only the coordinating worker is behind the proxy. Another one, which joins later, does most tasks."""
    bucket, server, count = start_s3(b), b.server("temporal"), b.size(50_000)
    upload(b, bucket, write_lines(b.work / "one.csv", ["id,name", "1,customer"]), count)
    log, address = b.work / "requests", server["TEMPORAL"]
    coordinator = start_worker(b, address, "coordinator", flags=["--max-tasks=1"], env={"AWS_ENDPOINT_URL": start_proxy(b, log)})

    def join() -> None:
        while "coordinating" not in (b.work / "worker-coordinator.log").read_text():
            time.sleep(0.05)
        start_worker(b, address, "tasks", flags=["--max-tasks=8"])

    threading.Thread(target=join, daemon=True).start()
    places = ["--from=s3://bench/in/*.csv", "--to=s3://bench/out/", "--state=s3://bench/state"]
    command: Command = [b.binary(full=True), "run", "--name=bench", "--key", RUN, *places, "--format=parquet", "--checkpoint-rows=1", "--temporal", address]
    samples = b.compare({OURS: command}, lambda _: len(data_files(bucket / "out")) == count, 1)

    at, requests = journal_times(bucket.glob("state/bench/*/journal-1/0*")), requests_in(log)
    scans = [r.at for r in requests if re.search(r"/\.submissions/.*/(task|result)\b(?!-)", r.target) and r.at < at["attempt"]]
    scanning = max(scans, default=0) - min(scans, default=0)
    staging = min(r.at for r in requests if r.at > at["attempt"] and "/tasks/" in r.target)
    planning, committing = staging - requests[0].at - scanning, requests[-1].at - at["prepared"]
    late = [r for r in requests if r.at > at["prepared"]]
    peak = int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{coordinator}/status").read_text())[0]) // 1024
    record = max(file.stat().st_size for file in (bucket / "out/.clinkctl").glob("key-*"))
    workflows, events, history = largest_history(server)
    note = (
        f"Serial planning {planning:.1f} s and commit {committing:.1f} s, in {len(late) / count:.2f} requests per file; "
        f"workers scan for {scanning:.1f} s; the coordinator peaks at {peak} MiB; the commit record has {record / MIB:.1f} MiB; "
        f"the largest of {workflows:,} histories has {events} events and {history:,} bytes"
    )
    yield Row(f"Temporal, {count:,} tiny files, {LATENCY} per request", samples[OURS], note=note)

"""Copies of a large PostgreSQL table to a mirror, with --commit checkpoint.

--scale shrinks the table, the step and the allowed disk alike. The disk is sampled, because a quota
would need privileges.
"""

import math
import re
import shlex
import shutil
from collections.abc import Iterator
from datetime import datetime
from urllib.parse import urlsplit

from ..databases import Postgres
from ..datasets import Table
from ..harness import OURS, Bench
from ..network import MeteredServer
from ..programs import Command, Failure
from ..results import MIB, Row, Sample
from ..watched import Watched, watch
from .sources import COLUMNS

ROWS = 10_000_000
STEP = 256 * MIB  # the default
SMALL_STEP = 64 * MIB
SLOW_ROWS = 3_000_000
SLOW_BYTES_PER_SECOND = 10e6
MAX_DISK = 256 * MIB
MAX_MEMORY = 200 * MIB
MAX_KILLS = 100
NARROW_ROWS = 5_000_000
WAIT = "--wait=1m"


def create_mixed(b: Bench, server: Postgres, rows: int) -> None:
    server.sql(f"CREATE TABLE t {COLUMNS}", f"\\copy t FROM '{Table(b, rows).file()}' csv header")


def create_narrow(_: Bench, server: Postgres, rows: int) -> None:
    """Creates a table whose rows take about 150 bytes."""
    columns = "id bigint PRIMARY KEY, amount numeric(12, 2), created timestamptz, name text, note text"
    values = "i, i * 7919 % 10000000 / 100.0, timestamptz '2024-01-01 00:00Z' + i * interval '1.37 s', md5(i::text), repeat(md5((-i)::text), 2)"
    server.sql(f"CREATE TABLE t ({columns})", f"INSERT INTO t SELECT {values} FROM generate_series(1::bigint, {rows}) i")


SHAPES = {"mixed": create_mixed, "narrow": create_narrow}


class LargeTable:
    """A table, and another server for its mirror."""

    def __init__(self, b: Bench, rows: int = ROWS, step: int = STEP, shape: str = "mixed") -> None:
        self.b = b
        self.source = Postgres(b, POSTGRES_WAL_LEVEL="logical")
        self.mirror = Postgres(b)
        self.rows = b.size(rows)
        self.in_steps = ["--commit=checkpoint", f"--step-bytes={b.size(step)}"]

        SHAPES[shape](b, self.source, self.rows)
        self.source.sql("VACUUM (FREEZE, ANALYZE) t", "CHECKPOINT")
        self.expected = self.source.digest("t")

        stored = int(self.source.sql("SELECT pg_table_size('t')"))
        self.label = f"{self.rows:,} {shape} rows ({stored / 1e9:.2f} GB) in steps of {b.size(step) / MIB:.3g} MiB"

    def job(self, url: str, *flags: str, to: str = "") -> Command:
        """Returns the command. It waits for its locks, because a server may not have noticed a kill yet."""
        ends = [f"--from={url}", f"--to={to or self.mirror.url}", f"--state={self.b.state}"]
        return [self.b.binary(), "run", "--name=large", "--mirror", WAIT, *ends, *flags]

    def pipe(self) -> tuple[str, Command]:
        """Returns the name and the command of the peer."""
        dump: Command = [self.source.bin / "pg_dump", "--table=t", self.source.url]
        pipe = " | ".join(shlex.join(map(str, end)) for end in (dump, self.mirror.psql()))
        return f"`pg_dump` {self.source.version} piped to `psql`", ["bash", "-o", "pipefail", "-c", pipe]

    def lose_disk(self) -> None:
        shutil.rmtree(self.b.scratch, ignore_errors=True)
        self.b.scratch.mkdir()

    def remove_job(self) -> None:
        self.source.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_type = 'logical'")
        for name in self.source.sql("SELECT quote_ident(pubname) FROM pg_publication").split():
            self.source.sql(f"DROP PUBLICATION {name}")
        self.mirror.sql("DROP SCHEMA public CASCADE", "CREATE SCHEMA public", "CHECKPOINT")
        self.lose_disk()

    def is_exact(self) -> bool:
        return self.mirror.digest("t") == self.expected


def undisturbed(b: Bench) -> Iterator[Row]:
    """Times a first copy, and then a repeated one whose mirror already has the right rows."""
    table = LargeTable(b)
    source = table.source
    pipe_name, pipe = table.pipe()
    peers = {pipe_name: pipe, "the atomic copy": table.job(source.url, "--commit=run")}
    ours = table.job(source.url, *table.in_steps)

    samples = b.compare(peers | {OURS: ours}, lambda _: table.is_exact(), 1, before_run=table.remove_job)
    for peer in peers:
        yield Row(f"First copy of {table.label}", samples[OURS], {peer: samples[peer]})

    if not b.state.exists():  # pg_dump has had the last turn
        table.remove_job()
        b.measure(ours)
    table.mirror.sql("VACUUM ANALYZE", "CHECKPOINT")

    repeated = b.measure([*ours, "--resync=t"])
    if not table.is_exact():
        raise Failure("the repeated copy is wrong")
    note = f"The sweep checks {table.rows / sweep_seconds(b.log.read_text()):,.0f} keys per second"
    yield Row(f"Repeated copy of {table.label}", [repeated], {"the first copy": samples[OURS][-1:]}, note)


def narrow(b: Bench) -> Iterator[Row]:
    """Times a first copy, and `verify --source` of each such copy. A difference fails that command."""
    table = LargeTable(b, NARROW_ROWS, shape="narrow")
    pipe_name, pipe = table.pipe()
    copy = table.job(table.source.url, *table.in_steps)
    verify: Command = [b.binary(), "verify", "--source", *(word for word in copy[2:] if word != WAIT)]
    checks: list[Sample] = []

    def correct(tool: str) -> bool:
        if tool == OURS:
            table.mirror.sql("VACUUM ANALYZE", "CHECKPOINT")
            checks.append(b.measure(verify))
        return table.is_exact()

    samples = b.compare({pipe_name: pipe, OURS: copy}, correct, 3, before_run=table.remove_job)
    peers = {pipe_name: samples[pipe_name]}
    yield Row(f"First copy of {table.label}", samples[OURS], peers)
    yield Row(f"`verify --source` of a PostgreSQL mirror, {table.rows:,} narrow rows", checks, peers, "The peer copies the table")


def sweep_seconds(log: str) -> float:
    """Returns the duration of a sweep that deletes nothing. It begins after the copy's first step."""
    times = re.findall(r'time=(\S+) .*msg="committed a step".* rows=0\b', log)
    if len(times) < 2:
        raise Failure(f"the repeated copy had no sweep: {log[-2000:]}")
    return (datetime.fromisoformat(times[-1]) - datetime.fromisoformat(times[0])).total_seconds()


def through_proxy(b: Bench, server: Postgres, bytes_per_second: float = math.inf) -> tuple[MeteredServer, str]:
    """Starts a proxy for a server, and returns it with its URL."""
    port = urlsplit(server.url).port or 0
    proxy = MeteredServer(b, port, bytes_per_second)
    return proxy, server.url.replace(f":{port}/", f":{proxy.port}/")


def slow(b: Bench) -> Iterator[Row]:
    """Compares four subtasks with one, when each connection to either server is slow."""
    table = LargeTable(b, SLOW_ROWS)
    _, source = through_proxy(b, table.source, SLOW_BYTES_PER_SECOND)
    _, mirror = through_proxy(b, table.mirror, SLOW_BYTES_PER_SECOND)
    command = table.job(source, *table.in_steps, to=mirror)

    tools: dict[str, Command] = {"one subtask": [*command, "--subtasks=1"], OURS: [*command, "--subtasks=4"]}
    samples = b.compare(tools, lambda _: table.is_exact(), 1, before_run=table.remove_job)
    task = f"First copy of {table.label}, on four connections of {SLOW_BYTES_PER_SECOND / 1e6:.0f} MB/s"
    yield Row(task, samples.pop(OURS), samples)


def killed(b: Bench) -> Iterator[Row]:
    """Kills a first copy after each tenth of its undisturbed time. Both copies read through a proxy."""
    table = LargeTable(b, step=SMALL_STEP)
    proxy, url = through_proxy(b, table.source)
    command = table.job(url, *table.in_steps)

    table.remove_job()
    baseline = watch(b, command)
    needed = proxy.sent

    table.remove_job()
    attempts: list[Watched] = []
    while not attempts or attempts[-1].killed:
        if len(attempts) == MAX_KILLS:
            raise Failure(f"the copy is unfinished after {MAX_KILLS} commands of {baseline.sample.wall / 10:.1f} s")
        table.lose_disk()
        attempts.append(watch(b, command, kill_after=baseline.sample.wall / 10))
    if not table.is_exact():
        raise Failure("the killed copy is wrong")

    memory = max(run.sample.peak for run in [baseline, *attempts])
    disk = max(run.disk for run in [baseline, *attempts])
    total = Sample(sum(run.sample.wall for run in attempts), sum(run.sample.cpu for run in attempts), memory)
    task = f"First copy of {table.label}, killed and its state deleted {len(attempts) - 1} times"
    note = f"Exact. Reads {(proxy.sent - needed) / needed:.2f} times the bytes, with at most {disk / MIB:.0f} MiB of disk in any sample"
    yield Row(task, [total], {"the undisturbed copy": [baseline.sample]}, note)

    if memory > MAX_MEMORY or disk > b.size(MAX_DISK):
        raise Failure(f"the copy exceeds {MAX_MEMORY / MIB:.0f} MiB of memory or {b.size(MAX_DISK) / MIB:.0f} MiB of disk")

"""Loads into an Iceberg table with a SQLite catalog on the local disk. pyiceberg reads them back."""

import random
from collections.abc import Iterator
from pathlib import Path

from ..datasets import Table, parquet_rows, query, write_lines
from ..harness import OURS, Bench, data_files
from ..programs import PEERS, Command, Failure, Packages, run
from ..results import Row, Sample, versus
from .sources import postgres_with


def pyiceberg(b: Bench) -> tuple[str, Command]:
    packages = Packages("pyarrow==27.0.0", "pyiceberg[sql-sqlite]==0.12.0")
    return packages.label("pyiceberg"), [packages.python, "-B", PEERS / "iceberg.py", b.out]


def export(b: Bench, source: Path | str) -> Command:
    return b.export("--from", source, "--to", f"iceberg+sqlite://{b.out}/catalog.db", "--table=bench.orders", full=True)


def load(b: Bench) -> Iterator[Row]:
    data, copy = Table(b, b.size(2_000_000)), b.scratch / "copy.parquet"
    (name, peer), ours = pyiceberg(b), export(b, data.file())

    def correct(_: str) -> bool:
        run(*peer, "scan", copy)
        return data.matches([copy])

    tools = {
        OURS: [*ours, "--columns", data.columns],
        "clinkctl by month": [*ours, "--partition-by=month(ship_date)"],
        name: [*peer, "load", data.file(), data.columns],
    }
    samples, task = b.compare(tools, correct, 3, warm_up=True), f"CSV to Iceberg, {data.rows:,} mixed rows"
    yield versus(task, samples, note="Full build; the peer parses with pyarrow", headline="CSV to Iceberg")
    yield Row(f"{task}, unsorted, into 83 partitions", samples["clinkctl by month"], note="Full build; inferred columns")


def from_postgres(b: Bench) -> Iterator[Row]:
    """Shows what the table format costs, by the same export to a directory. Both read on one connection."""
    (pg, data), (_, peer), copy = postgres_with(b, [b.size(1_000_000)]), pyiceberg(b), b.scratch / "copy.parquet"

    def correct(tool: str) -> bool:
        if tool != OURS:
            return data.matches(data_files(b.out))
        run(*peer, "scan", copy)
        return data.matches([copy])

    tools: dict[str, Command] = {
        OURS: [*export(b, pg.url), "--from-table=t0", "--subtasks=1"],
        "the same export to a directory": b.export("--from", pg.url, "--from-table=t0", "--subtasks=1", "--to", f"{b.out}/", full=True),
    }
    yield versus(f"PostgreSQL {pg.version} to Iceberg, {data.rows:,} mixed rows", b.compare(tools, correct, 5, warm_up=True), note="Full build")


def upsert(b: Bench) -> Iterator[Row]:
    """Changes scattered rows of a table that pyiceberg has loaded. Only clinkctl gets the larger table."""
    changed, (name, peer) = b.size(10_000), pyiceberg(b)
    columns = "id:int64,version:int64,customer:int64,amount:float64,day:date,note:string"
    base, changes, copy = b.work / "base.csv", b.work / "changes.csv", b.scratch / "copy.parquet"
    ours = [*export(b, changes), "--mode=upsert", "--primary-key=id"]

    def compare(rows: int, tools: dict[str, Command]) -> dict[str, list[Sample]]:
        values = "hash(id) % 50000 AS customer, hash(id) % 99991 / 100 AS amount, DATE '2020-01-01' + (id % 2000)::INT AS day, 'n' || hash(id) AS note"
        query(f"COPY (SELECT id, 0 AS version, {values} FROM range({rows}) t(id)) TO '{base}'")
        query(f"COPY (SELECT id, 1 AS version, {values} FROM range({rows}) t(id) ORDER BY hash(id) LIMIT {changed}) TO '{changes}'")

        def correct(_: str) -> bool:
            run(*peer, "scan", copy)
            return query(f"SELECT count(*), count(DISTINCT id), sum(version) FROM '{copy}'") == (rows, rows, changed)

        return b.compare(tools, correct, 3, before_run=lambda: run(*peer, "load", base, columns))

    rows = b.size(1_000_000)
    samples = compare(rows, {OURS: ours, name: [*peer, "upsert", changes, columns]})
    note = "Full build; the peer rewrites the data files"
    yield versus(f"{changed:,} scattered upserts into {rows:,} Iceberg rows", samples, note=note, headline="Upsert into Iceberg")
    samples = compare(10 * rows, {OURS: ours})
    yield Row(f"{changed:,} scattered upserts into {10 * rows:,} Iceberg rows", samples[OURS], note="Full build")


def commits(b: Bench) -> Iterator[Row]:
    """Every ten commits, pyiceberg expires all snapshots but the last."""
    count, (_, peer), copy = max(20, b.size(1000)), pyiceberg(b), b.work / "copy.parquet"
    ours, samples = export(b, write_lines(b.work / "row.csv", ["id,name", "1,x"])), []
    b.out.mkdir(parents=True)
    for n in range(1, count + 1):
        b.run_id = str(n)
        samples.append(b.measure(ours))
        if n % 10 == 0:
            run(*peer, "expire")
    metadata = run(*peer, "scan", copy)
    if parquet_rows([copy]) != count:
        raise Failure("the table does not have one row per commit")
    task = f"One row to Iceberg, commits {count - 9:,} to {count:,}"
    yield Row(task, samples[-10:], {"clinkctl, commits 6 to 15": samples[5:15]}, f"Full build; ends with {metadata}")


def aging(b: Bench) -> Iterator[Row]:
    """Upserts into a table that maintains itself. It keeps 120 snapshots, like five days of an hourly job."""
    count, rows, changed = max(30, b.size(500)), b.size(1_000_000), b.size(10_000)
    source, copy, numbers = b.work / "changes.csv", b.work / "copy.parquet", random.Random(1)
    history = "history.expire.max-snapshot-age-ms=0,history.expire.min-snapshots-to-keep=120"
    ours = [*export(b, source), "--mode=upsert", "--primary-key=id", f"--set=sinks.0.iceberg.properties=[{history}]"]
    b.out.mkdir(parents=True)
    samples, stored = [], []
    written: dict[Path, int] = {}
    for n in range(count + 1):
        ids = numbers.sample(range(rows), changed) if n else range(rows)
        write_lines(source, ["id,run,note", *(f"{i},{n},n{numbers.getrandbits(64):x}" for i in ids)])
        b.run_id = str(n)
        samples.append(b.measure([*ours, "--set=max_run=10s", "--set=max_downtime=1s"]))
        sizes = {file: file.stat().st_size for file in (b.out / "bench/orders").rglob("*") if file.is_file()}
        written |= sizes
        stored.append(f"{len(sizes):,} files of {sum(sizes.values()) / 1e6:.1f} MB after run {n}")
    run(*pyiceberg(b)[1], "scan", copy)
    if parquet_rows([copy]) != rows:
        raise Failure("the table does not have one row per primary key")
    task = f"{changed:,} upserts into {rows:,} Iceberg rows with maintenance, runs {count - 9} to {count}"
    note = f"Full build; {stored[10]}, {stored[count // 2]}, {stored[count]}; {sum(written.values()) / 1e6:,.0f} MB written"
    yield Row(task, samples[-10:], {"clinkctl, runs 6 to 15": samples[6:16]}, note)

"""Jobs as users type them: to a directory of Parquet, with inferred types and default checkpoints."""

import sys
from collections.abc import Iterator
from dataclasses import dataclass

import duckdb

from ..datasets import Table
from ..harness import OURS, Bench, data_files
from ..programs import Command, Failure
from ..results import MIB, Row, versus

MEMORY_BOUND = 256 * MIB
TUNED = "FORMAT parquet, COMPRESSION zstd, COMPRESSION_LEVEL 1, PARQUET_VERSION v2"


@dataclass(frozen=True)
class Job:
    task: str
    source: str = "csv"
    flag: str = ""
    where: str = ""  # {first} and {last} enclose a twentieth of the IDs
    partition: str = ""  # DuckDB's expression
    rows: int = 1_000_000


READING = [
    Job("CSV to Parquet, inferred types"),
    Job("CSV to Parquet, `--on-schema-change evolve`", flag="--on-schema-change=evolve"),
    Job("Gzipped CSV to Parquet", "csv.gz"),
    Job("Parquet to Parquet, a filter that keeps a fifth", "parquet", where="qty <= 10"),
    Job("Parquet to Parquet, a range that keeps a twentieth", "parquet", where="id BETWEEN {first} AND {last}"),
]
PARTITIONS = [
    Job("CSV to Parquet, unsorted, by month", flag="--partition-by=month(ship_date)", partition="date_trunc('month', ship_date)::DATE"),
    Job("CSV to Parquet, unsorted, by day", flag="--partition-by=day(ship_date)", partition="ship_date", rows=200_000),
]


def compare(jobs: list[Job], b: Bench) -> Iterator[Row]:
    for job in jobs:
        yield measure(job, b)


def measure(job: Job, b: Bench) -> Row:
    data = Table(b, b.size(job.rows))
    where = job.where.format(first=data.rows * 8 // 20 + 1, last=data.rows * 9 // 20)
    flags = filter(None, [job.flag, where and f"--where={where}"])
    columns, options = (f"*, {job.partition} AS part", f"{TUNED}, PARTITION_BY (part)") if job.partition else ("*", TUNED)
    copy = f"SET threads = 2; COPY (SELECT {columns} FROM '{data.file(job.source)}' WHERE {where or 'true'}) TO '{b.out}/peer' ({options})"
    tools: dict[str, Command] = {
        OURS: b.export("--from", data.file(job.source), "--to", f"{b.out}/", "--format=parquet", *flags),
        f"DuckDB {duckdb.__version__}": [sys.executable, "-c", "import duckdb, sys; duckdb.execute(sys.argv[1])", copy],
    }
    notes = {}

    def correct(tool: str) -> bool:
        files = data_files(b.out)
        notes[tool] = f"{len(files):,} files in {len({file.parent for file in files}):,} partitions" if job.partition else ""
        return data.matches(files, where=where)

    samples = b.compare(tools, correct, 5, warm_up=True)
    if (peak := max(sample.peak for sample in samples[OURS])) > MEMORY_BOUND:
        raise Failure(f"clinkctl peaked at {peak / MIB:.0f} MiB; the bound is {MEMORY_BOUND // MIB} MiB")
    return versus(f"{job.task}, {data.rows:,} mixed rows", samples, note=notes[OURS])

"""Measures an export of one file beside the same job in DuckDB's CLI. Both tools infer the types."""

import os
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path

import duckdb

from .datasets import query
from .harness import OURS, Bench, data_files
from .inputs import Input
from .programs import Command, Failure, Packages
from .results import MIB, Row, versus

MEMORY_BOUND = 256 * MIB
SMALL = 1000  # rows
TUNED = "FORMAT parquet, COMPRESSION zstd, COMPRESSION_LEVEL 1, PARQUET_VERSION v2"


@dataclass(frozen=True)
class Output:
    flags: tuple[str, ...]
    options: str  # of DuckDB's COPY
    reader: str  # DuckDB's table function, with {files} and {types}


PARQUET = Output(("--format=parquet",), TUNED, "read_parquet({files})")


@dataclass(frozen=True)
class Job:
    task: str
    source: Callable[[Bench, int], Input]
    rows: int = 1_000_000
    select: str = "*"
    where: str = ""  # {first} and {last} enclose a twentieth of the rows' numbers
    flags: tuple[str, ...] = ()
    output: Output = PARQUET
    partition: str = ""  # DuckDB's expression
    afterwards: str = ""  # DuckDB's further statements, with {out} for the output directory


def duckdb_cli() -> tuple[str, Command]:
    """Returns the label of DuckDB's CLI, and the command that runs its next argument."""
    packages = Packages("duckdb-cli==2.0.1")
    cli = next(packages.bin.parent.glob("lib/*/site-packages/duckdb_cli/duckdb"))  # pip's launcher would add CPU time
    return f"DuckDB {packages.versions['duckdb-cli']}", [cli, "-init", os.devnull, "-cmd", "SET autoinstall_known_extensions = false", "-c"]


def compare(jobs: Iterable[Job], b: Bench) -> Iterator[Row]:
    """Yields a row for each job's large input, with the ratio for a small one as a note."""
    for job in jobs:
        row, small = measure(job, b, b.size(job.rows)), measure(job, b, SMALL)
        row.note = "; ".join(filter(None, [row.note, f"{small.ratio('wall').median:.2f} for {SMALL:,} rows"]))
        yield row


def measure(job: Job, b: Bench, rows: int) -> Row:
    source = job.source(b, rows)
    where = job.where.format(first=rows * 8 // 20 + 1, last=rows * 9 // 20)
    selection = f"SELECT {job.select} WHERE {where or 'true'}"

    flags = [*job.flags, *job.output.flags]
    if job.select != "*":
        flags.append(f"--select={job.select}")
    if where:
        flags.append(f"--where={where}")

    selected, options = f"FROM {source.inferred} {selection}", job.output.options
    if job.partition:
        selected, options = f"SELECT *, {job.partition} AS part FROM ({selected})", f"{options}, PARTITION_BY (part)"
    peer, cli = duckdb_cli()
    tools: dict[str, Command] = {
        OURS: b.export("--from", source.path, "--to", f"{b.out}/", *flags),
        peer: [*cli, f"COPY ({selected}) TO '{b.out}/peer' ({options}); {job.afterwards.format(out=b.out)}"],
    }

    expected = Expected(f"FROM {source.typed} {selection}")
    notes = {}

    def correct(tool: str) -> bool:
        files = data_files(b.out)
        notes[tool] = f"{len(files):,} files in {len({file.parent for file in files}):,} partitions" if job.partition else ""
        return expected.matches(job.output, files)

    samples = b.compare(tools, correct, 5, warm_up=True)
    if (peak := max(sample.peak for sample in samples[OURS])) > MEMORY_BOUND:
        raise Failure(f"clinkctl peaked at {peak / MIB:.0f} MiB; the bound is {MEMORY_BOUND // MIB} MiB")
    return versus(f"{job.task}, {rows:,} rows", samples, note=notes[OURS])


class Expected:
    """The rows of a query. Outputs are compared in its types, because the tools infer different ones."""

    def __init__(self, statement: str) -> None:
        with duckdb.connect() as connection:
            relation = connection.sql(statement)
            self.types = dict(zip(relation.columns, map(str, relation.types), strict=True))
        self.digest = self._digest(f"({statement})")

    def matches(self, output: Output, files: list[Path]) -> bool:
        return self._digest(output.reader.format(files=list(map(str, files)), types=self.types)) == self.digest

    def _digest(self, relation: str) -> tuple[object, ...]:
        # CSV does not distinguish an empty string from NULL, and a float may be inferred as a decimal, which DuckDB casts inexactly.
        special = {"VARCHAR": "nullif({}::VARCHAR, '')", "DOUBLE": "{}::VARCHAR::DOUBLE"}
        values = [special.get(kind, "{}::" + kind).format(f'"{name}"') for name, kind in self.types.items()]
        return query(f"SELECT count(*), sum(hash({', '.join(values)})) FROM {relation}")

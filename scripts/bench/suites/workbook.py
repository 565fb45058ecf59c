"""Reading Excel workbooks."""

from collections.abc import Iterator
from pathlib import Path

from ..datasets import Table, query
from ..harness import OURS, Bench, data_files
from ..peers.convert import duckdb_reader, duckdb_type
from ..programs import PEERS, Command, Failure, Packages, run
from ..results import MIB, Row, versus
from .files import MEMORY_BOUND, SHAPES


def to_parquet(b: Bench, *, writer: str = "XlsxWriter", table: str = "mixed", rows: int = 100_000) -> Iterator[Row]:
    """Both tools infer the column types and write one file with zstd. Only clinkctl syncs it."""
    data = Table(b, b.size(rows), table)
    packages = Packages("fastexcel==0.22.0", "openpyxl==3.1.5", "polars==2.2.0", "xlsxwriter==3.3.8")
    script: Command = [packages.python, "-B", PEERS / "workbook.py"]
    source, target = b.work / "source.xlsx", b.out / "rows.parquet"
    run(*script, "write", writer, data.file(), source, data.columns)

    tools: dict[str, Command] = {
        OURS: [b.binary(), "export", source, target, "--state", b.state, "--progress=none"],
        f"{packages.label('Polars')} with {packages.label('fastexcel')}": [*script, "read", source, target],
    }
    samples = b.compare(tools, lambda _: has_rows_of(data, data_files(b.out)), 7, warm_up=True)

    peak = max(sample.peak for sample in samples[OURS])
    if table == "mixed" and peak > MEMORY_BOUND:
        raise Failure(f"clinkctl peaked at {peak / MIB:.0f} MiB; the bound is {MEMORY_BOUND // MIB} MiB")
    yield versus(f"Excel to Parquet, {data.rows:,} {SHAPES[table]}", samples, note=f"Written by {writer}")


def has_rows_of(data: Table, files: list[Path]) -> bool:
    """Compares the files with the table, row by row."""
    expected = duckdb_reader("csv", [str(data.file())], data.types)
    actual = duckdb_reader("parquet", list(map(str, files)), data.types)
    equal = " AND ".join(is_equal(f'actual."{name}"', f'expected."{name}"', kind) for name, kind in data.types.items())
    counts = query(f"SELECT count(*), count(*) FILTER ({equal}) FROM {actual} AS actual POSITIONAL JOIN {expected} AS expected")
    return counts == (data.rows, data.rows)


def is_equal(actual: str, expected: str, kind: str) -> str:
    """Returns an SQL condition. A workbook keeps 15 digits of a number."""
    if kind in ("string", "date", "timestamp"):
        return f"{actual}::{duckdb_type(kind)} IS NOT DISTINCT FROM {expected}"
    is_close = f"abs({actual}::DOUBLE - {expected}::DOUBLE) <= 1e-14 * abs({expected}::DOUBLE)"
    return f"coalesce({is_close}, {actual} IS NULL AND {expected} IS NULL)"

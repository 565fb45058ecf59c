"""Makes the sources, and reads outputs back with DuckDB."""

import json
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path

import duckdb

from .harness import Bench
from .peers.convert import duckdb_reader, duckdb_type, parse_columns
from .programs import build, run
from .results import MIB


class Table:
    """A table of the generator in scripts/bench/data. It has the same rows in every format."""

    def __init__(self, b: Bench, rows: int, name: str = "mixed") -> None:
        self.name, self.rows, self._directory = name, rows, b.shared
        self._generator = build(b.shared / "generator", "./scripts/bench/data")
        self.columns = run(self._generator, name, "columns")  # as --columns takes them
        self.types = parse_columns(self.columns)
        self._expected = self._digest("csv", [self.file("csv")])

    def file(self, form: str = "csv") -> Path:
        """Returns the table as csv, csv.gz, ndjson, ndjson-shuffled or parquet."""
        path = self._directory / f"{self.name}-{self.rows}.{form}"
        if not path.exists():
            partial = path.with_suffix(".partial")
            if form == "parquet":
                query(f"COPY (FROM {duckdb_reader('csv', [str(self.file())], self.types)}) TO '{partial}' (FORMAT parquet, COMPRESSION zstd)")
            elif form == "csv.gz":
                with partial.open("wb") as output:
                    run("gzip", "-c", self.file(), stdout=output)
            else:
                with partial.open("wb") as output:
                    run(self._generator, self.name, str(self.rows), form, stdout=output)
            partial.rename(path)
        return path

    def matches(self, files: Iterable[Path], form: str = "parquet", where: str = "") -> bool:
        """Compares the number of rows, and each column's number of values and sum of hashes."""
        return self._digest(form, files) == (self._digest("csv", [self.file()], where) if where else self._expected)

    def _digest(self, form: str, files: Iterable[Path], where: str = "true") -> tuple[object, ...]:
        # CSV does not distinguish an empty string from NULL, and a float may be inferred as a decimal, which DuckDB casts inexactly.
        special = {"string": "nullif({}, '')", "float64": "{}::VARCHAR::DOUBLE"}
        values = [special.get(t, "{}::" + duckdb_type(t)).format(f'"{n}"') for n, t in self.types.items()]
        sums = ", ".join(f"count({value}), sum(hash({value}))" for value in values)
        return query(f"SELECT count(*), {sums} FROM {duckdb_reader(form, list(map(str, files)), self.types)} WHERE {where}")


def query(statement: str) -> tuple[object, ...]:
    """Returns the first row of a DuckDB statement."""
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as connection:
        connection.execute("SET enable_progress_bar = false")
        return connection.execute(statement).fetchone() or ()


def parquet_rows(files: Iterable[Path]) -> object:
    return query(f"SELECT count(*) FROM read_parquet({list(map(str, files))})")[0]


def write_lines(path: Path, lines: Iterable[str]) -> Path:
    with path.open("w") as output:
        output.writelines(line + "\n" for line in lines)
    return path


def text_file(b: Bench, mib: int) -> Path:
    """Returns a file of long CSV lines without quotes or a header."""
    fields = ",".join(f"field {i} of a row that is neither short nor long" for i in range(8))
    return write_lines(b.work / "text.csv", (f"{i:012d},{fields}" for i in range(mib * MIB // (len(fields) + 14))))


def journal_times(files: Iterable[Path]) -> dict[str, float]:
    """Returns the Unix time of the last record of each kind. A line is a checksum and a JSON object."""
    records = (json.loads(line.split(" ", 1)[1]) for file in sorted(files) for line in file.read_text().splitlines())
    return {kind: datetime.fromisoformat(record["at"]).timestamp() for record in records for kind in record}

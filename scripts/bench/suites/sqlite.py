"""Loads and exports a SQLite table, beside the sqlite3 shell."""

import csv
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from ..datasets import Table
from ..harness import OURS, Bench, data_files
from ..programs import Command, need, run
from ..results import Row, versus

DECLARED = {"int": "INTEGER", "float": "REAL", "decimal": "NUMERIC"}  # by the start of a type's name; any other is TEXT


def shell_label() -> str:
    need("sqlite3", "sqlite3")
    return f"`sqlite3` {run('sqlite3', '--version').split()[0]}"


def shell_import(data: Table, database: Path) -> Command:
    """Returns the command that creates the table t, with numbers stored as numbers."""
    declared = {name: next((to for start, to in DECLARED.items() if kind.startswith(start)), "TEXT") for name, kind in data.types.items()}
    columns = ", ".join(f"{name} {kind}" for name, kind in declared.items())
    return ["sqlite3", database, f"CREATE TABLE t ({columns})", f".import --csv --skip 1 {data.file()} t"]


def holds(database: Path, data: Table) -> bool:
    """Reads the table t back with Python's own SQLite."""
    dump = database.with_suffix(".csv")
    with closing(sqlite3.connect(database)) as connection, dump.open("w", newline="") as output:
        writer = csv.writer(output)
        writer.writerow(data.types)
        writer.writerows(connection.execute("SELECT * FROM t"))
    return data.matches([dump], "csv")


def load(b: Bench) -> Iterator[Row]:
    for rows in (b.size(1_000_000), 1000):
        yield measure_load(b, Table(b, rows))


def measure_load(b: Bench, data: Table) -> Row:
    database = b.out / "bench.db"
    tools = {OURS: b.export("--from", data.file(), "--to", f"sqlite://{database}", "--table=t"), shell_label(): shell_import(data, database)}

    # The shell parses some floats inexactly, so only its rows are counted.
    def correct(tool: str) -> bool:
        return holds(database, data) if tool == OURS else run("sqlite3", database, "SELECT count(*) FROM t") == str(data.rows)

    return versus(f"CSV to SQLite, {data.rows:,} mixed rows", b.compare(tools, correct, 3, warm_up=True))


def export(b: Bench) -> Iterator[Row]:
    peer, data, database = shell_label(), Table(b, b.size(1_000_000)), b.work / "bench.db"
    run(b.binary(), "export", data.file(), f"sqlite://{database}", "--table=t", "--state", b.work / "state")
    tools: dict[str, Command] = {
        OURS: b.export("--from", f"sqlite://{database}", "--from-table=t", "--to", f"{b.out}/", "--format=csv"),
        peer: ["sqlite3", "-csv", "-header", database, f".output {b.out}/peer.csv", "SELECT * FROM t"],
    }

    # The shell rounds a float to 15 digits, so only its rows are counted.
    def correct(tool: str) -> bool:
        if tool == OURS:
            return data.matches(data_files(b.out), "csv")
        with (b.out / "peer.csv").open(newline="") as output:
            return sum(1 for _ in csv.reader(output)) == data.rows + 1

    yield versus(f"SQLite to CSV, {data.rows:,} mixed rows", b.compare(tools, correct, 3, warm_up=True))

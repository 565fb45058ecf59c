#!/usr/bin/env python3
"""Loads one export of Parquet files into ClickHouse's embedded engine, exactly once. Needs chdb.

    clinkctl load JOB --loader NAME -- to-clickhouse.py DIRECTORY

ClickHouse has no transaction to share, and a failed INSERT keeps some of its rows. The receipt is therefore the
number of rows that have the run's ID: unless all are there, they are deleted and inserted again.
"""

import json
import os
import re
import sys
import tempfile
from typing import Any

from chdb.session import Session

# Without the first setting, NULL would become 0 or '' in a column that began as required.
SETTINGS = "schema_inference_make_columns_nullable = 1, input_format_parquet_enable_json_parsing = 0, lightweight_deletes_sync = 2"
ENGINE = "MergeTree ORDER BY _clinkctl_run SETTINGS fsync_after_insert = 1, fsync_part_directory = 1"

# The types of partition columns, apart from integers and decimals.
TYPES = {"string": "String", "bool": "Bool", "date": "Date32", "uuid": "UUID", "time": "Time64(6)", "time_ns": "Time64(9)"}


def quote(text: str, mark: str = "`") -> str:
    return mark + text.replace("\\", "\\\\").replace(mark, "\\" + mark) + mark


def literal(text: str | None) -> str:
    return "NULL" if text is None else quote(text, "'")


def select(db: Session, query: str) -> list[list[Any]]:
    return json.loads(db.query(query, "JSONCompact").bytes())["data"]


def constant(value: str | None, kind: str) -> str:
    """Returns an expression for a partition's value."""
    if kind.startswith("timestamp"):
        return f"parseDateTime64BestEffort(CAST({literal(value)} AS Nullable(String)), {9 if kind.endswith('_ns') else 6}, 'UTC')"
    name = TYPES.get(kind) or kind.replace("uint", "UInt").replace("int", "Int")
    return f"accurateCast({literal(value)}, {literal(f'Nullable({name})')})"


def insert(db: Session, table: str, rows: str) -> None:
    """Inserts a query's rows, after adding the columns that the table lacks."""
    existing = {column[0]: column[1] for column in select(db, f"DESCRIBE {table}")}
    incoming = {column[0]: column[1] for column in select(db, f"DESCRIBE ({rows})")}

    for name, kind in incoming.items():
        if name not in existing:
            db.query(f"ALTER TABLE {table} ADD COLUMN {quote(name)} {kind}")
        elif existing[name] != kind:  # ClickHouse would truncate the values silently
            sys.exit(f"to-clickhouse.py: a type has changed; run ALTER TABLE {table} MODIFY COLUMN {quote(name)} {kind}")

    db.query(f"INSERT INTO {table} ({', '.join(map(quote, incoming))}) {rows}")


def insert_files(db: Session, table: str, export: dict[str, Any]) -> None:
    types = {column["name"]: column["type"] for column in export["columns"]}
    with tempfile.TemporaryDirectory() as links:
        for i, (path, partition) in enumerate(zip(export["files"], export["partitions"])):
            # file() would expand wildcards in the real path, and take columns from it.
            link = f"{links}/{i}.parquet"
            os.symlink(path, link)

            added = "".join(f", {constant(value, types[name])} AS {quote(name)}" for name, value in partition.items() if name in types)
            insert(db, table, f"SELECT *{added}, {literal(export['run'])} AS _clinkctl_run FROM file({literal(link)}, Parquet)")


def of_runs(runs: list[str]) -> str:
    return f"_clinkctl_run IN ({', '.join(map(literal, runs))})"


def count(db: Session, table: str, runs: list[str]) -> int:
    return int(select(db, f"SELECT count() FROM {table} WHERE {of_runs(runs)}")[0][0])


def delete(db: Session, table: str, runs: list[str]) -> None:
    for start in range(0, len(runs), 1000):  # a statement's size is limited
        some = runs[start : start + 1000]
        if count(db, table, some):
            db.query(f"DELETE FROM {table} WHERE {of_runs(some)}")


def load(db: Session, export: dict[str, Any]) -> None:
    run = export["run"]
    if not all(re.fullmatch(r"/.*\.parquet", path, re.DOTALL) for path in export["files"]):
        sys.exit("to-clickhouse.py: only local Parquet files can be loaded; export to a directory with format: parquet")

    prefix, _, last = export["table"].rpartition(".")
    database = quote(prefix or "default")
    table = f"{database}.{quote(last)}"
    db.query(f"SET {SETTINGS}")
    db.query(f"CREATE DATABASE IF NOT EXISTS {database}")
    db.query(f"CREATE TABLE IF NOT EXISTS {table} (_clinkctl_run String) ENGINE = {ENGINE}")

    if count(db, table, [run]) != export["rows"]:
        delete(db, table, [run])
        insert_files(db, table, export)

    rows = count(db, table, [run])
    if rows != export["rows"]:
        delete(db, table, [run])
        sys.exit(f"to-clickhouse.py: the files of run {run} have {rows} rows, but should have {export['rows']}")

    delete(db, table, export["replaces"])


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    request = json.load(sys.stdin)
    with Session(sys.argv[1]) as session:
        load(session, request)

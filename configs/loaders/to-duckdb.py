#!/usr/bin/env python3
"""Loads one export into a DuckDB database, exactly once. Needs duckdb.

    clinkctl load JOB --loader NAME -- to-duckdb.py DATABASE

The rows, the deletion of replaced rows and the receipt in clinkctl_loads share one transaction.
"""

import glob
import json
import re
import sys
from typing import Any

import duckdb
from duckdb import DuckDBPyConnection as Database

# Types that DuckDB spells differently. It reads int8 as eight bytes, and uint8 to uint64 as clinkctl does.
TYPES = {"int8": "TINYINT", "float32": "FLOAT", "float64": "DOUBLE", "binary": "VARCHAR"}


def quote(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def sql_type(kind: str) -> str:
    """Returns the type in which to read a value from text. A nested value is read as JSON."""
    return "JSON" if "<" in kind else str(duckdb.sqltype(TYPES.get(kind, kind)))


def describe(db: Database, query: str) -> dict[str, str]:
    return {row[0]: row[1] for row in db.execute(f"DESCRIBE {query}").fetchall()}


def reader(path: str, types: dict[str, str]) -> tuple[str, list[Any]]:
    """Returns a table function that reads a file, and its parameters. Unparsed exports have no types."""
    extension = re.sub(r"\.(gz|zst)$", "", path).rpartition(".")[2]
    pattern = glob.escape(path)
    typed = {name: sql_type(kind) for name, kind in types.items()}
    csv = """header = true, skip = 0, quote = '"', escape = '"', comment = '', allow_quoted_nulls = false"""

    if extension == "parquet":
        return "read_parquet(?, hive_partitioning = false)", [pattern]
    if extension in ("csv", "tsv") and typed:
        return f"read_csv(?, hive_partitioning = false, {csv}, types = ?)", [pattern, typed]
    if extension in ("csv", "tsv"):
        return f"read_csv(?, hive_partitioning = false, {csv}, all_varchar = true)", [pattern]
    if extension in ("ndjson", "jsonl", "json") and typed:
        return "read_json(?, hive_partitioning = false, columns = ?)", [pattern, typed]
    if extension in ("ndjson", "jsonl", "json"):
        return "read_json(?, hive_partitioning = false, records = true, sample_size = -1, dateformat = 'iso')", [pattern]
    sys.exit(f"to-duckdb.py: cannot read {path}; export Parquet, CSV or NDJSON")


def stage(db: Database, export: dict[str, Any], path: str, partition: dict[str, Any]) -> None:
    """Reads a file into the temporary table incoming, with its partition's values and its run."""
    types = {column["name"]: column["type"] for column in export["columns"]}
    constants = {name: value for name, value in partition.items() if name in types}
    function, parameters = reader(path, {name: kind for name, kind in types.items() if name not in constants})

    added = "".join(f", CAST(? AS {sql_type(types[name])}) AS {quote(name)}" for name in constants)
    db.execute(
        f"CREATE OR REPLACE TEMP TABLE incoming AS SELECT *{added}, ? AS _clinkctl_run FROM {function}",
        [*constants.values(), export["run"], *parameters],
    )

    for name, kind in describe(db, "temp.incoming").items():
        if types.get(name) == "binary" and kind == "VARCHAR":
            db.execute(f"ALTER TABLE temp.incoming ALTER {quote(name)} TYPE BLOB USING from_base64({quote(name)})")


def convert(db: Database, table: str, name: str, old: str, new: str) -> None:
    """Changes a column's type, unless that would change a value. DuckDB would round it silently."""
    column = quote(name)
    if db.execute(f"FROM {table} WHERE TRY_CAST(TRY_CAST({column} AS {new}) AS {old}) IS DISTINCT FROM {column} LIMIT 1").fetchall():
        sys.exit(f"to-duckdb.py: column {name} has {old} values that do not fit {new}; give it a type that holds both")
    db.execute(f"ALTER TABLE {table} ALTER {column} TYPE {new}")


def fit(db: Database, table: str) -> None:
    """Creates the table, adds columns or widens them, so that it can hold the incoming rows."""
    db.execute(f"CREATE TABLE IF NOT EXISTS {table} AS FROM temp.incoming LIMIT 0")
    existing = describe(db, table)
    incoming = {name.lower(): kind for name, kind in describe(db, "temp.incoming").items()}

    for name, common in describe(db, f"FROM {table} UNION ALL BY NAME FROM temp.incoming").items():
        if name not in existing:
            db.execute(f"ALTER TABLE {table} ADD COLUMN {quote(name)} {common}")
        elif existing[name] != common:
            convert(db, table, name, existing[name], common)
        if incoming.get(name.lower(), common) != common:
            convert(db, "temp.incoming", name, incoming[name.lower()], common)


def load(db: Database, export: dict[str, Any]) -> None:
    run, name, replaces = export["run"], export["table"], export["replaces"]
    db.execute("CREATE TABLE IF NOT EXISTS clinkctl_loads (run TEXT, table_name TEXT, PRIMARY KEY (run, table_name))")
    if db.execute("FROM clinkctl_loads WHERE run = ? AND table_name = ?", [run, name]).fetchall():
        return

    # The catalog is named after the database's file, and a schema may have the same name.
    catalog = quote(db.execute("SELECT current_database()").fetchall()[0][0])
    prefix, _, last = name.rpartition(".")
    schema = f"{catalog}.{quote(prefix or 'main')}"
    table = f"{schema}.{quote(last)}"
    db.execute(f"CREATE SCHEMA IF NOT EXISTS {schema}")

    rows = 0
    for path, partition in zip(export["files"], export["partitions"]):
        stage(db, export, path, partition)
        fit(db, table)
        rows += db.execute(f"INSERT INTO {table} BY NAME FROM temp.incoming").fetchall()[0][0]
    if rows != export["rows"]:
        sys.exit(f"to-duckdb.py: the files of run {run} have {rows} rows, but should have {export['rows']}")

    exists = "FROM duckdb_tables() WHERE NOT temporary AND lower(schema_name) = lower(?) AND lower(table_name) = lower(?)"
    if replaces and db.execute(exists, [prefix or "main", last]).fetchall():
        db.execute(f"DELETE FROM {table} WHERE _clinkctl_run IN (SELECT unnest(?))", [replaces])

    # Replaced runs get a receipt too, so that a delayed attempt cannot bring their rows back.
    db.execute("INSERT OR IGNORE INTO clinkctl_loads SELECT unnest(?), ?", [[run, *replaces], name])


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    request = json.load(sys.stdin)
    with duckdb.connect(sys.argv[1]) as database:
        database.begin()
        load(database, request)
        database.commit()

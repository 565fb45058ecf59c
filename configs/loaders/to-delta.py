#!/usr/bin/env python3
"""Loads one export of Parquet files into a Delta Lake table, exactly once. Needs deltalake and pyarrow.

    clinkctl load JOB --loader NAME -- to-delta.py DIRECTORY

Each table is a subdirectory. The rows, the deletion of replaced rows and the receipt, a txn action, share one commit.
"""

import json
import re
import sys
from collections.abc import Iterator
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
from deltalake import CommitProperties, DeltaTable, Transaction, write_deltalake

# Types that Delta Lake lacks, or that Arrow spells differently.
TYPES = {
    "uint8": pa.int16(),
    "uint16": pa.int32(),
    "uint32": pa.int64(),
    "uint64": pa.decimal128(20, 0),
    "date": pa.date32(),
    "timestamp": pa.timestamp("us"),
    "timestamptz": pa.timestamp("us", "UTC"),
    "timestamp_ns": pa.timestamp("us"),  # the cast fails if it would lose digits
    "timestamptz_ns": pa.timestamp("us", "UTC"),
    **dict.fromkeys(["time", "time_ns", "uuid", "json"], pa.string()),
}


def field(column: dict[str, str], stored: pa.Schema) -> pa.Field:
    name, kind = column["name"], column["type"]
    if kind in TYPES:
        return pa.field(name, TYPES[kind])
    if re.search(r"[<,:]timestamp(tz)?_ns\b", kind):
        sys.exit(f"to-delta.py: Delta Lake would truncate the nanoseconds in column {name}; export it as json")
    if name in stored.names:
        return pa.field(name, stored.field(name).type)
    if kind.startswith("decimal"):
        return pa.field(name, pa.decimal128(*map(int, re.findall(r"\d+", kind))))
    return pa.field(name, pa.type_for_alias(kind))


def convert(values: pa.Array, kind: pa.DataType) -> pa.Array:
    if values.type == pa.uuid():
        return pa.array([value and str(value) for value in values.to_pylist()], kind)
    return values.cast(kind)


def batches(export: dict[str, Any], schema: pa.Schema) -> Iterator[pa.RecordBatch]:
    for path, partition in zip(export["files"], export["partitions"]):
        constants = {**partition, "_clinkctl_run": export["run"]}
        for batch in pq.ParquetFile(path).iter_batches():
            columns = {name: pa.repeat(pa.scalar(value, pa.string()), len(batch)) for name, value in constants.items()}
            columns.update(zip(batch.schema.names, batch.columns))
            yield pa.record_batch([convert(columns[f.name], f.type) for f in schema], schema=schema)


def read(export: dict[str, Any]) -> pa.RecordBatchReader:
    """Returns the export's rows. The run comes first, because only the first columns get statistics."""
    stored = pq.read_schema(export["files"][0])
    columns = export["columns"] or [{"name": name, "type": ""} for name in stored.names]
    schema = pa.schema([("_clinkctl_run", pa.string()), *(field(column, stored) for column in columns)])
    return pa.RecordBatchReader.from_batches(schema, batches(export, schema))


def load(directory: str, export: dict[str, Any]) -> None:
    run, files, replaces = export["run"], export["files"], export["replaces"]
    if not all(path.endswith(".parquet") for path in files):
        sys.exit("to-delta.py: only Parquet can be loaded; export with format: parquet")

    # The library does not check a txn action itself, and would append the rows again.
    location = directory + "/" + re.sub(r"^\.|[^\w.-]", lambda m: f"~{ord(m[0]):x}~", export["table"])
    table = DeltaTable(location) if DeltaTable.is_deltatable(location) else None
    if table and table.transaction_version(f"clinkctl:{run}") is not None:
        return

    rows = sum(pq.read_metadata(path).num_rows for path in files)
    if rows != export["rows"]:
        sys.exit(f"to-delta.py: the files of run {run} have {rows} rows, but should have {export['rows']}")

    # Replaced runs get a receipt too, so that a delayed attempt cannot bring their rows back.
    runs = [run, *replaces]
    receipts = CommitProperties(app_transactions=[Transaction(f"clinkctl:{each}", 1) for each in runs])
    of_runs = "_clinkctl_run IN (" + ", ".join("'" + each.replace("'", "''") + "'" for each in runs) + ")"

    if files and table and replaces:
        write_deltalake(table, read(export), mode="overwrite", predicate=of_runs, schema_mode="merge", commit_properties=receipts)
    elif files and table:
        write_deltalake(table, read(export), mode="append", schema_mode="merge", commit_properties=receipts)
    elif files:
        write_deltalake(location, read(export), mode="error", commit_properties=receipts)
    elif table:
        table.delete(of_runs, commit_properties=receipts)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    load(sys.argv[1], json.load(sys.stdin))

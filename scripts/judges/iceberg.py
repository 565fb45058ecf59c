"""Reads and modifies Iceberg tables with pyiceberg, for the end-to-end tests.

Each input line is a JSON request with a catalog's properties, a table name and Python statements.
The reply is what they print. One process serves all tests, because pyiceberg is slow to import.
"""

import contextlib
import functools
import io
import json
import sys
import traceback
from importlib import resources
from pathlib import Path
from typing import Any

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
from pyiceberg import transforms, types
from pyiceberg.catalog import load_catalog
from pyiceberg.conversions import from_bytes, to_bytes
from pyiceberg.partitioning import _to_partition_representation


def check_files(table: Any) -> int:
    """Compares each file's partition and statistics with its rows. Returns the number of files."""
    tasks = list(table.scan().plan_files())
    for file in (task.file for task in tasks):
        stored = table.io.new_input(file.file_path)
        rows = pq.ParquetFile(stored.open()).read()
        assert (len(rows), len(stored)) == (file.record_count, file.file_size_in_bytes)
        for column in rows.schema:
            field_id = int(column.metadata[b"PARQUET:field_id"])
            kind = table.schema().find_type(field_id)
            if not kind.is_primitive:
                continue
            values = [_to_partition_representation(kind, v) for v in rows[column.name].to_pylist()]
            check_metrics(file, field_id, kind, values)
            for i, field in enumerate(table.specs()[file.spec_id].fields):
                if field.source_id == field_id:
                    want = set(map(field.transform.transform(kind), values))
                    assert want == {getattr(file.partition[i], "bytes", file.partition[i])}, (field, want, file.partition)
    return len(tasks)


def check_metrics(file: Any, field_id: int, kind: Any, values: list[Any]) -> None:
    assert (file.value_counts[field_id], file.null_value_counts[field_id]) == (len(values), values.count(None))
    values = [v for v in values if v is not None]
    if isinstance(kind, types.UUIDType):
        assert field_id not in file.lower_bounds and field_id not in file.upper_bounds
        return
    if not values or "nan" in map(repr, values):
        assert field_id not in file.lower_bounds and field_id not in file.upper_bounds
        assert not values or file.nan_value_counts.get(field_id) != 0
        return
    for bound, want in (file.lower_bounds[field_id], min(values)), (file.upper_bounds[field_id], max(values)):
        assert from_bytes(kind, bound) == from_bytes(kind, to_bytes(kind, want)), (kind, bound, want)


@functools.cache
def duckdb_connection() -> duckdb.DuckDBPyConnection:
    db = duckdb.connect(config={"autoinstall_known_extensions": False})
    for name in "avro", "httpfs", "iceberg":
        package = Path(str(resources.files(f"duckdb_extension_{name}")))
        db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    return db


def duckdb_rows(table: Any) -> pa.Table:
    """Reads a table with DuckDB."""
    db, io_properties = duckdb_connection(), table.io.properties
    if endpoint := io_properties.get("s3.endpoint"):
        db.execute(
            "CREATE OR REPLACE SECRET (TYPE s3, ENDPOINT ?, KEY_ID ?, SECRET ?, REGION 'us-east-1', URL_STYLE 'path', USE_SSL false)",
            [endpoint.removeprefix("http://"), io_properties["s3.access-key-id"], io_properties["s3.secret-access-key"]],
        )
    return db.execute("FROM iceberg_scan(?)", [table.metadata_location]).to_arrow_table()


def serve(request: dict[str, Any]) -> None:
    with load_catalog("default", **request["catalog"]) as catalog:
        name = request["table"]
        scope = {"pa": pa, "pq": pq, "types": types, "transforms": transforms, "check_files": check_files, "duckdb_rows": duckdb_rows}
        table = catalog.load_table(name) if catalog.table_exists(name) else None
        exec(request["code"], scope | {"catalog": catalog, "name": name, "t": table})  # noqa: S102 - written by the tests


def main() -> None:
    for line in sys.stdin:
        out, error = io.StringIO(), ""
        try:
            with contextlib.redirect_stdout(out):
                serve(json.loads(line))
        except Exception:  # noqa: BLE001 - reported to the test
            error = traceback.format_exc()
        print(json.dumps({"out": out.getvalue().strip(), "error": error}), flush=True)


if __name__ == "__main__":
    main()

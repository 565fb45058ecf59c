"""Prints the rows of a bucket and of a DuckDB database as JSON, once for each line of input.

    read.py BUCKET_DIRECTORY DATABASE

It first gives DuckDB, in $HOME, what the loader needs to read from the S3 server.
"""

import functools
import json
import os
import sys
from importlib import resources
from pathlib import Path

import duckdb

Row = dict[str, str]


def prepare_s3() -> None:
    package = Path(str(resources.files("duckdb_extension_httpfs")))
    duckdb.install_extension(str(next(package.rglob("*.duckdb_extension"))))
    duckdb.execute(
        "CREATE PERSISTENT SECRET (TYPE s3, ENDPOINT ?, KEY_ID ?, SECRET ?, REGION 'us-east-1', URL_STYLE 'path', USE_SSL false)",
        [os.environ["AWS_ENDPOINT_URL"].removeprefix("http://"), os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]],
    )


def rows(relation: duckdb.DuckDBPyRelation) -> list[Row]:
    text = relation.select("COLUMNS(*)::VARCHAR")
    names = text.columns
    return [{name: value for name, value in zip(names, row) if value is not None and name != "_clinkctl_run"} for row in text.fetchall()]


@functools.cache
def read_file(path: Path, _modified: int) -> list[Row]:
    return rows(duckdb.read_parquet(str(path), hive_partitioning=False))


def read(bucket: Path, database: Path) -> dict[str, list[Row]]:
    visible: dict[str, list[Row]] = {}

    # Like Spark and Trino, this skips names that start with a dot or an underscore.
    for directory, children, names in os.walk(bucket):
        children[:] = [name for name in children if name[0] not in "._"]
        for path in (Path(directory, name) for name in names if name[0] not in "._"):
            visible.setdefault(f"lake/{path.relative_to(bucket).parts[0]}", []).extend(read_file(path, path.stat().st_mtime_ns))

    if database.exists():
        with duckdb.connect(database, read_only=True) as db:
            for schema, table in db.sql("SELECT schema_name, table_name FROM duckdb_tables() WHERE table_name <> 'clinkctl_loads'").fetchall():
                visible.setdefault(f"warehouse/{table}", []).extend(rows(db.sql(f'FROM "{schema}"."{table}"')))
    return visible


if __name__ == "__main__":
    prepare_s3()
    for _ in sys.stdin:
        print(json.dumps(read(Path(sys.argv[1]), Path(sys.argv[2]))), flush=True)

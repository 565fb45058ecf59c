"""Runs pyiceberg on the table bench.orders of a SQLite catalog: iceberg.py LAKE ACTION ARGUMENT..."""

import sys

from convert import arrow_types, parse_columns
from pyarrow import Table, csv, parquet
from pyiceberg.catalog import Catalog, load_catalog

TABLE = "bench.orders"


def read(source: str, columns: str) -> Table:
    options = csv.ConvertOptions(column_types=arrow_types(parse_columns(columns)), strings_can_be_null=True)
    return csv.read_csv(source, parse_options=csv.ParseOptions(newlines_in_values=True), convert_options=options)


def load(catalog: Catalog, source: str, columns: str) -> None:
    rows = read(source, columns)
    catalog.create_namespace("bench")
    catalog.create_table(TABLE, rows.schema).append(rows)


def upsert(catalog: Catalog, source: str, columns: str) -> None:
    catalog.load_table(TABLE).upsert(read(source, columns), join_cols=["id"])


def scan(catalog: Catalog, target: str) -> None:
    """Copies the table to a Parquet file, and describes its metadata."""
    table = catalog.load_table(TABLE)
    parquet.write_table(table.scan().to_arrow(), target, compression="none")
    print(f"{len(table.current_snapshot().manifests(table.io))} manifests and {len(table.properties)} properties")


def expire(catalog: Catalog) -> None:
    """Expires all snapshots but the last."""
    table = catalog.load_table(TABLE)
    table.maintenance.expire_snapshots().by_ids([s.snapshot_id for s in table.snapshots() if s != table.current_snapshot()]).commit()


if __name__ == "__main__":
    lake, action, *arguments = sys.argv[1:]
    globals()[action](load_catalog("default", uri=f"sqlite:///{lake}/catalog.db", warehouse=f"file://{lake}"), *arguments)

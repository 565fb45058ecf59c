#!/usr/bin/env python3
"""Prints a query's result as Parquet. The database's URL is in the variable DATABASE_URL.

Needs pyarrow, adbc-driver-manager and a driver.
"""

import argparse
import importlib
import importlib.util
import os
import sys
from pathlib import Path
from typing import Any

import adbc_driver_manager.dbapi
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as pq


def connect(driver: str, url: str) -> Any:
    """Prefers the Python package of a driver to one that the driver manager finds."""
    package = f"adbc_driver_{driver}"
    if driver.isidentifier() and importlib.util.find_spec(package):
        return importlib.import_module(f"{package}.dbapi").connect(uri=url)
    return adbc_driver_manager.dbapi.connect(driver=driver, db_kwargs={"uri": url})


def check_cursor(schema: pa.Schema, name: str) -> None:
    """Refuses text, whose order may differ from the database's: as text, 9 is greater than 10."""
    if name not in schema.names:
        sys.exit(f"from-adbc.py: the result has no column {name}; it has {', '.join(schema.names)}")

    kind = schema.field(name).type
    if not (pa.types.is_integer(kind) or pa.types.is_decimal(kind) or pa.types.is_temporal(kind)):
        sys.exit(f"from-adbc.py: {name} arrives as {kind}; cast it to an integer or a timestamp in the query")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("driver", help="a name, such as postgresql, or the path of a driver's library")
    parser.add_argument("query")
    parser.add_argument("--cursor", help="the column whose greatest value is the bookmark, and the query's parameter")
    args = parser.parse_args()

    bookmark = os.environ.get("CLINKCTL_VAR_BOOKMARK")
    if args.cursor and not bookmark:
        sys.exit("from-adbc.py: --cursor needs a job with incremental: bookmark, and a first value in start_from")

    maxima = []
    with connect(args.driver, os.environ["DATABASE_URL"]) as connection, connection.cursor() as statement:
        statement.execute(args.query, [bookmark] if args.cursor else None)
        batches = statement.fetch_record_batch()
        if args.cursor:
            check_cursor(batches.schema, args.cursor)

        # Unlike an Arrow stream, a Parquet file that is cut short cannot be mistaken for a whole one.
        with pq.ParquetWriter(sys.stdout.buffer, batches.schema) as writer:
            for batch in batches:
                writer.write_batch(batch)
                if args.cursor:
                    maxima.append(pc.max(batch[args.cursor]))

    if maxima:
        greatest = pc.max(pa.array(maxima)).cast(pa.string()).as_py()
        Path(os.environ["CLINKCTL_VAR_BOOKMARK_FILE"]).write_text(greatest or "")


if __name__ == "__main__":
    main()

"""Filtered exports of CSV to Parquet, against the same query in the DuckDB CLI."""

from collections.abc import Iterator

from ..datasets import Table, query
from ..harness import OURS, Bench, data_files
from ..jobs import duckdb_cli
from ..peers.convert import duckdb_type
from ..programs import Command
from ..results import Row, versus

QUERIES = {
    "a date filter": "SELECT * FROM orders WHERE ship_date >= DATE '1995-06-01'",
    "a date filter and two columns": "SELECT id, price FROM orders WHERE ship_date >= DATE '1995-06-01'",
    "a selective filter": "SELECT * FROM orders WHERE qty BETWEEN 10 AND 30 AND country IN ('DE', 'FR') AND mode LIKE '%AIR'",
    "computed columns": "SELECT id, qty * price * (1 - discount) AS net, lower(mode) || '/' || country AS route, "
    "CASE WHEN year(ship_date) < 1996 THEN 'old' ELSE substr(instruct, 1, 4) END AS age FROM orders WHERE qty * price > 100000 OR upper(flag) = 'A'",
}


def compare(b: Bench, data: Table, name: str) -> Row:
    """Both tools get the column types and write zstd."""
    peer, cli = duckdb_cli()
    types = {column: duckdb_type(kind) for column, kind in data.types.items()}
    job, select = b.work / "job.sql", QUERIES[name]
    job.write_text(f"""CREATE TABLE orders ({", ".join(map(" ".join, types.items()))}) WITH (connector='csv', path='{data.file()}');
        CREATE TABLE lake WITH (connector='parquet', path='{b.out}/') AS {select};""")
    view = f"CREATE VIEW orders AS FROM read_csv('{data.file()}', header=true, auto_detect=false, columns={types})"
    copy = f"{view}; COPY ({select}) TO '{b.out}/peer.parquet' (COMPRESSION zstd)"
    digest = "SELECT count(*), sum(hash(t)) FROM ({}) t"
    expected = query(f"{view}; {digest.format(select)}")
    tools: dict[str, Command] = {OURS: b.export(job), peer: [*cli, copy]}
    samples = b.compare(tools, lambda _: query(digest.format(f"FROM read_parquet({list(map(str, data_files(b.out)))})")) == expected, 3)
    return versus(f"SQL with {name}, CSV to Parquet, {data.rows:,} mixed rows", samples)


def queries(b: Bench) -> Iterator[Row]:
    data = Table(b, b.size(2_000_000))
    for name in QUERIES:
        yield compare(b, data, name)

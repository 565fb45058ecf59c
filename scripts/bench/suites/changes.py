"""Change capture from PostgreSQL.

The server sends each change with a system call of its own, which takes longer than decoding it.
That limits every client of the replication protocol, pg_recvlogical as much as clinkctl.
"""

from collections.abc import Iterator
from pathlib import Path

from ..databases import Postgres
from ..datasets import Table, parquet_rows
from ..harness import OURS, Bench, data_files
from ..programs import Command, Packages
from ..results import Row, versus
from .sources import COLUMNS as MIXED_COLUMNS

COLUMNS = "id, customer, amount, status, note, at"
ROW = "i, i % 9973, i / 7.0, 'new', md5(i::text), now()"


class Source:
    """A server with one published table. Mirrors are on another server, so that no tool reads their WAL."""

    def __init__(self, b: Bench) -> None:
        self.b, self.pg, self.next_id = b, Postgres(b, POSTGRES_WAL_LEVEL="logical"), 1
        self.lake = b.work / "lake"
        self.pg.sql(
            "CREATE TABLE t (id bigint PRIMARY KEY, customer int, amount numeric(12, 2), status varchar(12), note varchar(40), at timestamptz)",
            "INSERT INTO t VALUES (0, 0, 0, '', '', now())",
            "CREATE PUBLICATION p FOR TABLE t",
        )

    def job(self, name: str, *flags: str) -> Command:
        """Runs a job for the first time, and returns its command."""
        b = self.b
        command = [b.binary(), "run", "--name", name, "--state", b.work / "state", "--from", self.pg.url, "--from-tables=t", *flags]
        b.measure(command)
        return command

    def to_lake(self) -> Command:
        return self.job("lake", "--incremental=changes", "--create-slot", f"--to={self.lake}/{{table}}/")

    def to_mirror(self, mirror: Postgres) -> Command:
        return self.job("mirror", "--incremental=changes", "--create-slot", "--to", mirror.url, "--mode=upsert")

    def lake_rows(self) -> object:
        files = data_files(self.lake)
        return parquet_rows(files) if files else 0

    def change(self, transactions: int) -> None:
        """Each transaction has 600 inserts, 300 updates and 100 deletes. No vacuum or checkpoint is left to compete with a tool."""
        first, self.next_id = self.next_id, self.next_id + 600 * transactions
        loop = f"""DO $$ BEGIN FOR n IN {first}..{self.next_id - 1} BY 600 LOOP
            INSERT INTO t SELECT {ROW} FROM generate_series(n, n + 599) i;
            UPDATE t SET status = 'paid', amount = amount + 1 WHERE id BETWEEN n AND n + 299;
            DELETE FROM t WHERE id BETWEEN n + 200 AND n + 299;
            COMMIT; END LOOP; END $$"""
        self.pg.sql(loop, "VACUUM ANALYZE t", "CHECKPOINT")


def to_parquet(b: Bench) -> Iterator[Row]:
    source, transactions = Source(b), b.size(1000)
    pg, ours = source.pg, source.to_lake()
    cursor = source.job("cursor", "--incremental=cursor", "--cursor=at", "--lag=1ms", f"--to={b.work}/cursor/{{table}}/")
    samples = b.compare({OURS: ours, "clinkctl with a timestamp cursor": cursor}, lambda _: source.lake_rows() == 1, 9)
    idle = Row("Change capture without changes", samples.pop(OURS), samples)

    pg.sql("SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
    exported, received = 1, b.out / "messages"
    options = ["-S", "s", "--start", "--no-loop", "-o", "proto_version=1", "-o", "publication_names=p"]
    peer: list[str | Path] = [pg.bin / "pg_recvlogical", "-d", pg.url, *options, "-f", received, "--endpos", "set for each round"]

    def change() -> None:
        nonlocal exported
        source.change(transactions)
        exported += 1000 * transactions
        peer[-1] = pg.sql("SELECT pg_logical_emit_message(true, 'end', '')")

    def correct(tool: str) -> bool:
        if tool == OURS:
            return source.lake_rows() == exported
        messages, table = received.read_bytes(), int(pg.sql("SELECT 't'::regclass::oid")).to_bytes(4)
        return [messages.count(b"\n" + kind + table) for kind in (b"I", b"U", b"D")] == [n * transactions for n in (600, 300, 100)]

    samples = b.compare({OURS: ours, f"`pg_recvlogical` {pg.version}": peer}, correct, 3, before_round=change)
    task = f"Change capture to Parquet, {1000 * transactions:,} changes"
    yield versus(task, samples, note="The peer stores the messages unparsed")
    yield idle


def to_mirror(b: Bench) -> Iterator[Row]:
    packages = Packages("ingestr==1.1.22")  # later versions download their binary
    source, mirror, transactions = Source(b), Postgres(b), b.size(200)
    mirror.sql("CREATE SCHEMA ingestr")
    uri = source.pg.url.replace("postgresql:", "postgres+cdc:") + "&publication=p&dest_schema=ingestr"
    peer: Command = [packages.bin / "ingestr", "ingest", "--yes", "--progress", "log", "--source-uri", uri, "--dest-uri", mirror.url]
    b.measure(peer)

    def correct(tool: str) -> bool:
        rows = "t" if tool == OURS else "ingestr.t WHERE NOT _cdc_deleted"
        return mirror.digest(f"(SELECT {COLUMNS} FROM {rows})") == source.pg.digest("t")

    tools = {OURS: source.to_mirror(mirror), packages.label("ingestr"): peer}
    samples = b.compare(tools, correct, 3, before_round=lambda: source.change(transactions), before_run=lambda: mirror.sql("VACUUM ANALYZE", "CHECKPOINT"))
    yield versus(f"Change capture to a PostgreSQL mirror, {1000 * transactions:,} changes", samples, headline="PostgreSQL changes to a mirror")


def verify(b: Bench) -> Iterator[Row]:
    """Each round copies the table to an empty mirror, and then compares the two. A difference fails the command."""
    pg, mirror, data = Postgres(b, POSTGRES_WAL_LEVEL="logical"), Postgres(b), Table(b, b.size(1_000_000))
    pg.sql(f"CREATE TABLE t {MIXED_COLUMNS}", f"\\copy t FROM '{data.file()}' csv header", "VACUUM ANALYZE t")
    copies, checks = [], []
    for n in range(b.options.repetitions or 3):
        job = [f"--name=m{n}", f"--state={b.work}/state", f"--from={pg.url}", "--from-table=t", "--incremental=changes", "--create-slot"]
        job += [f"--to={mirror.url}", f"--table=t{n}", "--mode=upsert"]
        copies.append(b.measure([b.binary(), "run", *job]))
        mirror.sql("VACUUM ANALYZE", "CHECKPOINT")
        checks.append(b.measure([b.binary(), "verify", "--source", *job]))
    yield Row(f"`verify --source` of a PostgreSQL mirror, {data.rows:,} mixed rows", checks, {"the mirror's first copy": copies})


def large_transaction(b: Bench) -> Iterator[Row]:
    source, mirror, rows = Source(b), Postgres(b), b.size(10_000_000)
    tools = {"Parquet": source.to_lake(), "a PostgreSQL mirror": source.to_mirror(mirror)}

    def correct(tool: str) -> bool:
        return source.lake_rows() == rows + 1 if tool == "Parquet" else mirror.digest(f"(SELECT {COLUMNS} FROM t)") == source.pg.digest("t")

    source.pg.sql(f"INSERT INTO t SELECT {ROW} FROM generate_series(1, {rows}) i")
    for target, samples in b.compare(tools, correct, 1).items():
        yield Row(f"Change capture to {target}, one transaction of {rows:,} rows", samples)

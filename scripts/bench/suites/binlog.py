"""Change capture from MySQL 8.4."""

from collections.abc import Iterator
from pathlib import Path

from ..databases import MySQL, Postgres
from ..datasets import parquet_rows
from ..harness import OURS, Bench, data_files
from ..programs import Command, Packages, run
from ..results import Row, versus

ROW = "i, i % 9973, i / 7.0, 'new', md5(i), now(6)"
TOTALS = "SELECT concat(count(*), ' ', sum(id), ' ', round(sum(amount))) FROM "


class Source:
    """A server with one captured table."""

    def __init__(self, b: Bench) -> None:
        self.b, self.next_id, self.lake = b, 1, b.work / "lake"
        self.db = MySQL(b, "mysql", True, MYSQL_VERSION="8.4", MYSQL_BINLOG="full")
        run(*self.db.client, "-P", self.db.replica_port, "-e", "STOP REPLICA")  # it would compete for the cores
        self.db.sql(
            """CREATE TABLE t (id bigint PRIMARY KEY, customer int, amount decimal(12, 2), status varchar(12), note varchar(40), at datetime(6));
            INSERT INTO t VALUES (0, 0, 0, '', '', now());
            CREATE TABLE numbers WITH RECURSIVE s (n) AS (SELECT 0 UNION SELECT n + 1 FROM s WHERE n < 999) SELECT n FROM s"""
        )

    def job(self, name: str, *flags: str) -> Command:
        """Runs a job for the first time, and returns its command."""
        b = self.b
        command = [b.binary(), "run", "--name", name, "--state", b.work / "state", "--from", self.db.url, "--from-tables=t", "--incremental=changes", *flags]
        b.measure(command)
        return command

    def to_lake(self) -> Command:
        return self.job("lake", f"--to={self.lake}/{{table}}/")

    def to_mirror(self, mirror: Postgres) -> Command:
        return self.job("mirror", "--to", mirror.url, "--mode=upsert")

    def change(self, transactions: int) -> None:
        """Each transaction has 600 inserts, 300 updates and 100 deletes."""
        first, self.next_id = self.next_id, self.next_id + 600 * transactions
        statements = [
            f"""BEGIN; INSERT INTO t SELECT {ROW} FROM (SELECT n + {n} AS i FROM numbers WHERE n < 600) s;
            UPDATE t SET status = 'paid', amount = amount + 1 WHERE id BETWEEN {n} AND {n + 299};
            DELETE FROM t WHERE id BETWEEN {n + 200} AND {n + 299}; COMMIT;"""
            for n in range(first, self.next_id, 600)
        ]
        for start in range(0, transactions, 100):
            self.db.sql("".join(statements[start : start + 100]))


def to_parquet(b: Bench) -> Iterator[Row]:
    source, transactions = Source(b), b.size(1000)
    db, ours, exported, printed = source.db, source.to_lake(), 1, b.out / "rows"
    program = Path(db.client[0]).with_name("mysqlbinlog")
    peer: list[str | Path] = [program, *db.login, "-R", "-v", "--base64-output=DECODE-ROWS", f"--result-file={printed}", "set for each round"]

    def change() -> None:
        nonlocal exported
        peer[-1] = db.sql("FLUSH BINARY LOGS; SHOW BINARY LOG STATUS").split()[0]
        source.change(transactions)
        exported += 1300 * transactions  # an update has two rows

    def correct(tool: str) -> bool:
        if tool == OURS:
            return parquet_rows(data_files(source.lake)) == exported
        return int(run("grep", "-cE", "^### (INSERT|UPDATE|DELETE)", printed)) == 1000 * transactions

    samples = b.compare({OURS: ours, f"`mysqlbinlog` {db.version}": peer}, correct, 3, before_round=change)
    yield versus(f"MySQL change capture to Parquet, {1000 * transactions:,} changes", samples, note="The peer prints the rows as text")


def to_mirror(b: Bench) -> Iterator[Row]:
    packages = Packages("ingestr==1.1.22")  # later versions download their binary
    source, mirror, transactions = Source(b), Postgres(b), b.size(1000)
    source.db.sql("SET GLOBAL enforce_gtid_consistency = ON;" + "".join(f"SET GLOBAL gtid_mode = {mode};" for mode in ("OFF_PERMISSIVE", "ON_PERMISSIVE", "ON")))
    source.change(1)
    peer: Command = [packages.bin / "ingestr", "ingest", "--yes", "--progress", "log", "--source-uri", source.db.url.replace("mysql:", "mysql+cdc:")]
    peer = [*peer, "--source-table", "t", "--dest-uri", mirror.url, "--dest-table", "public.peer"]
    b.measure(peer)

    def correct(tool: str) -> bool:
        return mirror.sql(TOTALS + ("t" if tool == OURS else "peer WHERE NOT _cdc_deleted")) == source.db.sql(TOTALS + "t")

    tools = {OURS: source.to_mirror(mirror), packages.label("ingestr"): peer}
    samples = b.compare(tools, correct, 3, before_round=lambda: source.change(transactions), before_run=lambda: mirror.sql("VACUUM ANALYZE", "CHECKPOINT"))
    yield versus(f"MySQL change capture to a PostgreSQL mirror, {1000 * transactions:,} changes", samples, headline="MySQL changes to a mirror")


def large_transaction(b: Bench) -> Iterator[Row]:
    """The transaction is compressed, which makes it a single event."""
    source, mirror, rows = Source(b), Postgres(b), b.size(5_000_000)
    tools = {"Parquet": source.to_lake(), "a PostgreSQL mirror": source.to_mirror(mirror)}

    def correct(tool: str) -> bool:
        return parquet_rows(data_files(source.lake)) == rows + 1 if tool == "Parquet" else mirror.sql(TOTALS + "t") == source.db.sql(TOTALS + "t")

    numbers = f"WITH RECURSIVE s (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < {rows})"
    source.db.sql(f"SET binlog_transaction_compression = ON, cte_max_recursion_depth = {rows}; INSERT INTO t {numbers} SELECT {ROW} FROM s")
    for target, samples in b.compare(tools, correct, 1).items():
        yield Row(f"MySQL change capture to {target}, one transaction of {rows:,} rows", samples)

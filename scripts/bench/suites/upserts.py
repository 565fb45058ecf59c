"""Upserts of a CSV file into a table that has its even IDs, with other values."""

from collections.abc import Callable, Iterator
from itertools import chain, islice

from ..databases import MySQL, Postgres
from ..datasets import write_lines
from ..harness import OURS, Bench
from ..programs import Command, run, version, with_input
from ..results import Row, Sample, versus

VALUES = ["name", "email", "balance", "updated"]
COLUMNS = ",".join(["id", *VALUES])
TABLE = "CREATE TABLE bench (id bigint PRIMARY KEY, name varchar(40), email varchar(80), balance decimal(12,2), updated {})"
OLD = f"INSERT INTO bench ({COLUMNS}) SELECT i * 2, 'old name', concat('old.', 1000000 + i, '@example.com'), 0, '2020-01-01' FROM"


class Workload:
    def __init__(self, b: Bench, rows: int = 1_000_000) -> None:
        self.b, self.count = b, b.size(rows)
        self.csv = write_lines(b.work / "rows.csv", chain([COLUMNS], map(",".join, self.rows())))

    def rows(self) -> Iterator[tuple[str, ...]]:
        for i in range(1, self.count + 1):
            yield str(i), f"name {i}", f"user{i}@example.com", f"{i * 7919 % 100000}.{i % 100:02}", f"2026-01-{i % 28 + 1:02} 12:{i % 60:02}:00"

    def compare(self, flags: list[str], peer: dict[str, Command], reset: Callable[[], object], digest: Callable[[], str]) -> dict[str, list[Sample]]:
        """Every run must leave the same digest, which starts with the number of rows."""
        digests = set()

        def correct(_: str) -> bool:
            digests.add(digest())
            return len(digests) == 1 and min(digests).replace("|", " ").split()[0] == str(self.count)

        ours = self.b.export("--from", self.csv, *flags, "--table=bench", "--mode=upsert", "--primary-key=id")
        return self.b.compare({**peer, OURS: ours}, correct, 3, before_run=reset)


def postgres(b: Bench, rows: int = 1_000_000, constraints: bool = False) -> Iterator[Row]:
    pg, work = Postgres(b), Workload(b, rows)
    create = ["DROP TABLE IF EXISTS child, bench", TABLE.format("timestamp" + ", number bigserial, UNIQUE (email)" * constraints)]
    if constraints:
        create.append("CREATE TABLE child (id bigint PRIMARY KEY REFERENCES bench ON DELETE CASCADE)")
    merge = f"INSERT INTO bench ({COLUMNS}) SELECT * FROM s ON CONFLICT (id) DO UPDATE SET " + ", ".join(f"{c} = excluded.{c}" for c in VALUES)
    peer = pg.psql(f"CREATE TEMP TABLE s AS SELECT {COLUMNS} FROM bench LIMIT 0", f"\\copy s FROM '{work.csv}' csv header", merge)
    samples = work.compare(
        ["--to", pg.url],
        {f"`psql` {pg.version}": peer},
        lambda: pg.sql(*create, f"{OLD} generate_series(1, {work.count // 2}) i", "CHECKPOINT"),
        lambda: pg.digest(f"(SELECT {COLUMNS} FROM bench)"),
    )
    task = f"Upsert into PostgreSQL, {work.count:,} rows" + ", with a unique column, a serial and a child table" * constraints
    note = "The peer runs `COPY`, then `INSERT ... ON CONFLICT`"
    yield versus(task, samples, note=note, headline="" if constraints else "Upsert into PostgreSQL")


def mysql(b: Bench, product: str) -> Iterator[Row]:
    db, work = MySQL(b, product.lower(), tls=True), Workload(b)
    db.sql("CREATE TABLE n (v int PRIMARY KEY); INSERT INTO n VALUES " + ",".join(f"({i})" for i in range(1000)))
    half, rows = work.count // 2, work.rows()
    series = f"(SELECT a.v * 1000 + b.v + 1 i FROM n a, n b WHERE a.v <= {half // 1000}) s WHERE i <= {half} ORDER BY i"
    batches = iter(lambda: ",".join("({},'{}','{}',{},'{}')".format(*row) for row in islice(rows, 1000)), "")
    updates = ", ".join(f"{c} = VALUES({c})" for c in VALUES)
    script = write_lines(b.work / "rows.sql", (f"INSERT INTO bench ({COLUMNS}) VALUES {batch} ON DUPLICATE KEY UPDATE {updates};" for batch in batches))
    samples = work.compare(
        ["--to", db.url],
        {f"`{product.lower()}` {db.version}": with_input(script, *db.client, "bench")},
        lambda: db.sql(f"DROP TABLE IF EXISTS bench; {TABLE.format('datetime')}; {OLD} {series}"),
        lambda: db.sql(f"SELECT count(*), sum(crc32(concat_ws(',', {COLUMNS}))) FROM bench"),
    )
    yield versus(f"Upsert into {product}, {work.count:,} rows", samples, note="The peer reads a file of 1,000-row statements")


def redis(b: Bench) -> Iterator[Row]:
    url, work = f"redis://default:test-secret@{b.server('redis')['REDIS']}", Workload(b)
    cli = ["redis-cli", "-e", "--no-auth-warning", "-u", url]
    value = '{{"id":{},"name":"{}","email":"{}","balance":{},"updated":"{}"}}'
    pairs = ((f"bench:{row[0]}", value.format(*row)) for row in work.rows())
    commands = write_lines(b.work / "rows.resp", (f"*3\r\n$3\r\nSET\r\n${len(k)}\r\n{k}\r\n${len(v)}\r\n{v}\r" for k, v in pairs))
    run(*cli, "CONFIG", "SET", "appendfsync", "everysec")  # the default of Redis
    reset = "redis.call('FLUSHDB') for i = 2, ARGV[1], 2 do redis.call('SET', 'bench:' .. i, 'old') end"
    digest = """local sum = ''
      for i = 1, ARGV[1], 97 do sum = redis.sha1hex(sum .. redis.call('GET', 'bench:' .. i)) end
      return {redis.call('DBSIZE') - redis.call('EXISTS', '_clinkctl:bench'), sum}"""
    samples = work.compare(
        ["--to", url, "--columns=id:int64,name:string,email:string,balance:decimal(12,2),updated:timestamp"],
        {f"`redis-cli --pipe` {version('redis-cli', '--version')}": with_input(commands, *cli, "--pipe")},
        lambda: run(*cli, "EVAL", reset, "0", str(work.count)),
        lambda: run(*cli, "EVAL", digest, "0", str(work.count)),
    )
    yield versus(f"Upsert into Redis, {work.count:,} rows", samples, note="The peer reads a file of commands")


def cassandra(b: Bench) -> Iterator[Row]:
    server, work = b.server("cassandra"), Workload(b)
    cql = [server["CASSANDRA_CLIENT"], "-address", server["CASSANDRA"]]
    run(*cql, "CREATE TABLE shop.bench (id bigint PRIMARY KEY, name text, email text, balance decimal, updated timestamp)")
    rows = (f"{i},old name,old.address@example.com,0,2020-01-01 00:00:00" for i in range(2, work.count + 1, 2))
    old = write_lines(b.work / "old.csv", chain([COLUMNS], rows))
    samples = work.compare(
        ["--to", f"cassandra://clink:test-secret@{server['CASSANDRA']}/shop"],
        {"128 concurrent inserts with the same driver": [*cql, "-load", work.csv]},
        lambda: run(*cql, "-load", old, "TRUNCATE shop.bench"),
        lambda: f"{run(*cql, 'SELECT id FROM shop.bench').count('id')} {run(*cql, 'SELECT JSON * FROM shop.bench LIMIT 5000')}",
    )
    yield versus(f"Upsert into Cassandra, {work.count:,} rows", samples)

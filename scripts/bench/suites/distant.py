"""Mirrors of many small tables, whose source and destination are both 30 ms away."""

from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

from ..databases import MySQL, Postgres
from ..harness import OURS, Bench
from ..network import DistantServer
from ..programs import Command, Failure, run
from ..results import Row

ROUND_TRIP_SECONDS = 0.03
COLUMNS = "id bigint PRIMARY KEY, n int NOT NULL, label varchar(40), note text, amount numeric(12, 2), day date, ratio double precision, seen timestamp(6) NULL"
ROWS = ", ".join(f"({i}, {i}, 'label', 'note', 1.5, '2026-01-01', 2.5, '2026-01-01 10:00:00')" for i in range(20))


class PostgresPair:
    """A server with the databases shop, mirror and dumped."""

    product = "PostgreSQL"

    def __init__(self, b: Bench) -> None:
        self.db = Postgres(b, POSTGRES_WAL_LEVEL="logical")
        self.db.sql("CREATE DATABASE shop", "CREATE DATABASE mirror", "CREATE DATABASE dumped")
        self.link = DistantServer(b, urlsplit(self.db.url).port or 0, ROUND_TRIP_SECONDS)
        self.peer = f"`pg_dump` piped to `psql` {self.db.version}"
        self.dump = f"{self.db.bin}/pg_dump '{self.url('shop')}' | {self.db.bin}/psql -qX -v ON_ERROR_STOP=1 '{self.url('dumped')}'"

    def url(self, database: str) -> str:
        return f"postgresql://clink:test-secret@127.0.0.1:{self.link.port}/{database}?sslmode=disable"

    def sql(self, database: str, statements: str) -> str:
        return self.db.sql(f"\\connect {database}", statements)


class MariaDBPair:
    """A server with the databases shop, mirror and dumped."""

    product = "MariaDB"

    def __init__(self, b: Bench) -> None:
        self.db = MySQL(b, "mariadb", False, MYSQL_BINLOG="full")
        run(*self.db.client, "-P", self.db.replica_port, "-e", "STOP REPLICA")  # it would compete for the cores
        self.db.sql("CREATE DATABASE shop; CREATE DATABASE mirror; CREATE DATABASE dumped")
        self.link = DistantServer(b, urlsplit(self.db.url).port or 0, ROUND_TRIP_SECONDS)
        self.peer = f"`mariadb-dump` piped to `mariadb` {self.db.version}"

        client = Path(self.db.client[0])
        login = f"{' '.join(self.db.login)} -P {self.link.port}"
        self.dump = f"{client.with_name('mariadb-dump')} {login} --single-transaction shop | {client} {login} dumped"

    def url(self, database: str) -> str:
        return f"mysql://clink:test-secret@127.0.0.1:{self.link.port}/{database}?ssl-mode=DISABLED"

    def sql(self, database: str, statements: str) -> str:
        return self.db.sql(f"USE {database}; {statements}")


def mirror(kind: type[PostgresPair] | type[MariaDBPair], b: Bench) -> Iterator[Row]:
    """Each command runs once, because the delay decides its time."""
    pair = kind(b)
    tables = [f"t{i}" for i in range(b.size(300))]
    for table in tables:
        pair.sql("shop", f"CREATE TABLE {table} ({COLUMNS}); INSERT INTO {table} VALUES {ROWS}")

    def check(tool: str, database: str) -> None:
        totals = "".join(f"SELECT count(*), sum(n) FROM {table};" for table in tables)
        if pair.sql(database, totals) != pair.sql("shop", totals):
            raise Failure(f"the output of {tool} is wrong")

    def measure(step: str) -> Row:
        command: Command = [b.binary(), "run", "--name=shop", "--state", b.work / "state", "--mirror", "--from", pair.url("shop"), "--to", pair.url("mirror")]
        pair.link.requests = 0
        sample = b.measure(command)
        check(OURS, "mirror")
        return Row(f"{pair.product} mirror of {len(tables)} tables at 30 ms, {step}", [sample], note=f"{pair.link.requests:,} requests")

    dump = b.measure(["bash", "-o", "pipefail", "-c", pair.dump])
    check(pair.peer, "dumped")
    first = measure("first copy")
    first.peers[pair.peer] = [dump]
    yield first

    yield measure("idle")
    pair.sql("shop", "".join(f"UPDATE {table} SET n = n + 1 WHERE id = 1;" for table in tables))
    yield measure("every table changed")

"""Exports of the mixed table from databases, without TLS."""

import shlex
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

from ..databases import MySQL, Postgres
from ..datasets import Table, write_lines
from ..harness import OURS, Bench, data_files
from ..programs import PEERS, Command, Packages, run
from ..results import MIB, Row, versus

COLUMNS = """(id bigint PRIMARY KEY, order_id bigint, part_id int, qty int, price decimal(12,2), discount decimal(4,2), tax decimal(4,2),
  flag text, status text, ship_date date, created_at timestamp, instruct text, mode text, country text, user_key text,
  score double precision, note text, comment text)"""
MYSQL_COLUMNS = COLUMNS.replace("timestamp", "datetime(3)") + " CHARACTER SET utf8mb4"


def load_data(data: Table) -> str:
    """Returns the MySQL statement that adds the mixed table's CSV file to the table t."""
    fields = ", ".join(f"@{name}" if name in ("score", "note") else name for name in data.types)
    return f"""LOAD DATA LOCAL INFILE '{data.file()}' INTO TABLE t CHARACTER SET utf8mb4 FIELDS TERMINATED BY ',' ENCLOSED BY '"' ESCAPED BY ''
      IGNORE 1 LINES ({fields}) SET score = nullif(@score, ''), note = nullif(@note, '')"""


def postgres_with(b: Bench, sizes: list[int]) -> tuple[Postgres, Table]:
    """Starts a server with the rows divided among the unlogged tables t0, t1 and so on."""
    pg, data, first = Postgres(b), Table(b, sum(sizes)), 1
    script = [f"CREATE TEMPORARY TABLE rows {COLUMNS};", f"\\copy rows FROM '{data.file()}' csv header"]
    for i, size in enumerate(sizes):
        script.append(f"CREATE UNLOGGED TABLE t{i} {COLUMNS}; INSERT INTO t{i} SELECT * FROM rows WHERE id BETWEEN {first} AND {first + size - 1};")
        first += size
    script.append("DROP TABLE rows; VACUUM (FREEZE, ANALYZE); CHECKPOINT;")
    run(*pg.psql(), "-f", write_lines(b.work / "tables.sql", script))
    return pg, data


def duckdb(b: Bench, pg: Postgres, tuned: bool = False) -> dict[str, Command]:
    packages = Packages("duckdb==2.0.0", "duckdb-extension-postgres-scanner==2.0.0")
    options = "COMPRESSION zstd" + ", COMPRESSION_LEVEL 1, PARQUET_VERSION v2" * tuned
    return {packages.label("DuckDB") + ", tuned" * tuned: [packages.python, PEERS / "postgres.py", "DuckDB", pg.url, "public", b.out, options]}


def count_lines(command: Command, pattern: str) -> int:
    return int(run("sh", "-c", '"$@" | grep -ac "$0"', pattern, *command))


def postgres_parquet(b: Bench) -> Iterator[Row]:
    pg, data = postgres_with(b, [b.size(1_000_000)])
    ours = b.export("--from", pg.url, "--from-table=t0", "--to", f"{b.out}/")
    tools = {OURS: ours, "clinkctl --subtasks 1": [*ours, "--subtasks=1"], **duckdb(b, pg), **duckdb(b, pg, tuned=True)}
    samples = b.compare(tools, lambda _: data.matches(data_files(b.out)), 5)
    task = f"PostgreSQL {pg.version} to Parquet, {data.rows:,} mixed rows"
    yield versus(task, samples, headline="PostgreSQL to Parquet")
    yield versus(f"{task}, `--subtasks 1`", samples, "clinkctl --subtasks 1")


def postgres_bastion(b: Bench) -> Iterator[Row]:
    """The peer is the same job through a tunnel of OpenSSH that is already open."""
    (pg, data), bastion = postgres_with(b, [b.size(1_000_000)]), b.server("bastion")
    key, known, user = f"{bastion['BASTION_DIR']}/id_ed25519", f"{bastion['BASTION_DIR']}/known_hosts", bastion["BASTION_USER"]
    database, local = urlsplit(pg.url).netloc.partition("@")[2], f"127.0.0.1:{run(Path(__file__).parents[2] / 'services/ports', '1')}"
    ssh: Command = ["ssh", "-F", "/dev/null", "-S", b.work / "ssh", "-o", f"UserKnownHostsFile={known}", "-i", key, f"ssh://{user}@{bastion['BASTION']}"]
    run("sh", "-c", '"$@" >/dev/null 2>&1', "-", *ssh, "-fMN", "-o", "ExitOnForwardFailure=yes", "-L", f"{local}:{database}")
    b.callback(run, *ssh, "-O", "exit")
    urls = {
        OURS: f"{pg.url}&ssh_host={bastion['BASTION']}&ssh_user={user}&ssh_key_file={key}&ssh_known_hosts={known}",
        "The same job through `ssh -L`": pg.url.replace(database, local),
    }
    tools = {name: b.export("--from", url, "--from-table=t0", "--to", f"{b.out}/") for name, url in urls.items()}
    samples = b.compare(tools, lambda _: data.matches(data_files(b.out)), 5)
    yield versus(f"PostgreSQL to Parquet through a bastion, {data.rows:,} mixed rows", samples, note="The peer's CPU omits `ssh`")


def postgres_postgres(b: Bench) -> Iterator[Row]:
    pg, data = postgres_with(b, [b.size(1_000_000)])
    pg.sql("CREATE UNLOGGED TABLE target (LIKE t0)")
    pipe = " | ".join(shlex.join(map(str, pg.psql(f"COPY {end} (FORMAT binary)"))) for end in ("t0 TO STDOUT", "target FROM STDIN"))
    ours = b.export("--from", pg.url, "--from-table=t0", "--to", pg.url, "--table=target")
    tools, expected = {OURS: ours, f"`psql` {pg.version}, binary `COPY` pipe": ["sh", "-c", pipe]}, pg.digest("t0")
    samples = b.compare(tools, lambda _: pg.digest("target") == expected, 5, warm_up=True, before_run=lambda: pg.sql("TRUNCATE target"))
    yield versus(f"PostgreSQL to an unlogged PostgreSQL table, {data.rows:,} mixed rows", samples)


def postgres_replace(b: Bench) -> Iterator[Row]:
    """Both tools replace the rows of a table that they have loaded before."""
    (pg, data), packages = postgres_with(b, [b.size(1_000_000)]), Packages("apitap==0.63.0")
    transfer = "import apitap, sys; apitap.transfer(sys.argv[1], sys.argv[1], 'public.t0', dest_table='public.peer', mode='replace')"
    ours = b.export("--from", pg.url, "--from-table=t0", "--to", pg.url, "--table=ours", "--mode=replace")
    tools: dict[str, Command] = {OURS: ours, packages.label("apitap"): [packages.python, "-c", transfer, pg.url]}
    expected = pg.digest("t0")
    samples = b.compare(tools, lambda tool: pg.digest("ours" if tool == OURS else "peer") == expected, 5, warm_up=True, before_run=lambda: pg.sql("CHECKPOINT"))
    yield versus(f"PostgreSQL to PostgreSQL, replacing the table, {data.rows:,} mixed rows", samples)


def mariadb_parquet(b: Bench) -> Iterator[Row]:
    db, data, dump = MySQL(b, "mariadb", tls=False), Table(b, b.size(1_000_000)), b.out / "dump.sql"
    db.sql(f"""SET sql_log_bin = 0; SET GLOBAL innodb_buffer_pool_size = 1 << 30, local_infile = 1;
      CREATE TABLE t {MYSQL_COLUMNS}; {load_data(data)}; SET GLOBAL innodb_max_dirty_pages_pct = 0""")
    tools: dict[str, Command] = {
        OURS: b.export("--from", db.url, "--from-table=t", "--to", f"{b.out}/"),
        f"`mariadb-dump` {db.version}": ["mariadb-dump", *db.login, "--single-transaction", "--result-file", dump, "bench", "t"],
    }
    samples = b.compare(tools, lambda tool: data.matches(data_files(b.out)) if tool == OURS else count_lines(["cat", dump], "^([0-9]") == data.rows, 5)
    yield versus(f"MariaDB {db.version} to Parquet, {data.rows:,} mixed rows", samples, note="The peer writes uncompressed SQL")


def export_tables(b: Bench, pg: Postgres) -> Command:
    return b.export("--from", pg.url, "--from-tables=public.*", "--to", f"{b.out}/{{table}}/")


def large_tables(b: Bench) -> Iterator[Row]:
    """Each table has half the rows of the one before, except for the last."""
    pg, data = postgres_with(b, [b.size(2_000_000) >> min(i + 1, 7) for i in range(8)])
    dump: Command = [pg.bin / "pg_dump", "-Fd", "-j2", "-n", "public", "-f", b.out, "-d", pg.url]
    peers = duckdb(b, pg) | {f"`pg_dump -Fd -j2` {pg.version}": dump, f"`pg_dump -Fd -j2 -Z0` {pg.version}": [*dump, "-Z0"]}

    def correct(tool: str) -> bool:
        if "pg_dump" in tool:
            return count_lines([pg.bin / "pg_restore", "-a", "-f-", b.out], "^[0-9]") == data.rows
        return data.matches(data_files(b.out))

    samples = b.compare({OURS: export_tables(b, pg), **peers}, correct, 3)
    for peer, note in zip(peers, ["", "The peer writes text with gzip", "The peer writes uncompressed text"], strict=True):
        task = f"8 PostgreSQL tables to Parquet, {data.rows:,} mixed rows"
        yield Row(task, samples[OURS], {peer: samples[peer]}, note)


def small_tables(b: Bench, tables: int, rounds: int) -> Iterator[Row]:
    tables = b.size(tables)
    pg, data = postgres_with(b, [100] * tables)
    packages = Packages("dlt==1.34.0", "psycopg2-binary==2.9.13", "pyarrow==27.0.0", "SQLAlchemy==2.1.11")
    dlt: Command = [packages.python, PEERS / "postgres.py", "dlt", pg.url, "public", b.out, b.state]
    metadata = {}

    def correct(tool: str) -> bool:
        metadata[tool] = sum(file.stat().st_size for file in b.scratch.rglob("*") if file.is_file() and file.suffix != ".parquet")
        return data.matches(data_files(b.out, ".parquet"))

    samples = b.compare({OURS: export_tables(b, pg), packages.label("dlt"): dlt}, correct, rounds)
    yield versus(f"{tables:,} PostgreSQL tables of 100 rows to Parquet", samples, note=f"{metadata[OURS] / MIB:.1f} MiB of state and manifests")

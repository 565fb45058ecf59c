"""Loads of a file into PostgreSQL, MariaDB and Kafka."""

import json
import re
from collections.abc import Iterator
from functools import partial

from ..databases import MySQL, Postgres
from ..datasets import Table, write_lines
from ..harness import OURS, RUN, Bench
from ..programs import Command, need, run
from ..results import Row, versus
from .sources import MYSQL_COLUMNS, load_data

ORDERS = """SELECT i::int8 id, (i::int8*7919%100000)::int4 customer, (i%100)::int2 quantity,
  (i::int8*104729%10000000/100.0)::numeric(12,2) price, sin(i) score, i%3=0 paid, date '2020-01-01'+i%2000 due,
  timestamptz '2020-01-01Z'+i*interval '7.000123 s' created, md5(i::text)::uuid token, 'status'||i%5 status,
  'user'||i||'@example.com' email, CASE WHEN i%10>0 THEN md5('n'||i) END note FROM generate_series(1,{}) i"""


def postgres(b: Bench) -> Iterator[Row]:
    pg, rows, source = Postgres(b, "postgres-sink"), b.size(1_000_000), b.work / "orders.csv"
    pg.sql(f"CREATE TABLE bench AS {ORDERS.format(rows)}", f"\\copy bench TO '{source}' csv header")
    expected, ours = pg.digest("bench"), b.export("--from", source, "--to", pg.url, "--table=bench")
    tools = {f"clinkctl {mode}": [*ours, f"--set=sinks.0.postgres.two_phase={mode}"] for mode in ("on", "off")}
    copy = {f"`psql \\copy` {pg.version}": pg.psql(f"\\copy bench FROM '{source}' csv header")}
    samples = b.compare({**tools, **copy}, lambda _: pg.digest("bench") == expected, 3, before_run=lambda: pg.sql("TRUNCATE bench", "CHECKPOINT"))
    task = f"CSV to PostgreSQL {pg.version}, {rows:,} rows"
    yield versus(f"{task}, `two_phase: on`", samples, "clinkctl on")
    yield versus(f"{task}, `two_phase: off`", samples, "clinkctl off", headline="CSV to PostgreSQL")  # a stock server allows only this


DOCUMENTS = """SELECT md5(i::text)::uuid id, md5((i%5000)::text)::uuid account,
  jsonb_build_object('plan', 'plan '||i%7, 'seats', i%40, 'device', jsonb_build_object('os', 'linux', 'build', md5('b'||i%300)), 'trial', i%3=0) profile,
  (ARRAY['new','vip','on hold','beta'])[1+i%2:2+i%3] tags, ARRAY[i%900, i%77, i%13] route,
  timestamptz '2020-01-01Z'+i*interval '7.000123 s' created FROM generate_series(1,{}) i"""


def postgres_documents(b: Bench) -> Iterator[Row]:
    pg, rows, source = Postgres(b, "postgres-sink"), b.size(1_000_000), b.work / "documents.csv"
    pg.sql(f"CREATE TABLE bench AS {DOCUMENTS.format(rows)}", f"\\copy bench TO '{source}' csv header")
    expected = pg.digest("bench")

    tools = {
        OURS: b.export("--from", source, "--to", pg.url, "--table=bench", "--mode=append", "--set=sinks.0.postgres.two_phase=off"),
        f"`psql \\copy` {pg.version}": pg.psql(f"\\copy bench FROM '{source}' csv header"),
    }
    samples = b.compare(tools, lambda _: pg.digest("bench") == expected, 3, before_run=lambda: pg.sql("TRUNCATE bench", "CHECKPOINT"))
    yield versus(f"CSV with `jsonb`, arrays and UUIDs to PostgreSQL, {rows:,} rows", samples)


def mariadb(b: Bench) -> Iterator[Row]:
    """Both tools fill an empty table, and then replace all its rows in one transaction."""
    db, data = MySQL(b, "mariadb", tls=False), Table(b, b.size(500_000))
    db.sql("SET GLOBAL innodb_buffer_pool_size = 1 << 30, local_infile = 1")
    create, load = f"DROP TABLE IF EXISTS t; CREATE TABLE t {MYSQL_COLUMNS}", load_data(data)
    db.sql(f"{create}; {load}")
    expected = db.sql("CHECKSUM TABLE t")

    tools: dict[str, Command] = {
        OURS: b.export("--from", data.file(), "--to", db.url, "--table=t", "--mode=replace"),
        f"`LOAD DATA LOCAL` {db.version}": [*db.client, "--local-infile", "-e", f"BEGIN; DELETE FROM t; {load}; COMMIT", "bench"],
    }
    for table, reset in {"an empty table": create, "a full table": f"{create}; {load}"}.items():
        samples = b.compare(tools, lambda _: db.sql("CHECKSUM TABLE t") == expected, 3, before_run=partial(db.sql, reset))
        yield versus(f"CSV to MariaDB, replacing {table}, {data.rows:,} mixed rows", samples)


def event(i: int) -> str:
    price = f"{i * 104729 % 100000}.{i % 9 + 1}"
    return f'{{"id":{i},"customer":{i * 7919 % 100000},"price":{price},"status":"status{i % 5}","email":"user{i}@example.com"}}'


def kafka(b: Bench) -> Iterator[Row]:
    """Each run sends one transaction with Snappy to a new topic, which a first record has created."""
    need("kcat", "kcat")
    broker, rows = b.server("kafka")["KAFKA"], b.size(1_000_000)
    source, first = (write_lines(b.work / f"{n}.ndjson", map(event, range(n))) for n in (rows, 1))
    kcat, topic = ["kcat", "-q", "-b", broker], f"kafka://{broker}/{RUN}"

    def correct(_: str) -> bool:
        settings = ["isolation.level=read_committed", "fetch.wait.max.ms=5", "queued.min.messages=2000000", "queued.max.messages.kbytes=262144"]
        records = run(*kcat, "-t", b.run_id, "-C", "-e", *(f"-X{setting}" for setting in settings)).splitlines()
        return sum(map(record_hash, records)) == expected and len(records) == rows + 1

    expected = sum(record_hash(event(i)) for i in [0, *range(rows)])
    tools: dict[str, Command] = {
        OURS: b.export("--from", source, "--to", topic),
        "clinkctl raw": b.export("--from", source, "--to", topic, "--set=sinks.0.kafka.value=raw"),
        "`kcat` " + re.findall(r"Version (\S+)", run("kcat", "-V"))[0]: [*kcat, "-t", RUN, "-P", "-zsnappy", f"-Xtransactional.id={RUN}", "-l", source],
    }
    create = [b.binary(), "run", "--from", first, "--to", topic, "--state", b.state]
    samples = b.compare(tools, correct, 5, warm_up=True, before_run=lambda: b.measure(create))
    yield versus(f"NDJSON to Kafka, {rows:,} records", samples, headline="NDJSON to Kafka")
    yield versus(f"NDJSON to Kafka, {rows:,} records, `value: raw`", samples, "clinkctl raw")


def record_hash(record: str) -> int:
    return hash(frozenset(json.loads(record).items()))

"""Appends to PostgreSQL and Kafka."""

import json
import re
from collections.abc import Iterator

from ..databases import Postgres
from ..datasets import write_lines
from ..harness import OURS, RUN, Bench
from ..programs import Command, need, run
from ..results import Row, versus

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

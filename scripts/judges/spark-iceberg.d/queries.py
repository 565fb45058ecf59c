"""Queries that Spark answers partly or wholly from statistics."""

import datetime as dt
import operator
import re
import shlex
from typing import Any

from lake import SPARK_TYPES, Lake, Table, expect, generate, literal

COMPARISONS = {"=": operator.eq, "<>": operator.ne, "<": operator.lt, ">=": operator.ge}


def filters(lake: Lake) -> None:
    """The files are unsorted, sorted, dictionary-encoded and all NULL, so their bounds differ."""
    types, columns = list(SPARK_TYPES), []
    for type_ in types:
        values = [generate(type_) for _ in range(2000)]
        mixed = [None if i % 7 == 0 else value for i, value in enumerate(values[:1000])]
        columns.append(mixed + sorted(values[1000:])[:500] + sorted(values[1000:])[500:] + values[1:21] * 25 + [None] * 500)
    table = Table(lake, "id:int64 " + " ".join(f"c{n}:{type_}" for n, type_ in enumerate(types)))
    rows = [(i, *row) for i, row in enumerate(zip(*columns, strict=True))]
    table.load(rows, "--checkpoint-rows", "500")
    table.expect_rows(tuple(v.replace(tzinfo=None) if isinstance(v, dt.datetime) else v for v in row) for row in rows)
    for n, (type_, values) in enumerate(zip(types, columns, strict=True)):
        present = [(i, value) for i, value in enumerate(values) if value is not None]
        want = {f"c{n} IS NULL": [i for i, value in enumerate(values) if value is None]}
        low, high = min(values[1:7]), max(values[1:7])
        want[f"c{n} IN ({literal(low, type_)}, {literal(high, type_)})"] = [i for i, value in present if value in (low, high)]
        for sign, holds in COMPARISONS.items():
            if type_ == "uuid" and sign in ("<", ">="):
                continue  # Spark orders UUIDs in two ways, whatever the statistics
            for pivot in (low, high):
                want[f"c{n} {sign} {literal(pivot, type_)}"] = [i for i, value in present if holds(value, pivot)]
        lake.expect_matches(table.name, want)


def aggregates(lake: Lake) -> None:
    uuids = ["00000000-0000-4000-8000-000000000001", "70000000-0000-4000-8000-000000000000", "f0000000-0000-4000-8000-000000000000"]
    columns: dict[str, list[Any]] = {
        "id:int64": [1, 2, 3],
        "short:string": ["", "é", None],
        "long:string": ["m" * 70, "m" * 200, None],
        "bytes:binary": [b"a" * 70, b"b" + b"\xff" * 70, None],
        "u:uuid": uuids,
        "d:decimal(38,2)": [-(10**30), 5, None],
        "absent:int32": [None, None, None],
    }
    metrics = "write.metadata.metrics."
    for mode in ({}, {"default": "full"}, {"default": "truncate(100)"}, {"default": "counts", "column.long": "full"}):
        table = Table(lake, " ".join(columns) + " nan:float64", {metrics + key: value for key, value in mode.items()})
        rows = list(zip(*columns.values(), [1.5, "NaN", None], strict=True))
        table.load(rows[::2])
        table.load(rows[1:])
        for column, values in columns.items():
            name, present = column.partition(":")[0], [v for v in values[::2] + values[1:] if v is not None]
            query = f"SELECT min({name}), max({name}), count({name}), count(*) FROM {table}"
            lake.expect(query, [(min(present, default=None), max(present, default=None), len(present), 4)])
            if mode == {"default": "full"} and name in ("id", "d"):  # Spark reads the files for a string
                expect(f"{query} reads no file", "LocalTableScan" in lake.sql("EXPLAIN " + query)[0][0], True)
        lake.expect(f"SELECT min(nan), isnan(max(nan)) FROM {table}", [(1.5, True)])


def deletes(lake: Lake) -> None:
    """Spark drops a whole file if the statistics say that all of its rows match."""
    for mode in ("copy-on-write", "merge-on-read"):
        table = Table(lake, "id:int64 u:uuid s:string", {"write.delete.mode": mode})
        rows = [(i, generate("uuid"), "m" * 70 + str(i % 2)) for i in range(1000)]
        table.load(rows, "--checkpoint-rows", "250")
        lake.sql(f"DELETE FROM {table} WHERE u = '{rows[0][1]}'")
        lake.sql(f"DELETE FROM {table} WHERE id >= 500 AND s = '{rows[0][2]}'")
        table.expect_rows(rows[1:500] + rows[501::2])
        lake.sql(f"DELETE FROM {table} WHERE u <> '{rows[300][1]}'")
        table.expect_rows([rows[300]])


def unreadable_types(lake: Lake) -> None:
    """Spark rejects the table that clinkctl warns about, and reads the one with the suggested flag."""
    values = ["09:00:00", ["09:00:00"]]
    if lake.version >= 3:
        values += ["2026-01-01T10:00:00.123456789", "2026-01-01T10:00:00.123456789Z"]
    for value in values:
        declared = ["--type", "c:list<time>"] if isinstance(value, list) else []
        locked, table = Table(lake, "id c"), Table(lake, "id c")
        log = locked.load([(1, value)], *declared)
        expect(f"Spark rejects {value}", "support" in lake.error(f"SELECT id FROM {locked}"), True)
        flags = [word for flag in re.findall(r"if you use Spark, add (--type [^ \"]+)", log) for word in shlex.split(flag)]
        table.load([(1, value)], *flags)
        table.expect_rows([(1, value)])

"""Upserts and clinkctl's own maintenance, against a model. Trino 434 reads only format version 2."""

import json
import os
import random
import re
import subprocess
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor

from lake import Lake, Row, Table, expect

CONFLICT = re.compile("ValidationException|CommitFailedException|Cannot commit|Failed to commit")


def trino(query: str) -> list[Row]:
    url = f"http://{os.environ['CLINKCTL_TEST_TRINO']}/v1/statement"
    body: bytes | None = query.encode()
    rows: list[Row] = []
    while url:
        request = urllib.request.Request(url, body, {"X-Trino-User": "test", "X-Trino-Catalog": "lake"})
        with urllib.request.urlopen(request) as response:
            page = json.load(response)
        if "error" in page:
            raise RuntimeError(f"{query}: {page['error']['message']}")
        rows += map(tuple, page.get("data", []))
        url, body = page.get("nextUri", ""), None
    return rows


class Mirror:
    """A table and the rows that it should have."""

    def __init__(self, lake: Lake) -> None:
        self.lake, self.random = lake, random.Random(lake.version)
        self.table = Table(lake, "__row_kind:string id:int64 region:string u:uuid", {"history.expire.max-snapshot-age-ms": "0"})
        self.model: dict[int, Row] = {}

    def change(self, count: int, *flags: str) -> None:
        """Applies random changes, which repeat primary keys and move rows between partitions."""
        changes = []
        for _ in range(count):
            key, kind = self.random.randrange(600), self.random.choice(["insert", "update_after", "update_after", "delete"])
            self.model[key] = (key, self.random.choice(["eu", "", None]), str(uuid.UUID(int=self.random.getrandbits(128))))
            changes.append((kind, *self.model[key]))
            if kind == "delete":
                del self.model[key]
        self.table.load(changes, "--mode=upsert", "--primary-key=id", "--partition-by=region", *flags)

    def maintain(self) -> None:
        """Compacts the table, and then expires every snapshot but the last."""
        job = self.lake.work / f"{self.table}.yaml"
        sink = {"to": "iceberg+" + self.lake.catalog, "table": self.table.name}
        job.write_text(json.dumps({"name": "job", "source": {"path": "x.csv"}, "sinks": [sink], "max_run": "1ms", "max_downtime": "1ms"}))
        for _ in range(2):
            command = [str(self.lake.binary), "gc", str(job), "--maintain", "--yes", "--state", f"{job}.state"]
            subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        self.lake.expect(f"SELECT count(*) FROM {self.table}.snapshots", [(1,)])

    def compact_with(self, engine: str) -> str:
        """Returns the engine's error, or ""."""
        if engine == "spark":
            return self.lake.error(f"CALL system.rewrite_data_files(table => '{self.table}', options => map('rewrite-all', 'true'))")
        try:
            trino(f"ALTER TABLE {self.table} EXECUTE optimize")
        except RuntimeError as error:
            return str(error)
        return ""

    def check(self) -> None:
        rows = sorted(self.model.values())
        for query, want in {
            f"SELECT * FROM {self.table} ORDER BY id": rows,
            f"SELECT * FROM {self.table} WHERE region = '' ORDER BY id": [row for row in rows if row[1] == ""],
            f"SELECT count(*) FROM {self.table}": [(len(rows),)],
        }.items():
            self.lake.expect(query, want)
            if self.lake.version == 2:
                expect("Trino: " + query, trino(query), want)

    def check_uuids(self) -> None:
        """With UUID bounds in a compacted file, these filters would miss rows."""
        rows = sorted(self.random.sample(list(self.model.values()), 12))
        self.lake.expect_matches(self.table.name, {f"u = '{u}'": [key] for key, _, u in rows})
        if self.lake.version == 2:
            for key, _, u in rows[:4]:
                expect("Trino: " + u, trino(f"SELECT id FROM {self.table} WHERE u = UUID '{u}'"), [(key,)])


def changelogs(lake: Lake) -> None:
    mirror = Mirror(lake)
    mirror.change(1000)
    for n in range(1, 13):
        mirror.change(20)
        if n % 6 == 0:
            mirror.check()
    lake.expect(f"SELECT count(*) > 1 FROM {mirror.table}.snapshots WHERE operation = 'replace'", [(True,)])
    mirror.maintain()
    mirror.check()
    mirror.check_uuids()

    for engine in ["spark", "trino"] if lake.version == 2 else ["spark"]:
        with ThreadPoolExecutor() as pool:
            compaction = pool.submit(mirror.compact_with, engine)
            while not compaction.done():
                mirror.change(20)
        if compaction.result() and not CONFLICT.search(compaction.result()):
            raise AssertionError(compaction.result())
        mirror.check()
        expect(f"compaction by {engine}", mirror.compact_with(engine), "")
        mirror.change(20)
        mirror.check()
        mirror.change(600)  # makes the engine's files due
        mirror.maintain()
        mirror.check()
        mirror.check_uuids()


def row_lineage(lake: Lake) -> None:
    """A compaction applies Spark's deletes too, and keeps the row IDs of format version 3."""
    mirror = Mirror(lake)
    mirror.table.properties["write.delete.mode"] = "merge-on-read"
    lineage = ", _row_id, _last_updated_sequence_number" if lake.version == 3 else ""
    for remainder in range(2):  # the second compaction reads the files of the first
        mirror.change(300, "--set=sinks.0.iceberg.maintain=false")
        lake.sql(f"DELETE FROM {mirror.table} WHERE id % 4 IN ({remainder}, 3)")
        query = f"SELECT id, u{lineage} FROM {mirror.table} ORDER BY id"
        before = lake.sql(query)
        mirror.maintain()
        lake.expect(f"SELECT count(*) FROM {mirror.table}.delete_files", [(0,)])
        lake.expect(query, before)
        if lineage:
            expect("distinct row IDs", len({row[2] for row in before}), len(before))

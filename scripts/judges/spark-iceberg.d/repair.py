"""The manual's procedure for files of earlier releases, on a table that one of them wrote."""

import datetime as dt
import re
from pathlib import Path

from lake import Lake, Table, expect, generate

PAGE = Path(__file__).parents[3] / "docs/upgrading.md"


def repair(lake: Lake) -> None:
    table = Table(lake, "id:int64 n:int32 customer:uuid s:string", {"write.metadata.metrics.default": "full"})
    rows = [(i, i, generate("uuid"), "m" * 70) for i in range(1000)]
    table.load(rows, key="old", binary=lake.release)
    lake.sql(f"ALTER TABLE {table} ALTER COLUMN n TYPE bigint")

    def works() -> list[bool]:
        return [
            not lake.error(f"SELECT sum(n) FROM {table}"),
            lake.sql(f"SELECT max(s) FROM {table}") == [(rows[0][3],)],
            lake.sql(f"SELECT id FROM {table} WHERE customer = '{rows[5][2]}'") == [(5,)],
        ]

    section = PAGE.read_text().partition("## Repairing")[2].replace("shop.orders", table.name)
    find, rewrite = re.findall(r"```sql\n(.*?)```", section, re.DOTALL)
    find = re.sub(r"'\d{8}t\d{6}'", f"'{dt.datetime.now(dt.UTC):%Y%m%dt%H%M%S}'", find)
    # The first two queries fail with Iceberg 1.10, but not with 1.12.
    expect("before the repair", (works(), len(lake.sql(find))), ([True, True, False], 1))
    for statement in rewrite.split(";")[:-1]:
        lake.sql(statement)
    expect("after the repair", (works(), lake.sql(find)), ([True] * 3, []))
    table.load(rows, key="old")
    table.expect_rows(rows)

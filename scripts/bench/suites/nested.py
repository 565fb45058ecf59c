"""JSON as APIs and event logs have it, to Parquet with inferred types: nested, flattened, and as one array."""

import json
import random
import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import duckdb

from ..datasets import query, write_lines
from ..harness import OURS, Bench, data_files
from ..programs import Command, Failure
from ..results import MIB, Row, versus
from .everyday import MEMORY_BOUND, TUNED

ROWS = 1_000_000

# Both outputs and the source are compared in these types, because the tools infer different ones.
SHIPMENT = {
    "shipment": "BIGINT",
    "created": "TIMESTAMPTZ",
    "status": "VARCHAR",
    "recipient": "STRUCT(name VARCHAR, phone VARCHAR, place STRUCT(country VARCHAR, town VARCHAR, floor BIGINT))",
    "route": "BIGINT[]",
    "parcels": "STRUCT(code VARCHAR, kilos DECIMAL(18,3), fragile BOOLEAN)[]",
    "fee": "DECIMAL(18,2)",
    "remark": "VARCHAR",
}
FLATTENED = {
    "shipment": "BIGINT",
    "created": "TIMESTAMPTZ",
    "name": "VARCHAR",
    "country": "VARCHAR",
    "depot": "BIGINT",
    "parcel_count": "BIGINT",
    "kilos": "DECIMAL(18,3)",
    "fee": "DECIMAL(18,2)",
}
SELECT = (
    "shipment, created, recipient.name AS name, recipient.place.country AS country, route[1] AS depot, "
    "len(parcels) AS parcel_count, parcels[1].kilos AS kilos, fee"
)


def shipments(rows: int) -> Iterator[str]:
    """Yields the same JSON objects on every call. Some have null or an empty list, or lack a key."""
    r = random.Random(7)
    names = ["Ada", "Björn", "Chen", "Dolores", "Emeka", "Fatima", "Giulia", "Hiro"]
    remarks = ["leave at the door", 'ring "twice"', "call before delivery", "closed on Mondays"]
    start = datetime(2026, 3, 1, tzinfo=UTC)

    for i in range(rows):
        place = {"country": r.choice(["DE", "FR", "JP", "NG", "US"]), "town": f"Town {r.randrange(2000)}", "floor": r.choice([None, 0, 1, 2, 11])}
        parcels = [
            {"code": f"{r.getrandbits(40):010X}", "kilos": r.randrange(50, 30_000) / 1000, "fragile": r.random() < 0.1} for _ in range(r.randrange(4))
        ]
        shipment = {
            "shipment": 5_000_000 + i,
            "created": (start + timedelta(milliseconds=1500 * i + r.randrange(1000))).isoformat(timespec="milliseconds"),
            "status": r.choice(["booked", "in transit", "delivered", "returned"]),
            "recipient": {"name": f"{r.choice(names)} {r.randrange(50_000)}", "phone": f"+49 30 {r.randrange(10**7):07d}", "place": place},
            "route": [r.randrange(900) for _ in range(r.randrange(6))],
            "parcels": parcels,
            "fee": r.randrange(300, 9000) / 100,
        }
        if r.random() < 0.2:
            shipment["remark"] = r.choice(remarks)
        yield json.dumps(shipment, ensure_ascii=False)


def convert(b: Bench) -> Iterator[Row]:
    rows = b.size(ROWS)
    lines = write_lines(b.work / "shipments.ndjson", shipments(rows))
    yield measure(b, f"Nested NDJSON to Parquet, {rows:,} rows", lines)
    yield measure(b, f"Nested NDJSON to Parquet, flattened by `--select`, {rows:,} rows", lines, SELECT)

    array = b.work / "shipments.json"
    with lines.open() as objects, array.open("w") as output:
        output.writelines(("," if i else "[") + line for i, line in enumerate(objects))
        output.write("]")
    yield measure(b, f"A JSON array to Parquet, {rows:,} nested rows", array)


def digest(relation: str, types: dict[str, str]) -> tuple[object, ...]:
    """Returns the number of rows, and the sum of their hashes."""
    row = ", ".join(f"{name}::{kind}" for name, kind in types.items())
    return query(f"SELECT count(*), sum(hash({row})) FROM {relation}")


def measure(b: Bench, task: str, source: Path, select: str = "") -> Row:
    types = FLATTENED if select else SHIPMENT
    expected = digest(f"(SELECT {select or '*'} FROM read_json('{source}', columns={SHIPMENT}))", types)

    flags = [f"--select={select}"] if select else []
    copy = f"SET threads = 2; COPY (SELECT {select or '*'} FROM '{source}') TO '{b.out}/peer' ({TUNED})"
    tools: dict[str, Command] = {
        OURS: b.export("--from", source, "--to", f"{b.out}/", "--format=parquet", *flags),
        f"DuckDB {duckdb.__version__}": [sys.executable, "-c", "import duckdb, sys; duckdb.execute(sys.argv[1])", copy],
    }

    def correct(_: str) -> bool:
        return digest(f"read_parquet({list(map(str, data_files(b.out)))})", types) == expected

    samples = b.compare(tools, correct, 5, warm_up=True)
    if (peak := max(sample.peak for sample in samples[OURS])) > MEMORY_BOUND:
        raise Failure(f"clinkctl peaked at {peak / MIB:.0f} MiB; the bound is {MEMORY_BOUND // MIB} MiB")
    return versus(task, samples)

"""The files that jobs.py exports. Each function takes a number of rows, and writes its file once."""

import json
import random
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

from .datasets import Table, query, write_lines
from .harness import Bench
from .peers.convert import duckdb_reader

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


@dataclass(frozen=True)
class Input:
    path: Path
    typed: str  # DuckDB's relation of the right rows, in the right types
    options: str = ""  # those that DuckDB's reader needs

    @property
    def inferred(self) -> str:
        """Returns the relation as DuckDB's users would write it."""
        reader = "read_csv" if self.path.suffix == ".csv" else "read_json"
        return f"{reader}('{self.path}', {self.options})" if self.options else f"'{self.path}'"


def once(path: Path, write: Callable[[Path], object]) -> Path:
    if not path.exists():
        partial = path.with_name(f"partial-{path.name}")
        write(partial)
        partial.rename(path)
    return path


def copied(path: Path, statement: str, options: str) -> Path:
    return once(path, lambda partial: query(f"COPY ({statement}) TO '{partial}' ({options})"))


def generated(form: str, b: Bench, rows: int, table: str = "mixed") -> Input:
    data = Table(b, rows, table)
    return Input(data.file(form), duckdb_reader("csv", [str(data.file())], data.types))


def rewritten(suffix: str, options: str, b: Bench, rows: int) -> Input:
    """The mixed table as DuckDB's COPY writes it."""
    typed = generated("csv", b, rows).typed
    return Input(copied(b.shared / f"rewritten-{rows}.{suffix}", f"FROM {typed}", options), typed)


def utf16(b: Bench, rows: int) -> Input:
    plain = generated("csv", b, rows)
    path = once(b.shared / f"utf16-{rows}.csv", lambda partial: partial.write_bytes(plain.path.read_bytes().decode().encode("utf-16")))
    return Input(path, plain.typed, "encoding='utf-16'")


def european(b: Bench, rows: int) -> Input:
    """The mixed table with semicolons, decimal commas and dates such as 30.11.2026."""
    typed = generated("csv", b, rows).typed
    commas = ", ".join(f"replace({name}::VARCHAR, '.', ',') AS {name}" for name in ("price", "discount", "tax", "score"))
    statement = f"SELECT * REPLACE ({commas}, strftime(ship_date, '%d.%m.%Y') AS ship_date) FROM {typed}"
    return Input(copied(b.shared / f"european-{rows}.csv", statement, "DELIMITER ';'"), typed, "decimal_separator=',', dateformat='%d.%m.%Y'")


def damaged(b: Bench, rows: int) -> Input:
    """The mixed table, in which every hundredth quantity is no number."""
    typed = generated("csv", b, rows).typed
    statement = f"SELECT * REPLACE (if(id % 100 = 0, 'unknown', qty::VARCHAR) AS qty) FROM {typed}"
    path = copied(b.shared / f"damaged-{rows}.csv", statement, "FORMAT csv")
    return Input(path, f"(FROM {typed} WHERE id % 100 > 0)", "types={'qty': 'INTEGER'}, store_rejects=true")


def contacts(form: str, b: Bench, rows: int) -> Input:
    """Personal data, with a list and a JSON document in text columns."""
    statement = f"""SELECT i AS id,
      ['Ada', 'Björn', 'chen', 'Dolores', 'Émile', 'fatima'][1 + i % 6] || ' ' || left(md5('n' || i), 4 + i % 6) AS name,
      left(md5('e' || i), 5 + i % 9) || '@' || ['example.com', 'mail.example.org', 'example.net'][1 + i % 3] AS email,
      printf('+%d (%03d) %03d-%04d', 1 + i % 49, i * 7 % 1000, i * 131 % 1000, i * 7919 % 10000) AS phone,
      'https://example.com/' || ['shop', 'blog', 'help'][1 + i % 3] || '/' || i * 31 % 9973 || '?ref=' || left(md5('r' || i % 500), 6) AS page,
      strftime(TIMESTAMP '2024-01-01' + to_seconds(i * 7919 % 90000000), '%d %b %Y at %H:%M') AS seen,
      array_to_string(['new', 'vip', 'trial', 'churned', 'beta'][1 + i % 3 : 2 + i % 4], ',') AS tags,
      to_json({{'plan': ['free', 'pro'][1 + i % 2], 'seats': i % 40, 'device': {{'os': ['ios', 'linux', 'win'][1 + i % 3]}}, 'ids': range(i % 4)}})::VARCHAR AS profile
      FROM range({rows}) r(i)"""
    return Input(copied(b.shared / f"contacts-{rows}.{form}", statement, f"FORMAT {form}"), f"({statement})")


def sparse(b: Bench, rows: int) -> Input:
    """NDJSON in which each object has 8 of 150 optional keys."""

    def objects() -> Iterator[str]:
        r = random.Random(11)
        for i in range(rows):
            values = {f"k{key:03}": r.randrange(10**6) if key % 2 else f"v{r.randrange(300)}" for key in r.sample(range(150), 8)}
            yield json.dumps({"id": i, **values})

    path = once(b.shared / f"sparse-{rows}.ndjson", lambda partial: write_lines(partial, objects()))
    columns = {"id": "BIGINT"} | {f"k{key:03}": "BIGINT" if key % 2 else "VARCHAR" for key in range(150)}
    return Input(path, f"read_json('{path}', columns={columns})", "map_inference_threshold=-1, field_appearance_threshold=0")


def shipments(form: str, b: Bench, rows: int) -> Input:
    """Nested objects, a list and a list of objects, as ndjson, json (one array) or parquet."""
    lines = once(b.shared / f"shipments-{rows}.ndjson", lambda partial: write_lines(partial, shipment_lines(rows)))
    typed, path = f"read_json('{lines}', columns={SHIPMENT})", lines.with_suffix(f".{form}")

    if form == "json":
        once(path, lambda partial: partial.write_text("[" + ",\n".join(lines.read_text().splitlines()) + "]"))
    if form == "parquet":
        copied(path, f"FROM {typed}", "FORMAT parquet")
    return Input(path, typed)


def shipment_lines(rows: int) -> Iterator[str]:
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

"""Reads the default Parquet output with fastparquet, which misreads delta encodings without an error.

Every type that fastparquet supports is written with NULLs, and in each order of values that selects another encoding.
"""

import datetime
import decimal
import glob
import math
import os
import random
import subprocess
from collections.abc import Callable
from typing import Any

import fastparquet
import pandas
import pyarrow as pa
import pyarrow.parquet as pq

ROWS = 50_000  # enough for several pages, and for a dictionary to overflow
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)

# Each pattern gives the 63-bit number from which the values of a row are made.
PATTERNS: dict[str, Callable[[random.Random, int], int]] = {
    "rising": lambda _, row: row,
    "few": lambda source, _: source.randrange(5),
    "many": lambda source, _: source.randrange(3000),
    "random": lambda source, _: source.getrandbits(63),
    "few, then random": lambda source, row: source.randrange(5) if row < 10_000 else source.getrandbits(63),
}


def instant(number: int) -> datetime.datetime:
    return EPOCH + datetime.timedelta(microseconds=number % 4_000_000_000_000_000)


def signed(bits: int) -> Callable[[int], int]:
    return lambda number: number * 3 % (1 << bits) - (1 << bits - 1)


def unsigned(bits: int) -> Callable[[int], int]:
    return lambda number: (1 << bits) - 1 - number % (1 << bits)


def money(digits: int) -> Callable[[int], decimal.Decimal]:
    return lambda number: decimal.Decimal(number % 10**digits - 500).scaleb(-2)


COLUMNS: dict[str, tuple[pa.DataType, Callable[[int], Any]]] = {
    "bool": (pa.bool_(), lambda number: number % 3 == 0),
    **{f"int{bits}": (pa.type_for_alias(f"int{bits}"), signed(bits)) for bits in (8, 16, 32, 64)},
    **{f"uint{bits}": (pa.type_for_alias(f"uint{bits}"), unsigned(bits)) for bits in (8, 16, 32, 64)},
    "float32": (pa.float32(), lambda number: number % 1_000_000 / 8),
    "float64": (pa.float64(), lambda number: number / 7),
    **{f"decimal{digits}": (pa.decimal128(digits, 2), money(digits)) for digits in (9, 18, 30)},
    "date": (pa.date32(), lambda number: EPOCH.date() + datetime.timedelta(days=number % 50_000)),
    "time": (pa.time64("us"), lambda number: instant(number).time()),
    "timestamp": (pa.timestamp("us"), lambda number: instant(number).replace(tzinfo=None)),
    "timestamptz": (pa.timestamp("us", "UTC"), instant),
    "string": (pa.string(), lambda number: f"/größe/{number:08d}"),
    "binary": (pa.binary(), lambda number: b"\xff" + number.to_bytes(8)),
    "uuid": (pa.uuid(), lambda number: b"\xff" * 8 + (number >> 8).to_bytes(7) + bytes([1 + number % 255])),
    "json": (pa.json_(), lambda number: f"[{number}]"),
    "list": (pa.list_(pa.int64()), lambda number: [number, 7][: number % 3]),
    "struct": (pa.struct({"a": pa.int64()}), lambda number: {"a": number}),
}


def make_table(pattern: str) -> pa.Table:
    """Returns a column of each type with NULLs, and a required one without."""
    source = random.Random(pattern)
    numbers = [PATTERNS[pattern](source, row) for row in range(ROWS)]

    fields = [pa.field("required", pa.int64(), nullable=False)]
    arrays = [pa.array(numbers)]
    for name, (type_, value_of) in COLUMNS.items():
        values = [None if row % 7 == 3 else value_of(number) for row, number in enumerate(numbers)]
        fields.append(pa.field(name, type_))
        arrays.append(pa.array(values, type_))
    return pa.table(arrays, pa.schema(fields))


def as_fastparquet_gives(name: str, value: Any) -> Any:
    """Converts a value to the form in which pandas has it."""
    match name:
        case "date":
            return datetime.datetime.combine(value, datetime.time())
        case "time":
            return datetime.datetime.combine(EPOCH, value, datetime.UTC) - EPOCH
        case "timestamptz":
            return value.replace(tzinfo=None)
        case "uuid":
            return value.bytes
        case "json":
            return [int(value[1:-1])]
        case "struct":
            return value["a"]
    return value


def is_same(name: str, got: Any, want: Any) -> bool:
    is_null = not isinstance(got, list) and pandas.isna(got)
    if is_null or want is None:
        return is_null and want is None
    if isinstance(want, decimal.Decimal):  # fastparquet gives a float
        return math.isclose(got, want, rel_tol=1e-15)
    return bool(got == as_fastparquet_gives(name, want))


def compare(path: str, table: pa.Table) -> str | None:
    """Returns the first difference between a table and what fastparquet reads from a file."""
    with open(path, "rb") as file:
        frame = fastparquet.ParquetFile(file).to_pandas()

    for name in table.column_names:
        read = frame["struct.a" if name == "struct" else name].tolist()
        for row, (got, want) in enumerate(zip(read, table[name].to_pylist(), strict=True)):
            if not is_same(name, got, want):
                return f"row {row} of column {name} is {got!r}, expected {want!r}"
    return None


def export(binary: str, source: str) -> str:
    """Exports a file with the default options, and returns the path of the output."""
    out = source + ".out/"
    command = [binary, "run", "--state", source + ".state", "--from", source, "--to", out, "--format", "parquet", "--key", "k"]
    subprocess.run(command, check=True, capture_output=True)
    (path,) = glob.glob(out + "*.parquet")
    return path


def judge(binary: str, work: str) -> str | None:
    """Returns what is wrong, or None."""
    for number, pattern in enumerate(PATTERNS):
        # The source has delta encodings, so its row groups must not be copied.
        table = make_table(pattern)
        source = os.path.join(work, f"fastparquet-{number}.parquet")
        delta = {"required": "DELTA_BINARY_PACKED", "string": "DELTA_BYTE_ARRAY"}
        pq.write_table(table, source, data_page_version="1.0", use_dictionary=False, column_encoding=delta)

        if wrong := compare(export(binary, source), table):
            return f"fastparquet reads values that are {pattern}: {wrong}"

    print(f"readers: fastparquet {fastparquet.__version__} read {len(COLUMNS)} types in {len(PATTERNS)} patterns of {ROWS} rows")
    return None

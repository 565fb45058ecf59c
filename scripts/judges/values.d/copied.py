"""Parquet to Parquet, row groups copied as they are: every reader reads in the copy what it reads in the sources, and finds there what it
finds in these, by whatever statistics, page indexes and Bloom filters it goes."""

import os
import shutil

import duckdb
import polars as pl
import pyarrow as pa
import pyarrow.compute
import pyarrow.parquet

import by_duckdb
import by_polars
import by_pyarrow
import job
import limits
import taken

MOST_GROUPS = 100  # of small ones that are copied
# Types that are left out: pyarrow names JSON in metadata that copies do not have, and Polars's times are in nanoseconds, and not copied.
WITHOUT = {by_pyarrow.NAME: "json", by_polars.NAME: "time"}
ENCODINGS = {"PLAIN", "PLAIN_DICTIONARY", "RLE_DICTIONARY", "RLE", "BIT_PACKED"}
DATA_PAGE_V2 = b"\x15\x06"  # how the header of such a page begins
SOUGHT = 16  # in every so-many-th column a value is looked for


def run(runner, board, columns):
    for writer in (by_pyarrow, by_duckdb, by_polars):
        of = {c.name: limits.find(limits.TAKEN, "parquet", writer.NAME, c.kind) for c in columns}
        wanted = [c for c in columns if c.type != WITHOUT.get(writer.NAME) and (not of[c.name] or of[c.name].mode != limits.NONE)]
        folder = runner.folder()
        for i in range(taken.write_all(writer, "parquet", folder, wanted, of, "short")):
            twice(runner, board, f"{writer.NAME}'s layout {i}, copied", os.path.join(folder, f"{i:03d}.parquet"))
        job.remove(folder)


def portable(path: str) -> bool:
    """Whether every column chunk has the pages and encodings of the default output, which passthrough requires."""
    meta = pa.parquet.read_metadata(path)
    chunks = [meta.row_group(g).column(c) for g in range(meta.num_row_groups) for c in range(meta.num_columns)]
    with open(path, "rb") as file:
        data = file.read()

    has_v2_pages = any(data.startswith(DATA_PAGE_V2, c.data_page_offset) for c in chunks)
    return not has_v2_pages and all(c.compression != "BROTLI" and ENCODINGS.issuperset(c.encodings) for c in chunks)


def twice(runner, board, what, path):
    """Copies a file and another one like it into one."""
    folder = runner.folder()
    sources = [os.path.join(folder, name) for name in ("a.parquet", "b.parquet")]
    for source in sources:
        shutil.copy(path, source)
    if 2 * pa.parquet.read_metadata(path).num_row_groups > MOST_GROUPS:
        job.remove(folder)
        return  # their rows are written anew
    at, (outs,) = runner.run({"path": os.path.join(folder, "*.parquet"), "format": "parquet"}, [("parquet", {})])
    groups = [sum(pa.parquet.read_metadata(p).num_row_groups for p in paths) for paths in (sources, outs)]
    if not all(map(portable, outs)):
        board.fail(f"{what}: the output has version 2 pages, another encoding than PLAIN and dictionary, or Brotli")
    if not portable(path):  # re-encoded, which taken.py checks
        job.remove(at)
        job.remove(folder)
        return
    if groups[0] != groups[1]:
        board.fail(f"{what}: {groups[1]} row groups of {groups[0]}")
    schema = pa.parquet.read_schema(path)
    sought = [f.name for f in schema if pa.types.is_integer(f.type) or pa.types.is_string(f.type)][::SOUGHT]
    for reader in (read_pyarrow, read_duckdb, read_polars):
        want, got = (rows(reader, paths, schema.names, sought) for paths in (sources, outs))
        board.values += len(want) * len(schema.names)
        if got != want:
            i = next((i for i, (a, b) in enumerate(zip(got, want)) if a != b), min(len(got), len(want)))
            board.fail(f"{what}: {reader.__name__} has {len(got)} rows of {len(want)}; at {i}: {limits.short(got[i:i + 1])} and not {limits.short(want[i:i + 1])}")
    job.remove(at)
    job.remove(folder)


def rows(reader, paths, names, sought):
    """The rows as text, and how often a value is found, up to what a reader cannot do: it cannot do it with the sources, either."""
    all_ = []
    try:
        for row in reader(paths, names, sought):
            all_.append(repr(row))
    except Exception as error:  # each reader has its own
        all_.append(type(error).__name__)
    return all_


def read_pyarrow(paths, names, sought):
    table = pa.concat_tables(pa.parquet.read_table(p) for p in paths)
    yield from zip(*(table[name].to_pylist() for name in names))
    for name in sought:
        value = next((v for v in table[name] if v.is_valid), None)
        yield name, sum(pa.parquet.read_table(p, columns=[name], filters=pa.compute.field(name) == value).num_rows for p in paths)


def read_duckdb(paths, names, sought):
    with duckdb.connect() as db:
        yield from db.sql(f"from read_parquet({paths})").fetchall()
        for name in sought:
            column = '"' + name.replace('"', '""') + '"'
            for value in db.sql(f"select {column} from read_parquet({paths}) where {column} is not null limit 1").fetchall():
                yield name, db.execute(f"select count(*) from read_parquet({paths}) where {column} = ?", value).fetchall()


def read_polars(paths, names, sought):
    frame = pl.concat([pl.read_parquet(p) for p in paths])
    yield from frame.iter_rows()
    for name in sought:
        value = frame[name].drop_nulls()[0]
        yield name, sum(pl.scan_parquet(p).filter(pl.col(name) == value).select(name).collect().height for p in paths)

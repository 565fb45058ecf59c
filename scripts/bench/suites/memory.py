"""Checks that peak memory does not grow with the size of the data, and stays bounded for many files."""

import gzip
import json
from collections.abc import Iterator
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import pyarrow as pa
from pyarrow import compute, csv, parquet

from ..datasets import parquet_rows
from ..harness import Bench, data_files
from ..peers.convert import arrow_types, parse_columns
from ..programs import Command, Failure
from ..results import MIB, Row

COLUMNS = "id:string,customer:int64,amount:decimal(18,2),day:date,at:timestamp,ratio:float64,ok:bool,note:string"
HEADER = ",".join(parse_columns(COLUMNS)).encode() + b"\n"
BLOCK_ROWS = 100_000
MARK = "@@@@@@@@"  # becomes the block's number, so that no two rows are equal
FORMATS = ["csv", "ndjson", "parquet"]


def block(form: str) -> bytes:
    as_json = '{{"id":"{}","customer":{},"amount":{},"day":"{}","at":"{}","ratio":{},"ok":{},"note":"{}"}}\n'
    lines = []
    for i in range(BLOCK_ROWS):
        x = i * 2654435761 % 2**32
        day, at = f"20{x % 30:02d}-{1 + x % 12:02d}-{1 + x % 28:02d}", f"20{x % 30:02d}-01-02 03:04:{x % 60:02d}.{x % 1_000_000:06d}"
        values = [f"{MARK}-{i:06d}", str(x), f"{x % 100_000}.{i % 100:02d}", day, at, str(x / 2**32), "true" if x & 1 else "false"]
        note = f"plain text of row {x:x}" if i % 7 else f"a comma, text {x:x}"
        lines.append(as_json.format(*values, note) if form == "ndjson" else ",".join([*values, note if i % 7 else f'"{note}"']) + "\n")
    return "".join(lines).encode()


def write_source(path: Path, form: str, size: int) -> int:
    """Writes at least size bytes, counted before gzip, and returns the number of rows."""
    text, blocks = block(form), 0
    if form == "parquet":
        rows = csv.read_csv(pa.BufferReader(HEADER + text), convert_options=csv.ConvertOptions(column_types=arrow_types(parse_columns(COLUMNS))))
        with parquet.ParquetWriter(path, rows.schema) as writer:
            while path.stat().st_size < size:  # row groups of pyarrow's usual size
                group = [rows.set_column(0, "id", compute.replace_substring(rows["id"], MARK, f"{blocks + i:08d}")) for i in range(10)]
                writer.write_table(pa.concat_tables(group), row_group_size=10 * BLOCK_ROWS)
                blocks += 10
    else:
        with gzip.open(path, "wb", 1) if form == "csv.gz" else path.open("wb") as output:
            output.write(b"" if form == "ndjson" else HEADER)
            while blocks * len(text) < size:
                output.write(text.replace(MARK.encode(), b"%08d" % blocks))
                blocks += 1
    return blocks * BLOCK_ROWS


def jobs(form: str) -> dict[str, list[str]]:
    """Returns the names and flags of the exports from a format."""
    columns = [] if form == "parquet" else ["--columns", COLUMNS]
    if form == "csv.gz":
        return {"csv.gz to csv.zst": ["--format=csv", *columns, "--set=sinks.0.csv.compression=zstd"]}
    lines = {"lines": ["--from-format=lines", "--format=lines"]} if form == "csv" else {}
    return lines | {f"{form} to {target}": ["--from-format", form, "--format", target, *columns] for target in FORMATS}


def compare_sizes(b: Bench, job: str, flags: list[str], sources: dict[str, tuple[Path, int]]) -> Row:
    def correct(size: str) -> bool:
        header = job == "lines"  # is a line too
        return bool(json.loads(next(b.out.glob("_manifest-*.json")).read_text())["rows"] == sources[size][1] + header)

    # With these checkpoints, the small export also has a second file, which takes a few MiB more than the first.
    tools = {size: b.export("--from", path, "--to", b.out, "--checkpoint-bytes=64MiB", *flags) for size, (path, _) in sources.items()}
    samples = b.compare(tools, correct, 3)
    (small, large), peaks = sources, [median(sample.peak for sample in samples[size]) for size in sources]
    note = f"{peaks[0] / MIB:.0f} MiB for {small}"
    # A heap may grow by 8 MiB between two collections. Smaller sources do not fill the buffers.
    if b.options.scale >= 1 and max(peaks) > max(1.1 * min(peaks), min(peaks) + 8 * MIB):
        raise Failure(f"{job}: the peaks differ by more than 10%: {note}, and {peaks[1] / MIB:.0f} MiB for {large}")
    return Row(f"Memory, {job}, {large}", samples[large], note=f"Peaks at {note}")


def growth(b: Bench) -> Iterator[Row]:
    for form in [*FORMATS, "csv.gz"]:
        paths = {mib: b.work / f"{mib}.{form}" for mib in (b.size(256), b.size(2048))}
        sources = {f"{mib:,} MiB of input": (path, write_source(path, form, mib * MIB)) for mib, path in paths.items()}
        for job, flags in jobs(form).items():
            yield compare_sizes(b, job, flags, sources)
        for path in paths.values():
            path.unlink()


MANY_FILES_PEAK, STARTUP_PEAK, BYTES_PER_FILE = 256 * MIB, 56 * MIB, 2200


def many_files(b: Bench) -> Iterator[Row]:
    """Bounds the peak of a run of one file, what each further file adds, and their sum."""
    count = b.size(100_000)
    # Memory grows with the length of the paths, which must therefore not depend on TMPDIR.
    (b.work / "in").symlink_to(b.enter_context(TemporaryDirectory(dir="/tmp")))
    for i in range(count):
        (b.work / f"in/{i:06d}.csv").write_text(f"id,name\n{i},n{i}\n")
    limited = ["sh", "-c", 'ulimit -v 4000000 && exec "$@"', "sh"]
    command: Command = [*limited, b.binary(), "run", "--to", f"{b.out}/", "--format=parquet", "--state", b.state, "--quiet"]
    startup = b.compare({"one": [*command, "--from=in/000000.csv"]}, lambda _: parquet_rows(data_files(b.out)) == 1, 1)["one"][0].peak
    if startup > STARTUP_PEAK:
        raise Failure(f"the export of one file needed {startup / MIB:.0f} MiB")
    tools = {"without a key": [*command, "--from=in/*.csv"], "with a key": [*command, "--from=in/*.csv", "--key=1"]}
    for name, samples in b.compare(tools, lambda _: parquet_rows(data_files(b.out)) == count, 1).items():
        peak = max(sample.peak for sample in samples)
        per_file = (peak - startup) / count
        note = f"{per_file:,.0f} bytes per file above the {startup / MIB:.0f} MiB of one"
        if peak > MANY_FILES_PEAK or (b.options.scale >= 1 and per_file > BYTES_PER_FILE):
            raise Failure(f"the export {name} needed {peak / MIB:.0f} MiB, which is {note}")
        yield Row(f"{count:,} one-row CSV files to Parquet, {name}", samples, note=note)

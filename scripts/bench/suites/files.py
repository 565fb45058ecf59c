"""Conversions between local files."""

import filecmp
from collections.abc import Iterator

from ..datasets import Table, text_file
from ..harness import OURS, Bench, data_files
from ..programs import PEERS, Command, Failure, Packages, version
from ..results import MIB, Row, versus

FORMATS = {"csv": "CSV", "ndjson": "NDJSON", "ndjson-shuffled": "NDJSON with shuffled keys", "parquet": "Parquet"}
SHAPES = {"mixed": "mixed rows", "numeric": "rows of numbers", "wide": "rows of 500 columns", "strings": "rows of long strings"}
ONE_FILE = "--checkpoint-bytes=64GiB"
MEMORY_BOUND = 160 * MIB  # for the mixed table, with up to two threads


def convert(
    source: str,
    target: str,
    b: Bench,
    *,
    table: str = "mixed",
    rows: int = 1_000_000,
    threads: tuple[int, ...] = (2,),
    rounds: int = 5,
    pyarrow: bool = False,
    headline: bool = False,
) -> Iterator[Row]:
    """Every tool gets the column types and writes one file, Parquet with zstd. Only clinkctl syncs it."""
    data, form = Table(b, b.size(rows), table), source.removesuffix("-shuffled")
    packages = Packages("duckdb==2.0.1", "polars==2.2.0", "pyarrow==27.0.0")
    peers = ["DuckDB"] + ["Polars"] * (form != "ndjson") + ["pyarrow"] * pyarrow  # Polars cannot read decimals from NDJSON
    columns = [] if form == "parquet" else ["--columns", data.columns]
    ours = b.export("--from", data.file(source), "--from-format", form, *columns, "--format", target, "--to", b.out, ONE_FILE)
    arguments: Command = [form, data.file(source), target, b.out / f"peer.{target}", data.columns]
    sizes = {}

    def correct(tool: str) -> bool:
        sizes[tool] = sum(file.stat().st_size for file in data_files(b.out))
        return data.matches(data_files(b.out), target)

    for n in threads:
        tools: dict[str, Command] = {packages.label(peer): [packages.python, PEERS / "convert.py", peer, *arguments, str(n)] for peer in peers}
        samples = b.compare({OURS: ["env", f"GOMAXPROCS={n}", *ours, f"--workers={n}"], **tools}, correct, rounds, warm_up=True)
        peak = max(sample.peak for sample in samples[OURS])
        if table == "mixed" and peak > MEMORY_BOUND:
            raise Failure(f"clinkctl peaked at {peak / MIB:.0f} MiB; the bound is {MEMORY_BOUND // MIB} MiB")
        task = f"{FORMATS[source]} to {FORMATS[target]}"
        yield versus(
            f"{task}, {data.rows:,} {SHAPES[table]}, {n} thread{'s' * (n > 1)}",
            samples,
            note=f"{sizes[OURS] / 1e6:.1f} MB, {sizes[OURS] / min(sizes[tool] for tool in tools):.2f} of the smallest peer's",
            headline=task if headline and n == 2 else "",
        )


def passthrough(b: Bench) -> Iterator[Row]:
    mib = b.size(1024)
    source = text_file(b, mib)
    copy = 'cp "$0" "$1" && sync "$1" && sync -f "$1"'
    tools: dict[str, Command] = {
        OURS: b.export("--from", source, "--no-header", "--format=csv", "--to", b.out, ONE_FILE),
        f"`cp` and `sync` {version('cp', '--version')}": ["sh", "-c", copy, source, b.out / "copy"],
    }
    samples = b.compare(tools, lambda _: filecmp.cmp(source, data_files(b.out)[0], shallow=False), 9, warm_up=True)
    yield versus(f"CSV passthrough, {mib:,} MiB", samples)

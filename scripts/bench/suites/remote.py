"""One large file from S3 to Parquet on S3, through a proxy that delays each request but does not limit bandwidth."""

import shutil
from collections.abc import Iterator

from ..datasets import Table
from ..harness import OURS, RUN, Bench, data_files
from ..programs import PEERS, Command, Failure, Packages, run
from ..results import MIB, Row, versus
from .coordinator import LATENCY, start_proxy
from .files import FORMATS
from .uploads import start_s3

SOURCE_BYTES = 10**9
SAMPLE_ROWS = 200_000
MEMORY_BOUND = 256 * MIB
THREADS = "2"
DECODING = f"{OURS}, decoding"


def table_of_size(b: Bench, form: str, size: int) -> Table:
    """Returns a table that has about so many bytes in a format."""
    sample = Table(b, SAMPLE_ROWS).file(form)
    return Table(b, size * SAMPLE_ROWS // sample.stat().st_size)


def convert(form: str, b: Bench) -> Iterator[Row]:
    """clinkctl copies Parquet row groups by default, which the peers cannot, so it is also measured with declared columns."""
    packages = Packages("duckdb==2.0.0", "duckdb-extension-httpfs==2.0.0", "polars==2.2.0", "s5cmd==0.3.3")  # PyPI has no later httpfs
    data = table_of_size(b, form, b.size(SOURCE_BYTES))
    source, target = f"s3://bench/source.{form}", f"s3://bench/out/{RUN}"

    bucket = start_s3(b)
    run(packages.bin / "s5cmd", "--endpoint-url", b.env["AWS_ENDPOINT_URL"], "cp", data.file(form), source, env=b.env)
    b.env |= {"AWS_ENDPOINT_URL": start_proxy(b, b.work / "requests"), "AWS_ALLOW_HTTP": "true", "GOMAXPROCS": THREADS}
    b.env.pop("GOGC", None)  # it would turn off clinkctl's own tuning, and with it the bound on memory

    ours = b.export("--from", source, "--format=parquet", "--to", target, f"--workers={THREADS}")
    typed: Command = [*ours, "--columns", data.columns]
    tools: dict[str, Command] = {OURS: typed} if form == "csv" else {OURS: ours, DECODING: typed}
    variants = list(tools)
    for peer in ("DuckDB", "Polars"):
        tools[packages.label(peer)] = [packages.python, PEERS / "convert.py", peer, form, source, "parquet", f"{target}/peer.parquet", data.columns, THREADS]

    out = bucket / "out"
    samples = b.compare(tools, lambda _: data.matches(data_files(out)), 3, warm_up=True, before_run=lambda: shutil.rmtree(out, ignore_errors=True))

    task = f"{FORMATS[form]} on S3 to Parquet on S3 (versitygw, {LATENCY} per request), {data.file(form).stat().st_size / 1e6:,.0f} MB"
    for name in variants:
        yield versus(task + name.removeprefix(OURS), samples, name)

    peak = max(sample.peak for name in variants for sample in samples[name])
    if peak > MEMORY_BOUND:
        raise Failure(f"clinkctl peaked at {peak / MIB:.0f} MiB; the bound is {MEMORY_BOUND // MIB} MiB")

"""Commands that work on finished exports: verify and load."""

import json
import shutil
import sys
from collections.abc import Iterator

from ..datasets import Table, query, write_lines
from ..harness import OURS, RUN, Bench, data_files
from ..jobs import SMALL, Expected, duckdb_cli
from ..programs import ROOT, Command, need, run, version
from ..results import Row, versus


def exported(b: Bench, rows: int) -> tuple[Table, Command]:
    """Exports the mixed table to Parquet in lake/. Returns it, and the arguments that name the job."""
    data, state = Table(b, rows), b.work / "state"
    for directory in b.work / "lake", state:
        shutil.rmtree(directory, ignore_errors=True)

    settings = {"source": {"path": str(data.file())}, "sinks": [{"to": f"{b.work}/lake/", "format": "parquet"}]}
    job: Command = [write_lines(b.work / "mixed.yaml", [json.dumps(settings)]), "--state", state]
    run(b.binary(), "run", *job)
    return data, job


def verify(b: Bench) -> Iterator[Row]:
    """Each tool exits with an error if it finds a difference. DuckDB compares sums of the rows' hashes."""
    need("xxh128sum", "xxhash")
    peer, cli = duckdb_cli()
    for rows in b.size(1_000_000), SMALL:
        data, job = exported(b, rows)
        files = f"'{b.work}/lake/*.parquet'"
        digest = "(SELECT (count(*), sum(hash(t))) FROM {} t)"
        source = f"read_csv('{data.file()}', columns={Expected(f'FROM {files}').types})"
        same = f"SELECT if({digest.format(source)} = {digest.format(files)}, 'same', error('the rows differ'))"

        tools: dict[str, Command] = {OURS: [b.binary(), "verify", *job, "--source"], peer: [*cli, same]}
        yield versus(f"`verify --source` of CSV to Parquet, {rows:,} mixed rows", b.compare(tools, lambda _: True, 5, warm_up=True))

        sums = write_lines(b.work / "sums", [run("xxh128sum", *data_files(b.work / "lake"))])
        tools = {OURS: [b.binary(), "verify", *job, "--deep"], f"`xxh128sum` {version('xxh128sum', '--version')}": ["xxh128sum", "--check", sums]}
        yield versus(f"`verify --deep` of Parquet, {rows:,} mixed rows", b.compare(tools, lambda _: True, 5, warm_up=True))


def load(b: Bench) -> Iterator[Row]:
    """The shipped loader fills a DuckDB database, beside one statement that keeps no record of the load."""
    peer, cli = duckdb_cli()
    database = b.out / "warehouse.duckdb"
    attach = f"ATTACH '{database}' AS w"

    for rows in b.size(1_000_000), SMALL:
        exported(b, rows)
        loader: Command = [sys.executable, ROOT / "configs/loaders/to-duckdb.py", database]
        tools: dict[str, Command] = {
            OURS: [b.binary(), "load", f"{b.work}/lake/", f"--loader=l{RUN}", "--state", b.state, "--", *loader],
            peer: [*cli, f"{attach}; CREATE TABLE w.mixed AS FROM '{b.work}/lake/*.parquet'"],
        }

        def correct(_: str, rows: int = rows) -> bool:
            return query(f"{attach}; SELECT count(*) FROM w.mixed") == (rows,)

        yield versus(f"`load` into DuckDB, {rows:,} mixed rows", b.compare(tools, correct, 5, warm_up=True))

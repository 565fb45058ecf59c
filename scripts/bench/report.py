"""Writes the table and the chart of the performance page."""

from collections.abc import Iterable
from pathlib import Path
from statistics import median

from .programs import ROOT, Failure
from .results import MIB, Origin, Ratio, Result, Row

PAGE = ROOT / "docs/performance.md"
BEGIN, END = "<!-- begin scripts/bench/run -->", "<!-- end scripts/bench/run -->"
HEADER = "| Task | Wall s | CPU s | Peak MiB | Peer | Wall ratio | CPU ratio | Runs | Notes |\n|---|--:|--:|--:|---|---|---|--:|---|"
METHOD = """Measured at commit {0.commit} on {0.cores} cores ({0.processor}), which any server shares.
Times and peak memory are clinkctl's, as medians of whole processes; CPU time excludes servers. The tools run in turn, and an independent
reader checks their output. A ratio is clinkctl's time divided by the best peer's in the same round, so lower is better: the median,
with the range in parentheses. The CPU ratio names its peer if that is a different one."""


def seconds(value: float) -> str:
    return f"{value:.{3 if value < 0.1 else 2 if value < 10 else 1}f}"


def ratio_cell(ratio: Ratio, row: Row) -> str:
    return f"{ratio.median:.2f}" + (f" ({ratio.low:.2f}–{ratio.high:.2f})" if len(row.ours) > 1 else "")


def table_line(row: Row) -> str:
    wall, cpu, peak = map(median, zip(*row.ours))
    comparison = ["", "", ""]
    if row.peers:
        by_wall, by_cpu = row.ratio("wall"), row.ratio("cpu")
        other = "" if by_cpu.peer == by_wall.peer else f", {by_cpu.peer}"
        comparison = [by_wall.peer, ratio_cell(by_wall, row), ratio_cell(by_cpu, row) + other]
    return f"| {' | '.join([row.task, seconds(wall), seconds(cpu), f'{peak / MIB:.0f}', *comparison, str(len(row.ours)), row.note])} |"


def common_origin(results: dict[str, Result]) -> Origin:
    names: dict[Origin, list[str]] = {}
    for name, result in results.items():
        names.setdefault(result.origin, []).append(name)
    if len(names) > 1 or any(origin.modified for origin in names):
        lines = [f"\n  {o.commit}{' with uncommitted changes' * o.modified}, {o.cores} cores, {o.processor}: {' '.join(n)}" for o, n in names.items()]
        raise Failure("the results must be of one commit and one machine; run the others again, or delete their files:" + "".join(lines))
    return next(iter(names))


def write(results: dict[str, Result], required: Iterable[str], page: Path = PAGE) -> None:
    """Replaces the text between the page's markers, and the chart beside the page."""
    from . import chart  # importing matplotlib takes a second

    if missing := [name for name in required if name not in results]:
        raise Failure(f"some results are missing; run: scripts/bench/run {' '.join(missing)}")
    origin = common_origin(results)
    before, _, rest = page.read_text().partition(BEGIN)
    _, found, after = rest.partition(END)
    if not found:
        raise Failure(f"{page} has no place for the table; add the lines {BEGIN} and {END}, and run scripts/bench/run --report")
    rows = [row for result in results.values() for row in result.rows]
    page.write_text("\n".join([before + BEGIN, "", METHOD.format(origin), "", HEADER, *map(table_line, rows), "", END + after]))
    chart.draw([row for row in rows if row.headline], origin, page.with_suffix(".svg"))
    print(f"Wrote {page} and {page.with_suffix('.svg').name}")

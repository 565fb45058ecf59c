"""Compares clinkctl with other tools. Needs Linux, Go, apt and two idle cores.

Without names, runs those benchmarks of the release set that have no result for this commit yet,
which takes up to an hour, and then rewrites the table and the chart of docs/performance.md.
With names, runs these and stores their results for --report.
Fails on wrong output or excessive memory, never on time.
"""

import argparse
import os
import signal
import sys
import tempfile
import textwrap
import time
import traceback
from pathlib import Path

from . import report, results
from .harness import Bench, Options
from .programs import Failure, isolate_environment
from .suites import ALL, EXTRAS, RELEASE


def parse_arguments() -> argparse.Namespace:
    sets = {"Release set": RELEASE, "Only by name": EXTRAS}
    names = "\n\n".join(textwrap.fill(f"{title}: {', '.join(names)}", 100, break_on_hyphens=False) for title, names in sets.items())
    parser = argparse.ArgumentParser("scripts/bench/run", description=__doc__, epilog=names, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--report", action="store_true", help="rewrite the table and the chart; without names, run nothing")
    default = Path(os.environ["CLINKCTL_TEST_CACHE"], "bench-results")
    parser.add_argument("--results", type=Path, default=default, metavar="DIR", help="default: %(default)s")
    trial = parser.add_argument_group("trials, whose results are printed but not stored")
    trial.add_argument("--quick", action="store_true", help="the same as --scale 0.01 --repetitions 1")
    trial.add_argument("--scale", type=float, default=1.0, help="multiply the size of the data")
    trial.add_argument("--repetitions", type=int, metavar="N")
    trial.add_argument("--binary", type=os.path.abspath, help="use this instead of building clinkctl")
    args = parser.parse_args()
    args.options = Options(0.01, 1, args.binary) if args.quick else Options(args.scale, args.repetitions, args.binary)
    args.trial = args.options != Options()
    if unknown := [name for name in args.names if name not in ALL]:
        parser.error(f"unknown benchmark {unknown[0]}; see --help for the list")
    if args.trial and args.report:
        parser.error("a trial cannot be reported; run --report on its own")
    return args


def run_benchmarks(names: list[str], args: argparse.Namespace, origin: results.Origin) -> None:
    """Runs every benchmark, even if an earlier one fails."""
    failed = []
    with tempfile.TemporaryDirectory(prefix="clinkctl-bench-") as shared:
        for name in names:
            print(f"== {name}", flush=True)
            began, rows = time.monotonic(), []
            if not args.trial:
                results.path(args.results, name).unlink(missing_ok=True)
            try:
                with Bench(Path(shared), args.options) as bench:
                    for row in ALL[name](bench):
                        print(report.table_line(row), flush=True)
                        rows.append(row)
                if not args.trial:
                    results.save(args.results, name, results.Result(origin, rows))
            except Exception as error:  # noqa: BLE001 (reported here, and in the exit code)
                print(error if isinstance(error, Failure) else traceback.format_exc(), file=sys.stderr)
                failed.append(name)
            print(f"{name} took {time.monotonic() - began:.0f} s\n", flush=True)
    if failed:
        raise Failure(f"failed: {' '.join(failed)}")


def main() -> None:
    args = parse_arguments()
    isolate_environment()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that the servers are stopped
    origin, names = results.current_origin(), args.names
    if not names and not args.report:
        done = {} if args.trial else results.load(args.results, RELEASE)
        names = [name for name in RELEASE if name not in done or done[name].origin != origin]
        args.report = not args.trial
    if args.report and names and origin.modified:
        raise Failure("the code has uncommitted changes, so its results cannot be reported; commit them first")
    run_benchmarks(names, args, origin)
    if args.report:
        report.write(results.load(args.results, ALL), RELEASE)


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(str(failure))

"""The rows of the upsert benchmark, and what a server provides for it."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass


class Workload:
    """A CSV file with the IDs from 1 to count."""

    def __init__(self, directory: str, count: int, constraints: bool = False) -> None:
        self.constraints = constraints
        self.directory, self.count, self.csv = directory, count, f"{directory}/rows.csv"
        with open(self.csv, "w") as f:
            f.write("id,name,email,balance,updated\n")
            f.writelines(",".join(row) + "\n" for row in self.rows())

    def rows(self) -> Iterator[tuple[str, ...]]:
        for i in range(1, self.count + 1):
            yield str(i), f"name {i}", f"user{i}@example.com", f"{i * 7919 % 100000}.{i % 100:02}", f"2026-01-{i % 28 + 1:02} 12:{i % 60:02}:00"


@dataclass
class Target:
    flags: list[str]  # --to and --table
    baseline: list[str]  # the command to compare with
    reset: Callable[[], object]  # leaves only the even IDs, with other values
    checksum: Callable[[], str]  # the number of rows, white space, and a digest of their values

"""Writes and reads workbooks as a peer's users would.

workbook.py write WRITER CSV TARGET COLUMNS
workbook.py read SOURCE TARGET
"""

import csv
import sys
from collections.abc import Callable, Iterator
from datetime import date, datetime

PARSERS: dict[str, Callable[[str], object]] = {"string": str, "date": date.fromisoformat, "timestamp": datetime.fromisoformat}
FORMAT_CODES: dict[type, str] = {date: "yyyy-mm-dd", datetime: "yyyy-mm-dd hh:mm:ss.000"}


def typed_rows(source: str, columns: str) -> Iterator[list[object]]:
    """Yields the header, and then the rows with the values that a spreadsheet would hold."""
    from convert import parse_columns

    parsers = [PARSERS.get(kind, float) for kind in parse_columns(columns).values()]
    with open(source, newline="", encoding="utf-8") as file:
        records = csv.reader(file)
        yield list(next(records))
        for record in records:
            yield [parse(field) if field else None for parse, field in zip(parsers, record, strict=True)]


def with_xlsxwriter(rows: Iterator[list[object]], target: str) -> None:
    """Writes shared strings, as Excel does."""
    import xlsxwriter

    with xlsxwriter.Workbook(target) as book:
        sheet = book.add_worksheet()
        formats = {kind: book.add_format({"num_format": code}) for kind, code in FORMAT_CODES.items()}
        for number, row in enumerate(rows):
            for column, value in enumerate(row):
                sheet.write(number, column, value, formats.get(type(value)))


def with_openpyxl(rows: Iterator[list[object]], target: str) -> None:
    """Writes inline strings, as streaming writers do."""
    import openpyxl

    book = openpyxl.Workbook(write_only=True)
    sheet = book.create_sheet()
    for row in rows:
        sheet.append(row)
    book.save(target)


def with_polars(source: str, target: str) -> None:
    import polars

    polars.read_excel(source, engine="calamine").write_parquet(target, compression="zstd")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["write", writer, source, target, columns]:
            write = {"XlsxWriter": with_xlsxwriter, "openpyxl": with_openpyxl}[writer]
            write(typed_rows(source, columns), target)
        case ["read", source, target]:
            with_polars(source, target)
        case _:
            sys.exit(__doc__)

"""Checks a workbook that clinkctl has written from the rows that this script prints.

written.py rows              prints the rows as NDJSON
written.py check FILE        checks the workbook as clinkctl wrote it
written.py check-saved FILE  checks it after LibreOffice has opened and saved it
written.py count FILE...     prints the number of rows below the headers, which must be numbered from 1
"""

import json
import sys
from datetime import datetime, time

import openpyxl
from openpyxl.utils.escape import unescape

SAME = object()

# Each column's name, the value in the source, and the value of its cell.
CELLS = [
    ("int", -999999999999999, SAME),
    ("big", 9007199254740993, "9007199254740993"),
    ("price", "-129.70", -129.7),
    ("wide", "12345678901234.56", "12345678901234.56"),
    ("float", 0.125, SAME),
    ("nan", "NaN", SAME),
    ("flag", True, SAME),
    ("day", "1900-03-01", datetime(1900, 3, 1)),
    ("early", "1900-02-28", SAME),
    ("clock", "13:30:00", time(13, 30)),
    ("at", "2026-11-30 13:30:00.123", datetime(2026, 11, 30, 13, 30, 0, 123000)),
    ("fine", "2026-11-30 13:30:00.123456", datetime(2026, 11, 30, 13, 30, 0, 123000)),  # openpyxl rounds it
    ("zoned", "2026-11-30T23:30:00-05:00", datetime(2026, 12, 1, 4, 30)),
    ("=formula", "=1+1", SAME),
    ("zeros", "007", SAME),
    ("spaces", "  a\tb ", SAME),
    ("lines", "a\nb", SAME),
    ("markup", '<a href="b">&amp;</a> 😀', SAME),
    ("control", "a\x01b", SAME),
    ("escape", "a_x0041_b", SAME),
    ("pos_x1_a", "pos_x1_xff_ a", SAME),
    ("longest", "x" * 32767, SAME),
    ("nothing", None, SAME),
    ("nested", {"a": [1, None]}, '{"a":[1,null]}'),
]


def check(path: str, saved: bool) -> None:
    sheet = openpyxl.load_workbook(path).active
    assert sheet.title == "R&D", sheet.title
    if not saved:  # without a window, LibreOffice saves no frozen panes, whoever wrote the file
        assert sheet.freeze_panes == "A2", sheet.freeze_panes
    header, row = sheet.iter_rows()
    assert [cell.value for cell in header] == [name for name, _, _ in CELLS]
    assert all(cell.font.bold and cell.data_type == "s" for cell in header)

    cells = {}
    for (name, given, want), cell in zip(CELLS, row, strict=True):
        want = given if want is SAME else want
        if saved and want is True:  # LibreOffice saves every Boolean as a formula
            assert cell.value == "=TRUE()", cell.value
            continue
        got = cell.value
        # openpyxl leaves the escapes of inline strings, and of control characters, to its caller.
        if name == "control" or (name == "escape" and not saved):
            got = unescape(got)
        assert got == want and type(got) is type(want), (name, got, want)
        assert cell.data_type != "f", name
        cells[name] = cell

    assert cells["price"].number_format == "0.00", cells["price"].number_format
    assert sheet.column_dimensions[cells["at"].column_letter].width > len("2026-11-30 13:30:00.123")


def count(paths: list[str]) -> None:
    numbers: list[int] = []
    for path in paths:
        sheet = openpyxl.load_workbook(path, read_only=True).active
        numbers += [row[0] for row in sheet.iter_rows(min_row=2, values_only=True)]
    assert sorted(numbers) == list(range(1, len(numbers) + 1))
    print(len(numbers))


command, *files = sys.argv[1:]
if command == "rows":
    print(json.dumps({name: given for name, given, _ in CELLS}))
elif command == "count":
    count(files)
else:
    check(files[0], saved=command == "check-saved")

"""Writes the test workbooks to the current directory."""

from collections.abc import Sequence
from datetime import date, datetime, time, timedelta

import xlsxwriter
from openpyxl import Workbook
from openpyxl.utils.datetime import CALENDAR_MAC_1904
from openpyxl.worksheet.table import Table

DAY = date(2026, 11, 30)
MOMENT = datetime.fromisoformat("2026-11-30 23:59:58.250")
VALUES = {
    "day": (DAY, "mm-dd-yy"),
    "german": (DAY, "[$-407]d\\. mmmm yyyy;@"),
    "japanese": (DAY, '[$-411]ggge"年"m"月"d"日"'),
    "old": (date(1850, 1, 2), "yyyy-mm-dd"),
    "moment": (MOMENT, "m/d/yy h:mm"),
    "time": (time(13, 30), "h:mm AM/PM"),
    "duration": (timedelta(hours=36, minutes=5), "[h]:mm:ss"),
    "zip": (501, "00000"),
    "code": ("007", "@"),
    "id": (1234567890123450, "General"),
    "sum": (0.1 + 0.7, "General"),
    "share": (0.125, "0%"),
    "price": (-1234.5, '#,##0.00 "USD";[Red](#,##0.00)'),
    "paid": (True, "General"),
    "note": ('a,"b"\n\\!é', "General"),
}


def book(*rows: Sequence[object]) -> Workbook:
    result = Workbook()
    for row in rows:
        result.active.append(row)
    return result


values = book(list(VALUES))
for column, (value, code) in enumerate(VALUES.values(), 1):
    values.active.cell(2, column, value).number_format = code
values.save("values.xlsx")
values.epoch = CALENDAR_MAC_1904
values.save("values1904.xlsx")

report = book(
    [None, "Sales"],
    [],
    [None, "region", "note", "n"],
    [None, "north", "two\nlines", 1],
    [None, None, "x", 2],
    [],
    [None, "south", None, "#N/A"],
    [None, "Total", None, 3],
)
report.active.merge_cells("B1:D1")
report.active.merge_cells("B4:B5")
report.active["H20"].number_format = "0.00"
report.save("report.xlsx")

sheets = book(["id"], [1])
sheets.create_sheet("Blank", 0)
other = sheets.create_sheet("2026")
other.append(["id"])
other.append([2])
sheets.save("two.xlsx")
other.sheet_state = "hidden"
sheets.save("hidden.xlsx")

book().save("empty.xlsx")
book(["id", "=A1"], [1, 2]).save("header.xlsx")
book([1, None, "a"], [2, None, "b"]).save("bare.xlsx")
book(["id", "at"], [1, DAY], [2, MOMENT], [3, DAY]).save("plain.xlsx")
book(["n", "twice", "blank"], [2, "=A2*2", '=""']).save("formulas.xlsx")

with xlsxwriter.Workbook("placeholder.xlsx") as written:
    written.add_worksheet().write_column(0, 0, ["n", "=1+1"])

with xlsxwriter.Workbook("manual.xlsx") as written:
    written.set_calc_mode("manual")
    manual = written.add_worksheet()
    manual.write_column(0, 0, ["n", "=1+1"])
    manual.write_array_formula("A3:A4", "{=B1:B2}")
    manual.write_formula("A5", "=3+4", None, 7)


def calculated(name: str, *rows: list[object]) -> None:
    """Saves rows in which a tuple is a formula and its result."""
    with xlsxwriter.Workbook(name) as target:
        sheet = target.add_worksheet()
        for r, row in enumerate(rows):
            for c, cell in enumerate(row):
                if isinstance(cell, tuple):
                    sheet.write_formula(r, c, cell[0], None, cell[1])
                else:
                    sheet.write(r, c, cell)


MIDNIGHT = datetime.combine(DAY, time())
NAMES = ["code", "n", "day", "at"]
book(NAMES, ["4000.10", 1, DAY, MOMENT], ["4000.1", "2"]).save("night1.xlsx")
book(NAMES, ["01067", "3", MIDNIGHT, DAY]).save("night2.xlsx")
book(NAMES, ["1", 4, MOMENT, DAY]).save("night3.xlsx")
calculated("due1.xlsx", ["due"], [("=1000.1-1000", 1000.1 - 1000)])
calculated("due2.xlsx", ["due"], [("=1/3", 1 / 3)])
book([], ["Vendors"], ["name", "city"], ["a", "b"]).save("title.xlsx")
book(["eur", "n", "rate"], ["1.250,50", "1.200", 1.125], ["19,99", 3, 2]).save("local.xlsx")
book(["id", "n"], ["a", 10], ["b", 25], ["Total Q4", 35], [], ["By Ann"]).save("note.xlsx")
calculated("sum.xlsx", ["id", "n"], ["a", 1], ["b", 2], [None, ("=SUM(B2:B3)", 3)])

merged = book(["item", "freight", "tax"], ["a", 50, 1], ["b", None, 7], ["c", 99, 2], ["d", 5, 6])
merged.active.merged_cells.add("B2:B4")
merged.active.merged_cells.add("B5:C5")
merged.save("merged.xlsx")
stacked = book(["region", "sales", None], [None, "q1", "q2"], ["North", 1, 2], ["South", 3, 4])
stacked.active.merge_cells("A1:A2")
stacked.active.merge_cells("B1:C1")
stacked.save("stacked.xlsx")

counted = book(["name", "age"], ["Ann", 30], ["Bob", 41], ["Mean", 35.5])
counted.active.add_table(Table(displayName="People", ref="A1:B4", totalsRowCount=1))
counted.save("table.xlsx")
book(["Sales"], ["Thousands"], ["region", 2024, 2025], ["North", 1, 2], ["South", 3, 4]).save("years.xlsx")
book(["Sales"], ["Period", "January"], [], ["id", "day", "eur"], [1, "Mon", 5], [2, "Tue", 6]).save("label.xlsx")
book(["id", "name"], [1, "Ann"], [2, "Bob"], [], ["Source: ledger"]).save("source.xlsx")

for key, price, code in (1, 20, "0.00"), (2, 19.99, "0.00"), (3, 21, "General"):
    prices = book(["id", "price"], [key, price])
    prices.active["B2"].number_format = code
    prices.save(f"price{key}.xlsx")

"""Writes the workbooks in this folder. Needs openpyxl and XlsxWriter."""
from datetime import datetime, time, timedelta

import openpyxl
import xlsxwriter

AT = datetime(2027, 6, 1, 10)
CELLS = [
    (" Café & <bar>", "General"), ("007", "@"), (AT, "d-mmm"), (AT, "mm-dd-yy"), (time(10, 30), "h:mm"),
    (timedelta(hours=36), "[h]:mm"), (123456789012345, "#,##0"), (123, "00000"), (123456789012345678, "0"),
    (True, "General"), ("=1+1", "General"),
]

for name, options in {"xlsxwriter": {}, "xlsxwriter-1904-inline": {"date_1904": True, "constant_memory": True}}.items():
    with xlsxwriter.Workbook(name + ".xlsx", options) as book:
        old, sheet, _ = (book.add_worksheet(title) for title in ("Old", "Users", "Notes"))
        sheet.activate()
        old.hide()
        for column, (value, code) in enumerate(CELLS):
            sheet.write(0, column, value, book.add_format({"num_format": code}))
        sheet.set_row(2, options={"hidden": True})
        sheet.write_rich_string("B3", "u", book.add_format({"bold": True}), "1")

for name, iso in {"openpyxl": False, "openpyxl-iso": True}.items():
    book = openpyxl.Workbook(iso_dates=iso)
    old, sheet, _ = book.active, book.create_sheet("Users"), book.create_sheet("Notes")
    book.active, old.title, old.sheet_state = 1, "Old", "hidden"
    for column, (value, code) in enumerate(CELLS):
        sheet.cell(1, column + 1, value).number_format = code
    sheet["B3"], sheet.row_dimensions[3].hidden = "u1", True
    book.save(name + ".xlsx")

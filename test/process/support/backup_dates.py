"""Reads and changes the date in a backup, as common/backup_date.h defines it."""
from pathlib import Path

AT_DATE = 102


def date_of(path):
    return int.from_bytes(Path(path).read_bytes()[AT_DATE:AT_DATE + 6], "little") / 1000


def set_date(path, seconds):
    """With 0, the file becomes what earlier releases wrote."""
    remainder = milliseconds = int(seconds * 1000)
    for _ in range(48):
        remainder = (remainder >> 1) ^ (0x82F63B78 if remainder & 1 else 0)
    with open(path, "r+b") as file:
        file.seek(AT_DATE)
        file.write(milliseconds.to_bytes(6, "little") + remainder.to_bytes(4, "little"))

#!/usr/bin/python3
"""Builds a Python wheel from the contents of a directory, and adds the RECORD file:

    deploy/release/wheel.py DIR FILE.whl

$SOURCE_DATE_EPOCH sets the file timestamps, so the output is reproducible.
"""

from __future__ import annotations

import base64
import hashlib
import os
import sys
import time
import zipfile
from pathlib import Path


def record_line(name: str, data: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest())
    return f"{name},sha256={digest.decode().rstrip('=')},{len(data)}\n"


def make_wheel(folder: Path, wheel: Path, epoch: int) -> None:
    files = {
        path.relative_to(folder).as_posix(): path.read_bytes()
        for path in folder.rglob("*")
        if path.is_file()
    }
    # The package's metadata comes last, so that tools can append to it.
    names = sorted(files, key=lambda name: (".dist-info/" in name, name))
    record = next(folder.glob("*.dist-info")).name + "/RECORD"
    lines = [record_line(name, files[name]) for name in names]
    files[record] = "".join([*lines, f"{record},,\n"]).encode()
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED, compresslevel=9) as z:
        for name in [*names, record]:
            info = zipfile.ZipInfo(name, time.gmtime(epoch)[:6])
            info.external_attr = 0o100644 << 16
            z.writestr(info, files[name], zipfile.ZIP_DEFLATED)


make_wheel(Path(sys.argv[1]), Path(sys.argv[2]), int(os.environ["SOURCE_DATE_EPOCH"]))

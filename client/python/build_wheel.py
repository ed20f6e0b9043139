"""Builds the package for `pip install ./client/python`, without other packages.

The wheel includes the shared library if there is one: $COFRE_LIBRARY, or the one built
by `make libraries` in this checkout. Otherwise the package uses the system library."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import time
from pathlib import Path
from typing import Optional

SONAME = "libcofre.so.0"
HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
BUILT = ROOT / "build" / "wheel" / SONAME


def _library() -> Optional[Path]:
    named = os.environ.get("COFRE_LIBRARY")
    path = Path(named) if named else BUILT
    return path if path.is_file() else None


def _license(library: Optional[Path]) -> bytes:
    """What is linked into the library is known only for this checkout's build."""
    if library != BUILT:
        return (ROOT / "LICENSE").read_bytes()
    return subprocess.check_output(
        [ROOT / "deploy/release/notices.sh", "--wheel", ROOT / "build"]
    )


def build_wheel(
    wheel_directory: str,
    config_settings: object = None,
    metadata_directory: Optional[str] = None,
) -> str:
    """Called by pip, as PEP 517 defines. Returns the name of the file."""
    version = (ROOT / "VERSION").read_text().strip()
    library = _library()
    system = sysconfig.get_platform().replace("-", "_").replace(".", "_")
    tag = f"py3-none-{system if library else 'any'}"
    name = f"cofre-{version}-{tag}.whl"
    with tempfile.TemporaryDirectory() as folder:
        package = Path(folder, "cofre")
        info = Path(folder, f"cofre-{version}.dist-info")
        shutil.copytree(
            HERE / "cofre", package, ignore=shutil.ignore_patterns("__pycache__")
        )
        if library:
            shutil.copyfile(library, package / SONAME)
        info.mkdir()
        (info / "LICENSE").write_bytes(_license(library))
        (info / "METADATA").write_text(
            f"Metadata-Version: 2.1\nName: cofre\nVersion: {version}\n"
            "Summary: Client for cofre and etcd clusters\nRequires-Python: >=3.9\n"
        )
        (info / "WHEEL").write_text(
            "Wheel-Version: 1.0\nGenerator: cofre\n"
            f"Root-Is-Purelib: {str(not library).lower()}\nTag: {tag}\n"
        )
        wheel = Path(wheel_directory, name)
        subprocess.run(
            [sys.executable, ROOT / "deploy/release/wheel.py", folder, wheel],
            env={"SOURCE_DATE_EPOCH": str(int(time.time())), **os.environ},
            check=True,
        )
    return name

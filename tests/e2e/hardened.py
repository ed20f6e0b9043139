"""Runs a program under the system call filter of a systemd unit.

    hardened.py UNIT PROGRAM ARGUMENTS...

The filter is stricter than the unit's: it also lacks two groups that hardened units
often remove, and a forbidden call kills the process instead of failing.
"""
import ctypes
import os
import re
import subprocess
import sys

KILL_PROCESS, ALLOW = 0x80000000, 0x7FFF0000
REMOVED = ["@privileged", "@resources"]


def read_groups() -> dict[str, list[str]]:
    """The members of each of systemd's groups, which may be groups themselves."""
    text = subprocess.run(
        ["systemd-analyze", "syscall-filter"], capture_output=True, check=True, text=True
    ).stdout
    return {
        name: re.findall(r"^ +([@\w-]+)$", body, re.M)
        for name, body in re.findall(r"^(@\S+)\n((?: .*\n)*)", text, re.M)
    }


def expand(names: list[str], groups: dict[str, list[str]]) -> set[str]:
    """The system calls that the names stand for."""
    calls = set()
    for name in names:
        calls |= expand(groups[name], groups) if name.startswith("@") else {name}
    return calls


def main() -> None:
    """Installs the filter and becomes the program."""
    groups = read_groups()
    with open(sys.argv[1], encoding="utf-8") as unit:
        allowed = " ".join(re.findall(r"^SystemCallFilter=(.*)", unit.read(), re.M)).split()
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ctypes.c_uint32(KILL_PROCESS)))
    for call in expand(allowed, groups) - expand(REMOVED, groups):
        number = seccomp.seccomp_syscall_resolve_name(call.encode())
        if number >= 0:
            seccomp.seccomp_rule_add(rules, ALLOW, number, 0)
    if seccomp.seccomp_load(rules) != 0:
        sys.exit("cannot install the filter")
    os.execv(sys.argv[2], sys.argv[2:])


main()

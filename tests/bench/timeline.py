#!/usr/bin/env python3
"""Splits the latency of writes into steps, from a trace of system calls.

    perf script -F pid,time,event | timeline.py LABEL MEMBER LEADER PID...

MEMBER is the process that gets the requests. Any process that is not listed is the client.
Prints the median of each step in microseconds, for the writes that overlap no other.
"""

import statistics
import sys
from typing import NamedTuple

QUIET_SECONDS = 0.003
SENDS = {"enter_sendto", "enter_sendmsg"}
RECEIVES = {"exit_read", "exit_recvfrom"}
SYNCED = {"exit_fdatasync"}


class Event(NamedTuple):
    pid: str
    time: float
    name: str


def split(events: list[Event], member: str, leader: str, servers: set[str]) -> list[float]:
    """The durations of the steps; none if the events are not those of one write."""
    client = {e.pid for e in events} - servers
    syncs = [e for e in events if e.name in SYNCED]
    if len(syncs) != len(servers) or events[0].pid not in client:
        return []
    times = [events[0].time]

    def reach(pids: set[str], names: set[str]) -> None:
        times.append(next(e.time for e in events if e.time >= times[-1] and e.pid in pids and e.name in names))

    try:
        reach({member}, RECEIVES)
        reach({member}, SENDS)
        reach({leader}, SENDS)
        times.append([e.time for e in events if e.name.startswith("enter_pwrite")][1])
        times.append(syncs[1].time)
        reach({leader}, SENDS)
        if member != leader:
            reach({member}, RECEIVES)
            reach({member}, SENDS)
            del times[-2]
        else:
            times.append(times[-1])
        reach(client, RECEIVES)
    except (StopIteration, IndexError):
        return []
    return [after - before for before, after in zip(times, times[1:])]


def main() -> None:
    label, member, leader, *servers = sys.argv[1:]
    bursts: list[list[Event]] = []
    for line in sys.stdin:
        pid, time, name = line.split()
        event = Event(pid, float(time.rstrip(":")), name.removeprefix("syscalls:sys_").rstrip(":"))
        if not bursts or event.time - bursts[-1][-1].time > QUIET_SECONDS:
            bursts.append([])
        bursts[-1].append(event)
    writes = [steps for burst in bursts if (steps := split(burst, member, leader, set(servers)))]
    if not writes:
        sys.exit(f"timeline: the trace of '{label}' has no complete write")
    print(f"{label}:", *(f"{statistics.median(step) * 1e6:.0f}" for step in zip(*writes)), f"of {len(writes)} writes")


if __name__ == "__main__":
    main()

#!/usr/bin/env python3
"""Splits the latency of requests into steps, from a trace of system calls.

    perf script -F pid,time,event | timeline.py write|read MEMBER LEADER PID...

MEMBER is the process that gets the requests. Any process that is not listed is the client.
Prints the median of each step in microseconds, for the requests that overlap no other.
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


def split(events: list[Event], is_write: bool, member: str, leader: str, servers: set[str]) -> list[float]:
    """The durations of the steps; none if the events are not those of one request."""
    client = {e.pid for e in events} - servers
    syncs = [e for e in events if e.name in SYNCED]
    if len(syncs) != (len(servers) if is_write else 0) or events[0].pid not in client:
        return []
    times = [events[0].time]

    def find(after: float, pids: set[str], names: set[str]) -> float:
        return next(e.time for e in events if e.time >= after and e.pid in pids and e.name in names)

    def reach(pids: set[str], names: set[str]) -> None:
        times.append(find(times[-1], pids, names))

    def reach_reply(pids: set[str], takes_place: bool) -> None:
        times.append(find(find(times[-1], pids, RECEIVES), pids, SENDS) if takes_place else times[-1])

    try:
        reach({member}, RECEIVES)
        reach({member}, SENDS)
        reach_reply({leader}, member != leader)
        if is_write:
            times += [[e.time for e in events if e.name.startswith("enter_pwrite")][1], syncs[1].time]
            reach({leader}, SENDS)
        else:
            reach_reply(servers - {leader}, member == leader)
            times.append(times[-1])
            reach_reply({leader}, member == leader)
        reach_reply({member}, member != leader)
        reach(client, RECEIVES)
    except (StopIteration, IndexError):
        return []
    return [after - before for before, after in zip(times, times[1:])]


def main() -> None:
    kind, member, leader, *servers = sys.argv[1:]
    bursts: list[list[Event]] = []
    for line in sys.stdin:
        pid, time, name = line.split()
        event = Event(pid, float(time.rstrip(":")), name.removeprefix("syscalls:sys_").rstrip(":"))
        if not bursts or event.time - bursts[-1][-1].time > QUIET_SECONDS:
            bursts.append([])
        bursts[-1].append(event)
    requests = [steps for burst in bursts if (steps := split(burst, kind == "write", member, leader, set(servers)))]
    if not requests:
        sys.exit(f"timeline: the trace has no complete {kind}")
    print(*(f"{statistics.median(step) * 1e6:.0f}" for step in zip(*requests)), f"of {len(requests)} requests")


if __name__ == "__main__":
    main()

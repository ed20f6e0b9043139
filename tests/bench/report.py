#!/usr/bin/env python3
"""Writes the figures of `make bench BENCH=report` into the manual.

    report.py OUTPUT-OF-THE-RUN PAGE...

A page has each table between `<!-- figures: NAME -->` and `<!-- end -->`. With
TABLES="NAME...", only those are written. The chart goes next to the first page.
"""

import math
import os
import re
import sys
from pathlib import Path
from typing import Callable

import chart

Row = list[str]

# The positions of the numbers that follow a label.
RATE, CPU, P50, P99, MIB = range(5)


class Run:
    """The output of the benchmark: lines of a server's name, a label and numbers."""

    def __init__(self, text: str) -> None:
        self.lines = [" ".join(line.split()) for line in text.splitlines()]

    def has(self, start: str) -> bool:
        return any(line.startswith(start) for line in self.lines)

    def rest(self, start: str) -> str:
        for line in self.lines:
            if line.startswith(start):
                return line[len(start) :]
        sys.exit(f"report: the run has no line that begins with '{start}'")

    def number(self, start: str, position: int = 0) -> float:
        numbers = re.findall(r"(?<![\w.])-?\d+(?:\.\d+)?(?![\w.])", self.rest(start))
        return float(numbers[position])

    def one(self, start: str, position: int = 0) -> str:
        return rounded(self.number(start, position))

    def both(self, label: str, position: int = 0) -> Row:
        return [self.one(server + label, position) for server in ("cofre", "etcd")]

    def pair(self, label: str, position: int = 0) -> str:
        return " / ".join(self.both(label, position))


def rounded(number: float) -> str:
    """Two significant digits below 10, three above: the machine allows no more."""
    if number == 0:
        return "0"
    digits = (1 if abs(number) < 10 else 2) - math.floor(math.log10(abs(number)))
    return f"{round(number, digits):,.{max(digits, 0)}f}"


def real(run: Run) -> list[Row]:
    rows = [["Load", "Requests/s", "CPU, µs", "p99, ms", "Memory, MiB", "Bottleneck"]]
    for text, label in [
        ("put", " put on random keys"),
        ("linearizable get", " get on random keys"),
        ("half gets, half puts", " get during as many puts"),
        ("put while 100,000 leases are granted and renewed", " put while 100000 leases are renewed"),
        ("put during a compaction, 16 at a time", " 16 puts at a time during a compaction"),
        ("one put at a time", " one put at a time"),
    ]:
        limits = " / ".join(run.rest(server + label).split()[-1] for server in ("cofre", "etcd"))
        rows.append([text, *(run.pair(label, at) for at in (RATE, CPU, P99, MIB)), limits])
    for text, start in [
        ("baseline: put", "baseline put on random keys"),
        ("baseline: get", "baseline get on random keys"),
        ("cofre: put on 10,000 keys with up to 10 versions", "cofre put, up to 10 versions"),
        ("cofre: the same with 60 to 70 versions", "cofre put, 60 to 70 versions"),
        ("cofre: get of 4 KB, 64 at a time, store of 2 GiB in 200 MiB of memory", "cofre get, store of ten times the memory"),
        ("cofre: put of 4 KB, same store", "cofre put, store of ten times the memory"),
    ]:
        rows.append([text, *(run.one(start, at) for at in (RATE, CPU, P99, MIB)), run.rest(start).split()[-1]])
    return rows


def hot(run: Run) -> list[Row]:
    rows = [["Request", "Requests/s", "CPU, µs", "Baseline CPU, µs", "p99, ms"]]
    for text, kind, baseline in [("put", "put", "write"), ("linearizable get", "get", "read")]:
        label = f" {kind} 16x32"
        rows.append([text, run.pair(label, RATE), run.pair(label, CPU), run.one(f"floor {baseline} 16x32", CPU), run.pair(label, P99)])
    return rows


def api(run: Run) -> list[Row]:
    return [["Request", "Requests/s", "CPU, µs", "p99, ms", "Memory, MiB"]] + [
        [text, *(run.pair(label, at) for at in (RATE, CPU, P99, MIB))]
        for text, label in [
            ("range of 1,000 keys of 1 KiB", " range of 1000 keys of 1 KiB"),
            ("keys-only range of 1,000 keys", " keys-only range of 1000"),
            ("count of 10,000 keys", " count of 10000 keys"),
            ("Txn: half compare and put, a quarter miss and get, a quarter only read", " txn, half of them writes"),
            ("lease keep-alive, 10,000 leases", " lease keep-alive"),
            ("watch event, 1,000 watchers, one put at a time", " watch event, 1000 watchers"),
            ("watch event, 16 puts at a time", " the same, 16 puts at a time"),
            ("one key of a RangeStream of 500,000 (p99 per stream)", " key of a RangeStream of 500000"),
        ]
    ]


def connections(run: Run) -> list[Row]:
    number = run.one("cofre TLS connections at once: number")
    return [
        ["Measurement", "cofre", "etcd"],
        ["idle connection with one watch, KiB", *run.both(" idle connection with a watch, http ")],
        ["the same with TLS, KiB", *run.both(" idle connection with a watch, https")],
        [f"{number} TLS connections at once: seconds until all are open", *run.both(" TLS connections at once: all are open after")],
        ["the same: CPU for each, µs", *run.both(" TLS connections at once: CPU for each")],
    ]


def failures(run: Run) -> list[Row]:
    return [
        ["Measurement", "cofre", "etcd"],
        ["restart after `kill -9` under load, a million keys, s", *run.both(" restart after kill -9 under load")],
        ["write outage after `kill -9` of the leader, p50, ms", *run.both(": no write after kill -9", 1)],
        ["write outage after `kill -9` of the leader, longest, ms", *run.both(": no write after kill -9", 3)],
        ["write outage during a leadership transfer, p50, ms", *run.both(": no write in a move-leader", 1)],
    ]


def kubernetes(run: Run) -> list[Row]:
    def row(text: str, label: str, position: int) -> Row:
        return [text, *run.both(f" own disk: {label}", position)]

    return [
        ["Measurement", "cofre", "etcd"],
        row("node lease renewal, p50, ms", "renewal of a machine's lease", 2),
        row("node lease renewal, p99, ms", "renewal of a machine's lease", 3),
        row("paginated list of pods, p99, ms", "pods of a namespace, in pages", 3),
        row("write to watch event, p99, ms", "change, until a watcher has it", 2),
        row("CPU, % of a core", "the server", 2),
        row("memory, MiB", "the server", 3),
    ]


def device(run: Run) -> list[Row]:
    def row(text: str, server: str, label: str) -> Row:
        return [text, *(f"{run.number(f'{server} {disk}: {label}'):,.0f}" for disk in ("own disk", "loop device"))]

    causes = ["frames of the log", "sectors written again", "preallocation of the log", "new pages of the store", "pages of the store written again", "file system"]
    return [
        ["MiB", "Machine's disk", "Loop device"],
        row("**etcd**", "etcd", "bytes to the device"),
        row("**cofre**", "cofre", "bytes to the device"),
        *(row(cause, "cofre", cause) for cause in causes),
    ]


def sizes(run: Run) -> list[Row]:
    def row(text: str, label: str, position: int = 0, divisor: int = 1) -> Row:
        ours, theirs = (run.number(server + label, position) / divisor for server in ("cofre", "etcd"))
        return [text, rounded(ours), rounded(theirs), f"{ours / theirs:.2f}"]

    return [
        ["Measurement", "cofre", "etcd", "Ratio"],
        row("80,000 Kubernetes objects, MiB", " store file, Kubernetes objects:"),
        *(
            row(f"{count:,} random values of {size:,} bytes, MiB", f" store file, {count} random values of {size} bytes:")
            for count, size in ((100000, 20), (100000, 256), (10000, 4200))
        ),
        row("CPU for a list of 1,000 pods, ms", " list of 1000 pods", CPU, 1000),
        row("CPU for HashKV of the Kubernetes objects, ms", " CPU for HashKV:"),
    ]


# The positions of the numbers in a row of production.sh.
WRITES, CORES, MEDIAN, TAIL, OLDEST, MEMORY = range(6)
SERVERS = ("cofre", "etcd")


def kept_up_rates(run: Run, server: str) -> list[int]:
    """The rates at which 95% of the writes were made in time, and no event was a second old.

    The runs last seconds, so a server may be unable to keep such a rate up for longer.
    """
    rates = [int(match[1]) for line in run.lines if (match := re.match(rf"{server} at (\d+)/s:", line))]
    # At low rates, the number of random arrivals varies by more than that.
    return [
        rate
        for rate in rates
        if run.number(f"{server} at {rate}/s:", OLDEST) < 1000
        and (rate < 1000 or run.number(f"{server} at {rate}/s:", WRITES) >= 0.95 * rate)
    ]


def production(run: Run) -> list[Row]:
    def cell(rate: int, position: int) -> str:
        if rate == 0 and position not in (CORES, MEMORY):
            return ""
        return " / ".join(
            run.one(f"{s} at {rate}/s:", position) if rate in kept_up_rates(run, s) else "–" for s in SERVERS
        )

    def baseline(start: str) -> Row:
        return [run.one(start, at) if run.has(start) else "" for at in (MEDIAN, CORES)]

    head = ["Writes/s", "p50, ms", "p99, ms", "Oldest event, ms", "CPU, cores", "Memory, MiB", "Baseline p50", "Baseline CPU"]
    return [head] + [
        [f"{rate:,}", *(cell(rate, at) for at in (MEDIAN, TAIL, OLDEST, CORES, MEMORY)), *baseline(f"baseline at {rate}/s:")]
        for rate in sorted({rate for server in SERVERS for rate in kept_up_rates(run, server)})
    ]


def curve(run: Run, server: str) -> list[chart.Point]:
    starts = {rate: f"{server} at {rate}/s:" for rate in kept_up_rates(run, server) if rate}
    return [(rate, run.number(start, MEDIAN), run.number(start, TAIL)) for rate, start in starts.items()]


def cloud(run: Run) -> list[Row]:
    return [["Writes/s", "p50, ms", "p99, ms", "CPU, cores"]] + [
        [f"{rate:,}", *(run.pair(f" in a cloud at {rate}/s:", at) for at in (MEDIAN, TAIL, CORES))] for rate in (100, 1000)
    ]


def standby(run: Run) -> list[Row]:
    lags = [f"cofre standby, {phase} lag:" for phase in ("steady", "starting")]
    return [
        ["Standby", "p50, ms", "p99, ms", "CPU, cores", "Largest lag", "The same, as the load starts"],
        ["none", *(run.one("cofre without a standby:", at) for at in (MEDIAN, TAIL, CORES)), "", ""],
        [
            "one",
            *(run.one("cofre with a standby:", at) for at in (MEDIAN, TAIL, CORES)),
            *(f"{run.one(lag)} s, {run.number(lag, 1):,.0f} revisions" for lag in lags),
        ],
    ]


def paths(run: Run) -> list[Row]:
    return [["p50, ms", "Through the leader", "Through a follower"]] + [
        [text, *(run.pair(f" {kind}, {role}:", MEDIAN) for role in ("leader", "follower"))]
        for text, kind in (("Write", "write"), ("Linearizable read", "read"))
    ]


def timeline(run: Run) -> list[Row]:
    def column(kind: str, role: str) -> Row:
        steps = [run.number(f"{kind} steps, {role}:", at) for at in range(8)]
        total, late = (1000 * run.number(f"{kind} traced, {role}:", at) for at in range(2))
        return [f"{us:,.0f}" if us else "" for us in (late, *steps, total - late - sum(steps), total)]

    labels = [
        "The generator starts late",
        "The request reaches the member",
        "The member decodes it, and sends its first message",
        "The leader receives and processes that",
        "A second member receives the entry or heartbeat, and acts on it",
        "A majority syncs",
        "The leader learns of the majority",
        "The follower learns of it, and responds",
        "The response reaches the client",
        "The client library, and the rest",
        "**Total**",
    ]
    roles = ("leader", "follower")
    head = ["Step, µs", *(f"{kind}, {role}" for kind in ("Write", "Baseline", "Read") for role in roles)]
    columns = [column(kind, role) for kind in ("cofre write", "baseline write", "cofre read") for role in roles]
    return [head, *(list(row) for row in zip(labels, *columns))]


def tenants(run: Run) -> list[Row]:
    def row(server: str, text: str, label: str) -> Row:
        median, tail, memory = (run.one(f"{server} {label}", at) for at in (1, 2, 5))
        # This p99 depends so much on the disk that the figure of one run would mislead.
        is_erratic = (server, label) == ("cofre", "alone")
        return [f"{server}, {text}", median, "[varies widely](#method)" if is_erratic else tail, memory]

    return [["Server", "p50, ms", "p99, ms", "Memory, MiB"]] + [
        row(server, text, label)
        for server in ("cofre", "etcd")
        for text, label in [("without the greedy tenant", "alone"), ("with it", "beside greedy")]
    ]


def headline(run: Run) -> list[Row]:
    def row(text: str, position: int, unit: str) -> Row:
        return [text, *(f"{figure} {unit}" for figure in run.both(" at 300/s:", position))]

    return [
        ["Three nodes", "cofre", "etcd 3.7"],
        row("CPU", CORES, "cores"),
        row("Memory", MEMORY, "MiB"),
        row("Write latency, median", MEDIAN, "ms"),
        row("Write latency, 99th percentile", TAIL, "ms"),
    ]


TABLES: dict[str, Callable[[Run], list[Row]]] = {
    table.__name__: table for table in (production, cloud, standby, paths, timeline, tenants, real, hot, api, connections, failures, kubernetes, device, sizes, headline)
}


def render(run: Run, name: str) -> str:
    if name == "machine":
        return f"The last full run was on {run.rest('cofre bench on ')}.\n"
    head, *rows = TABLES[name](run)
    lines = ["| " + " | ".join(cells) + " |\n" for cells in (head, *rows)]
    return "".join([lines[0], "|---" * len(head) + "|\n", *lines[1:]])


def main() -> None:
    run = Run(Path(sys.argv[1]).read_text(encoding="utf-8"))
    names = os.environ.get("TABLES", "").split() or ["machine", *TABLES]
    place = re.compile(rf"(<!-- figures: ({'|'.join(names)}) -->\n).*?(<!-- end -->)", re.S)
    # No page is written unless the run has the figures of all.
    pages = {
        path: place.sub(lambda m: f"{m[1]}\n{render(run, m[2])}\n{m[3]}", path.read_text(encoding="utf-8"))
        for path in map(Path, sys.argv[2:])
    }
    for path, text in pages.items():
        path.write_text(text, encoding="utf-8")
    if "production" in names:
        svg = chart.draw({server: curve(run, server) for server in SERVERS})
        Path(sys.argv[2]).with_name("latency.svg").write_text(svg, encoding="utf-8")


if __name__ == "__main__":
    main()

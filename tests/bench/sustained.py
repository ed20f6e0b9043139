#!/usr/bin/env python3
"""Describes the measurements of one run of client/sustained.go.

    sustained.py SERIES.json CHART.svg

It prints which work was under way when writes stalled, and how each ten minutes compare.
The chart shows the whole run, and the seconds around one compaction.
"""

import json
import statistics
import sys
from pathlib import Path
from typing import Callable, Iterable

from chart import COLORS, head, scale, text

Sample = dict[str, float]

WIDTH, HEIGHT, LEFT, RIGHT = 720, 560, 96, 700
TICKS_MS = (1, 10, 100, 1000, 10000)
DETAIL_S = 8
MARK_WIDTH_MIN = 0.5
# A generator that starts a request this late has caused half of a stall.
LATE_MS = 10

# A slot counts for the first line that applies to it.
WORK: dict[str, Callable[[Sample], bool]] = {
    "a compaction": lambda slot: bool(slot["compaction"]),
    "a page fault that reads the disk": lambda slot: slot["faults"] > 0,
    "a list": lambda slot: bool(slot["list"]),
    "store work on several members": lambda slot: bin(int(slot["stores"])).count("1") > 1,
    "store work on one member": lambda slot: slot["stores"] > 0,
    "a late generator": lambda slot: slot["late_ms"] > LATE_MS,
    "none of these": lambda slot: True,
}


def percent(part: float, whole: float) -> str:
    return f"{100 * part / max(whole, 1):10.1f}%"


def print_stalls(slots: list[Sample]) -> None:
    groups: dict[str, list[Sample]] = {name: [] for name in WORK}
    for slot in slots:
        groups[next(name for name, applies in WORK.items() if applies(slot))].append(slot)
    all_stalled = sum(slot["stalled"] for slot in slots)
    print(f"  {'during':34}{'of the time':>11}{'of stalls':>11}{'stalled':>11}")
    for name, group in groups.items():
        stalled, writes = (sum(slot[field] for slot in group) for field in ("stalled", "writes"))
        print(f"  {name:34}{percent(len(group), len(slots))}{percent(stalled, all_stalled)}{percent(stalled, writes)}")


def print_parts(parts: list[Sample], seconds: list[Sample]) -> None:
    starts = [int(part["minute"]) * 60 for part in parts]
    for part, start, end in zip(parts, starts, [*starts[1:], len(seconds)]):
        line = f"  from minute {part['minute']}: p50_ms={part['p50_ms']:.1f} p99_ms={part['p99_ms']:.1f}"
        # The baseline has no such samples, and a stalled server misses some.
        if sampled := [second for second in seconds[start:end] if second["memory_mib"]]:
            for field in ("memory_mib", "store_mib", "servers_ms", "generator_ms"):
                line += f" {field}={statistics.mean(second[field] for second in sampled):.1f}"
        print(line)


class Panel:
    """Latency on a logarithmic axis against the seconds from `start` to `end`."""

    def __init__(self, title: str, top: int, start: float, end: float) -> None:
        self.top, self.bottom, self.start, self.end = top, top + 160, start, end
        self.parts = [text(LEFT, top - 12, title, "start")]
        for ms in TICKS_MS:
            self.parts.append(f'<path d="M{LEFT} {self.y(ms)}H{RIGHT}" stroke="#e4e4e4"/>')
            self.parts.append(text(LEFT - 6, self.y(ms) + 4, f"{ms:,} ms", "end"))
        for step in range(5):
            at = start + (end - start) * step / 4
            self.parts.append(text(self.x(at), self.bottom + 18, f"{at:.0f} s"))

    def x(self, at: float) -> float:
        return round(LEFT + (RIGHT - LEFT) * (at - self.start) / (self.end - self.start), 1)

    def y(self, ms: float) -> float:
        return scale(min(max(ms, TICKS_MS[0]), TICKS_MS[-1]), TICKS_MS[0], TICKS_MS[-1], self.bottom, self.top)

    def line(self, points: Iterable[tuple[float, float]], color: str) -> None:
        path = " ".join(f"{self.x(at)},{self.y(ms)}" for at, ms in points)
        self.parts.append(f'<polyline points="{path}" fill="none" stroke="{color}"/>')

    def marks(self, row: int, label: str, slots: Iterable[int], slot_s: float) -> None:
        """Draws a row of bars below the axis, which cover the slots with the given numbers."""
        y, marked = self.bottom + 36 + 16 * row, set(slots)
        firsts, lasts = (sorted(i for i in marked if i + side not in marked) for side in (-1, 1))
        bars = ((self.x(a * slot_s), self.x((b + 1) * slot_s)) for a, b in zip(firsts, lasts))
        path = "".join(f"M{left} {y}h{max(right - left, MARK_WIDTH_MIN):.1f}" for left, right in bars)
        self.parts += [text(LEFT - 6, y + 4, label, "end"), f'<path d="{path}" stroke="#555" stroke-width="10"/>']


def draw(seconds: list[Sample], slots: list[Sample], slot_s: float) -> str:
    compacting = [i for i, slot in enumerate(slots) if slot["compaction"]]
    whole = Panel("Median (blue) and p99 (orange) of each second", 30, 0, len(seconds))
    for field, color in zip(("p50_ms", "p99_ms"), COLORS):
        whole.line(((i + 0.5, second[field]) for i, second in enumerate(seconds)), color)
    whole.marks(0, "compaction", compacting, slot_s)

    beginnings = [i for i in compacting if not slots[i - 1]["compaction"]] or [len(slots) // 2]
    start = max(0, min(round(beginnings[len(beginnings) // 2] * slot_s) - DETAIL_S // 2, len(seconds) - DETAIL_S))
    shown = range(round(start / slot_s), min(round((start + DETAIL_S) / slot_s), len(slots)))
    detail = Panel(f"The slowest write of each {slot_s * 1e3:g} ms, around the middle compaction", 284, start, start + DETAIL_S)
    detail.line((((i + 0.5) * slot_s, slots[i]["longest_ms"]) for i in shown), COLORS[1])
    for row, field in enumerate(("compaction", "list")):
        detail.marks(row, field, (i for i in shown if slots[i][field]), slot_s)
    for member in range(3):
        detail.marks(2 + member, f"store {member + 1}", (i for i in shown if int(slots[i]["stores"]) >> member & 1), slot_s)
    return "\n".join([*head("Write latency against time", WIDTH, HEIGHT), *whole.parts, *detail.parts, "</svg>\n"])


def main() -> None:
    series = json.loads(Path(sys.argv[1]).read_text(encoding="utf-8"))
    print_stalls(series["slots"])
    print_parts(series["parts"], series["seconds"])
    Path(sys.argv[2]).write_text(draw(series["seconds"], series["slots"], series["slot_s"]), encoding="utf-8")


if __name__ == "__main__":
    main()

"""Draws latency against rate as an SVG, with logarithmic axes."""

import math

# Requests per second, and the median and the 99th percentile in milliseconds.
Point = tuple[float, float, float]

WIDTH, HEIGHT = 720, 380
LEFT, RIGHT, TOP, BOTTOM = 64, 700, 44, 328
RATES = (100, 300, 1000, 3000, 10000, 20000)
COLORS = ("#0b62a4", "#c4500a")


def scale(value: float, low: float, high: float, start: int, end: int) -> float:
    return round(start + (end - start) * math.log(value / low) / math.log(high / low), 1)


def text(x: float, y: float, content: str, anchor: str = "middle") -> str:
    return f'<text x="{x:g}" y="{y:g}" text-anchor="{anchor}">{content}</text>'


def head(title: str, width: int, height: int) -> list[str]:
    return [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="13">',
        f"<title>{title}</title>",
        f'<rect width="{width}" height="{height}" fill="white"/>',
    ]


def draw(servers: dict[str, list[Point]]) -> str:
    latencies = [ms for points in servers.values() for point in points for ms in point[1:]]
    powers = range(math.floor(math.log10(min(latencies))), math.ceil(math.log10(max(latencies))) + 1)
    ticks = [10.0**power for power in powers]

    def x(rate: float) -> float:
        return scale(rate, RATES[0] * 0.9, RATES[-1] * 1.1, LEFT, RIGHT)

    def y(ms: float) -> float:
        return scale(ms, ticks[0], ticks[-1], BOTTOM, TOP)

    parts = [
        *head("Write latency against write rate", WIDTH, HEIGHT),
        text((LEFT + RIGHT) / 2, HEIGHT - 10, "Writes per second"),
        f'<g transform="rotate(-90)">{text(-(TOP + BOTTOM) / 2, 18, "Latency, ms")}</g>',
    ]
    for rate in RATES:
        parts += [f'<path d="M{x(rate)} {TOP}V{BOTTOM}" stroke="#e4e4e4"/>', text(x(rate), BOTTOM + 20, f"{rate:,}")]
    for ms in ticks:
        parts += [f'<path d="M{LEFT} {y(ms)}H{RIGHT}" stroke="#e4e4e4"/>', text(LEFT - 6, y(ms) + 4, f"{ms:,g}", "end")]
    legend = LEFT
    for (name, points), color in zip(servers.items(), COLORS):
        for column, label, dashes in ((1, "median", "none"), (2, "p99", "5 4")):
            style = f'fill="none" stroke="{color}" stroke-width="2" stroke-dasharray="{dashes}"'
            line = " ".join(f"{x(point[0])},{y(point[column])}" for point in points)
            parts += [f'<polyline points="{line}" {style}/>', f'<path d="M{legend} 20h24" {style}/>']
            parts += [f'<circle cx="{x(point[0])}" cy="{y(point[column])}" r="3" fill="{color}"/>' for point in points]
            parts.append(text(legend + 30, 24, f"{name}, {label}", "start"))
            legend += 150
    return "\n".join([*parts, "</svg>\n"])

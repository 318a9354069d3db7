"""The chart of delay against load, as SVG. It has no background, and colours that show on white and on black."""

import math
from collections.abc import Iterator

from bench.figures import Figures
from bench.scenarios import CHART_PERCENTS, FLOOR, NATS, PIPIT

WIDTH, HEIGHT = 840, 350
TOP, BOTTOM, PANEL_WIDTH = 64, 296, 330
GREY = "#747d87"
# The colour and the dashes, which tell the lines apart without colour.
STYLES = {PIPIT: ("#2b83e8", "none"), NATS: ("#d9700f", "8 4"), FLOOR: (GREY, "2 4")}
PANELS = {"p50_us": ("Median latency", 70), "p99_us": ("99th percentile", 490)}  # the title and the left edge

Point = tuple[float, float]  # messages a second, microseconds


def points(figures: Figures, server: str, field: str) -> list[Point]:
    names = (f"delay-tcp-{percent}" for percent in CHART_PERCENTS)
    return sorted((rate, delay) for name in names
                  if (rate := figures.median(name, server, "rate")) and (delay := figures.median(name, server, field)))


def text(x: float, y: float, words: str, anchor: str = "middle", more: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}"{more}>{words}</text>'


def line(server: str, places: list[Point]) -> str:
    colour, dashes = STYLES[server]
    path = " ".join(f"{x:.1f},{y:.1f}" for x, y in places)
    return f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="2.5" stroke-dasharray="{dashes}"/>'


def duration(microseconds: float) -> str:
    unit, size = next(each for each in (("s", 1e6), ("ms", 1e3), ("µs", 1)) if each[1] <= max(microseconds, 1))
    return f"{microseconds / size:g} {unit}"


def panel(title: str, left: int, lines: dict[str, list[Point]], everything: list[Point]) -> Iterator[str]:
    """`everything` decides on the axes, so that all panels have the same ones."""
    most = max(rate for rate, _ in everything)
    decade = 10 ** math.floor(math.log10(most / 4))
    step = next(decade * factor for factor in (1, 2, 5, 10) if most <= 6 * decade * factor)
    steps = math.ceil(most / step)
    lowest = math.floor(math.log10(min(delay for _, delay in everything)))
    highest = math.floor(math.log10(max(delay for _, delay in everything))) + 1

    def place(rate: float, delay: float) -> Point:
        return (left + PANEL_WIDTH * rate / (steps * step),
                BOTTOM - (BOTTOM - TOP) * (math.log10(delay) - lowest) / (highest - lowest))

    yield text(left, TOP - 14, title, "start", ' font-weight="bold"')
    for power in range(lowest, highest + 1):
        _, y = place(0, 10**power)
        yield f'<path d="M{left} {y:.0f}h{PANEL_WIDTH}" stroke="{GREY}" stroke-opacity="0.35"/>'
        yield text(left - 8, y + 5, duration(10**power), "end")
    for tick in range(steps + 1):
        yield text(left + PANEL_WIDTH * tick / steps, BOTTOM + 20, f"{tick * step / 1e6:g}")
    yield text(left + PANEL_WIDTH / 2, BOTTOM + 42, "million messages a second")
    for server, measured in reversed(lines.items()):
        places = [place(*point) for point in measured]
        yield line(server, places)
        yield from (f'<circle cx="{x:.1f}" cy="{y:.1f}" r="3.5" fill="{STYLES[server][0]}"/>' for x, y in places)


def delay_chart(figures: Figures) -> str | None:
    """None if no delay was measured."""
    lines = {field: {server: points(figures, server, field) for server in STYLES} for field in PANELS}
    everything = [point for servers in lines.values() for measured in servers.values() for point in measured]
    if not everything:
        return None
    parts = [(f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}" '
              f'viewBox="0 0 {WIDTH} {HEIGHT}" font-family="sans-serif" font-size="14" fill="{GREY}" role="img">'),
             "<title>The latency of a message against the load, over TCP</title>"]
    for left, server in zip((220, 350, 520), STYLES, strict=True):
        parts += [line(server, [(left, 15), (left + 32, 15)]), text(left + 40, 20, server, "start")]
    for field, (title, left) in PANELS.items():
        parts += panel(title, left, lines[field], everything)
    return "\n".join([*parts, "</svg>\n"])

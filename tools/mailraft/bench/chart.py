"""Draws the charts of the performance page as SVG. The same results always give the same bytes."""
import math
from collections.abc import Callable, Iterator, Sequence
from html import escape
from statistics import median

from mailraft.bench.spread import figure

Series = dict[str, list[list[float]]]  # for each system and second: operations, and p99 in ms (0 without replies)

WIDTH, HEIGHT, LEFT, RIGHT, PANEL = 800, 490, 70, 780, 160
BARS_LEFT, BARS_RIGHT, BARS_TOP, BAR_ROW = 430, 780, 56, 22
COLOURS = ("#0072b2", "#d55e00")


def label(x: float, y: float, words: str, anchor: str = "start", colour: str = "#222") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{colour}">{escape(words)}</text>'


def picture(height: int, elements: Sequence[str]) -> str:
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" '
                      f'height="{height}" font-family="sans-serif" font-size="13">',
                      '<rect width="100%" height="100%" fill="#fff"/>', *elements, "</svg>", ""])


def round_step(span: float) -> int:
    """A round number that divides the span into at most six steps."""
    return next(step for power in range(12) for digit in (1, 2, 5) if 6 * (step := digit * int(10 ** power)) >= span)


def panel(top: int, title: str, lines: Sequence[Sequence[float | None]], ticks: Sequence[float],
          scale: Callable[[float], float]) -> Iterator[str]:
    """None leaves a gap in a line."""
    seconds = max(map(len, lines))

    def x(second: float) -> float:
        return LEFT + (RIGHT - LEFT) * second / seconds

    def y(value: float) -> float:
        return top + PANEL * (scale(ticks[-1]) - scale(value)) / (scale(ticks[-1]) - scale(ticks[0]))

    yield label(LEFT, top - 12, title)
    for tick in ticks:
        yield f'<path d="M{LEFT} {y(tick):.1f}H{RIGHT}" stroke="#ddd"/>'
        yield label(LEFT - 8, y(tick) + 4, f"{tick:,}", "end")
    for second in range(0, seconds + 1, round_step(seconds)):
        yield label(x(second), top + PANEL + 20, f"{second} s", "middle")
    for values, colour in zip(lines, COLOURS, strict=True):
        path = "".join(f"{'L' if second and values[second - 1] is not None else 'M'}{x(second):.1f} {y(value):.1f}"
                       f"H{x(second + 1):.1f}" for second, value in enumerate(values) if value is not None)
        yield f'<path d="{path}" fill="none" stroke="{colour}" stroke-width="1.5"/>'


def draw(series: Series) -> str:
    rates = [[rate for rate, _ in points] for points in series.values()]
    tails = [[p99 or None for _, p99 in points] for points in series.values()]
    highest = max(1, *(rate for line in rates for rate in line))
    step = round_step(highest)
    powers = [math.floor(math.log10(p99)) for line in tails for p99 in line if p99] or [0]
    return picture(HEIGHT, [
        *(label(LEFT + 120 * place, 22, f"■ {name}", colour=COLOURS[place]) for place, name in enumerate(series)),
        *panel(65, "Writes per second", rates, range(0, math.ceil(highest) + step, step), float),
        *panel(295, "p99 of each second in ms (logarithmic)", tails,
               [10 ** power for power in range(min(powers), max(powers) + 2)], math.log10)])


def draw_ratios(title: str, ratios: dict[str, list[float]]) -> str:
    """A bar for each median, highest first, with a line for its range. An infinite ratio ends at the edge."""
    highest = math.ceil(max([1, *(value for values in ratios.values() for value in values if math.isfinite(value))]))
    bottom = BARS_TOP + BAR_ROW * len(ratios)

    def x(value: float) -> float:
        return round(BARS_LEFT + (BARS_RIGHT - BARS_LEFT) * min(value / highest, 1), 1)

    elements = [label(WIDTH / 2, 22, title, "middle")]
    for tick in sorted({1, *range(0, highest + 1, round_step(highest))}):
        elements += [f'<path d="M{x(tick)} {BARS_TOP}V{bottom}" stroke="{COLOURS[1] if tick == 1 else "#ddd"}"/>',
                     label(x(tick), BARS_TOP - 6, str(tick), "middle")]
    for row, (name, values) in enumerate(sorted(ratios.items(), key=lambda item: -median(item[1]))):
        y = BARS_TOP + BAR_ROW * (row + 0.5)
        elements += [label(BARS_LEFT - 48, y + 4, name, "end"),
                     label(BARS_LEFT - 6, y + 4, figure(median(values)), "end", COLOURS[0]),
                     f'<path d="M{x(0)} {y}H{x(median(values))}" stroke="#56b4e9" stroke-width="14"/>',
                     f'<path d="M{x(min(values))} {y}H{x(max(values))}" stroke="#222"/>']
    return picture(bottom + 12, elements)

"""Draws throughput and p99 over time as SVG. The same results always give the same bytes."""
import math
from collections.abc import Callable, Iterator, Sequence

Series = dict[str, list[list[float]]]  # for each system and second: operations, and p99 in ms (0 without replies)

WIDTH, HEIGHT, LEFT, RIGHT, PANEL = 800, 490, 70, 780, 160
COLOURS = ("#0072b2", "#d55e00")


def label(x: float, y: float, words: str, anchor: str = "start", colour: str = "#222") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{colour}">{words}</text>'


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
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {HEIGHT}" width="{WIDTH}" '
        f'height="{HEIGHT}" font-family="sans-serif" font-size="13">',
        '<rect width="100%" height="100%" fill="#fff"/>',
        *(label(LEFT + 120 * place, 22, f"■ {name}", colour=COLOURS[place]) for place, name in enumerate(series)),
        *panel(65, "Writes per second", rates, range(0, math.ceil(highest) + step, step), float),
        *panel(295, "p99 of each second in ms (logarithmic)", tails,
               [10 ** power for power in range(min(powers), max(powers) + 2)], math.log10), "</svg>", ""])

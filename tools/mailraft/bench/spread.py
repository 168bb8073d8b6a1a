"""Formats repeated measurements."""
import math
from collections.abc import Sequence
from statistics import median


def figure(value: float) -> str:
    """At most three significant digits, and at most two decimals."""
    if math.isinf(value):
        return "∞"
    value = float(f"{value:.3g}")
    return format(value, ",.0f" if value >= 100 or value == 0 else ".1f" if value >= 10 else ".2f")


def spread(values: Sequence[float]) -> str:
    """The median, and the range unless there is only one value."""
    if len(values) == 1:
        return figure(values[0])
    return f"{figure(median(values))} ({figure(min(values))}–{figure(max(values))})"

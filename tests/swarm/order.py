"""Compares what has arrived with what was sent."""

from collections import Counter
from collections.abc import Iterable
from itertools import pairwise


def overtakers(sent: Iterable[str], arrived: Iterable[str]) -> list[tuple[str, str]]:
    """The pairs of labels in `sent` whose first arrivals are in the wrong order. Other labels are ignored."""
    places = {label: place for place, label in enumerate(sent)}
    firsts = [label for label in dict.fromkeys(arrived) if label in places]
    return [(first, second) for first, second in pairwise(firsts) if places[first] > places[second]]


def repeated(arrived: Iterable[str]) -> list[str]:
    return [label for label, count in Counter(arrived).items() if count > 1]

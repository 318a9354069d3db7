"""The named random choices of one seed."""

import random
from collections.abc import Mapping, Sequence
from typing import TypeVar

Option = TypeVar("Option", bound=str | float)


class Choices:
    """Each choice depends only on the seed and its own name, so an override or a new choice changes no other."""

    def __init__(self, seed: int, overrides: Mapping[str, str]) -> None:
        self.seed = seed
        self.made: dict[str, str] = {}
        self._overrides = overrides

    def random(self, name: str) -> random.Random:
        """A generator for decisions that are too many to print, such as the size of each message."""
        return random.Random(f"{self.seed} {name}")

    def pick(self, name: str, options: Sequence[Option]) -> Option:
        """Repeat an option to make it likelier. A number can be overridden with any other number."""
        chosen = self.random(name).choice(options)
        if (text := self._overrides.get(name)) is not None:
            named = {str(option).lower(): option for option in options}
            if text.lower() in named:
                chosen = named[text.lower()]
            elif isinstance(chosen, str | bool):
                raise ValueError(f"{name}={text}: expected one of {', '.join(named)}")
            else:
                chosen = type(chosen)(text)
        self.made[name] = str(chosen)
        return chosen

    def chance(self, name: str, percent: int = 50) -> bool:
        return self.pick(name, [True] * percent + [False] * (100 - percent))

    def sample(self, name: str, weights: Mapping[str, float], counts: Sequence[int]) -> list[str]:
        """Some keys of `weights`. An override lists them with commas; with a leading "+", it adds to the sample."""
        ranked = sorted(weights, key=lambda key: self.random(f"{name} {key}").expovariate(weights[key]))
        chosen = set(ranked[:self.random(name).choice(counts)])
        if (text := self._overrides.get(name)) is not None:
            listed = set(text.removeprefix("+").split(",")) - {""}
            if not listed <= weights.keys():
                raise ValueError(f"{name}={text}: expected some of {', '.join(weights)}")
            chosen = chosen | listed if text.startswith("+") else listed
        self.made[name] = ",".join(sorted(chosen))
        return sorted(chosen)

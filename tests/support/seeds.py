"""Seeds of random tests. They are fixed, so that a test does the same each time, unless the environment has FRESH_SEEDS=yes."""

import os
import random

FIXED_SEED = 1


def choose_seed(given: int | str | None = None) -> int:
    """Returns `given`, else the fixed seed or a fresh one. A fresh one is printed as a comment of TAP."""
    if given is not None:
        return int(given)
    if os.environ.get("FRESH_SEEDS") != "yes":
        return FIXED_SEED
    seed = random.randrange(10**6)
    print(f"# fresh seed: {seed}", flush=True)
    return seed

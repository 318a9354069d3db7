"""The seed of random tests. `./dev deep` and `./dev torture` draw one and pass it in TEST_SEED; otherwise it is fixed."""

import os

FIXED_SEED = 1


def choose_seed(given: int | str | None = None) -> int:
    """Returns `given`, else TEST_SEED, else the fixed seed."""
    return int(os.environ.get("TEST_SEED", FIXED_SEED) if given is None else given)

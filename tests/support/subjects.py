"""A model of subject matching, for tests that predict what a filter selects."""
import re


def matches(pattern: str, subject: str) -> bool:
    return re.fullmatch(pattern.replace(".", r"\.").replace("*", "[^.]+").replace(">", ".+"), subject) is not None

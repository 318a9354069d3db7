"""Which skips `./dev all`, `deep` and `torture` accept. They install their tools, so a test that misses one has failed."""
import re

ACCEPTED = (
    # The kernel or the user's privileges lack something that no package can add.
    r"\bmount", r"namespace", r"\broot\b", r"^the (file )?system (has no|allows|does not)",
    # The nats-server under test has another version than the case needs.
    r"nats-server.* 2\.\d+", r"\b(older|newer) servers\b", r"^this nats-server does not", r"^nothing to compare with",
    # The case does not apply to this build or variant.
    r"\bthis build\b", r"^no library can be preloaded", r"^the conversation needs its own account",
    r"^it needs the build folders",
    # Minimal container images drop manual pages at installation.
    r"^Mosquitto's manual is not installed",
    # These cases belong to `./dev deep`, which always provides what they need.
    r"^(OLD_PIPIT|PIPIT_0_4|HUB_SERVERS) is not set",
)
TAP_SKIP = re.compile(r"^(?:ok\b[^#\n]*|1\.\.0 *)# *(?:skip|todo)\b *(.*)", re.IGNORECASE | re.MULTILINE)
# A doctest case that finds out while it runs that it cannot test anything says MESSAGE("skipped: REASON"), and returns.
DOCTEST_SKIP = re.compile(r"\bMESSAGE: skipped: (.*)")


def skip_reasons(result: str, output: str) -> list[str]:
    """One reason for each skipped case. Details after a colon are cut, so that equal causes form a group."""
    reasons: list[str] = TAP_SKIP.findall(output) + DOCTEST_SKIP.findall(output)
    if result == "SKIP" and not reasons:
        reasons = [output.strip().rpartition("\n")[2]]
    return [reason.partition(": ")[0].strip() or "no reason given" for reason in reasons]


def unaccepted_skips(result: str, output: str) -> list[str]:
    return sorted({reason for reason in skip_reasons(result, output) if not re.search("|".join(ACCEPTED), reason)})

#!/usr/bin/env python3
"""Generated configurations of Mosquitto run on Mosquitto and, imported, on Pipit. The same devices get in on both, and may
read and write the same topics.

generated_test.py PIPIT [SEEDS]

Each configuration has four listeners, one for each use of TLS. The first eight seeds give all four one of the combinations of
allow_anonymous, password_file and acl_file. Further seeds choose one for each listener.
"""

import itertools
import random
import subprocess
import sys
from functools import cache, partial

from tests.admission import certificates
from tests.mosquitto.imported import Imported, passwords, tls_lines
from tests.support.server_process import check, equal, tap

SUBJECTS = {
    "lamp": "/CN=lamp",
    "pump": "/C=DE/O=Home/CN=pump.1",
    "door": "/O=Home/CN=door/emailAddress=admin@example.org",
    "odd": '/DC=org/O=#1 Müller, "Sons" <x>; /street=a\\\\b/UID=7/serialNumber=42/CN=first one/CN=second',
    "joined": "/O=Home/OU=a+CN=a\\+b",
    "nameless": "/O=Home",
}
LISTENERS = {"plain": "", "verified": "", "identity": "use_identity_as_username true\n", "subject": "use_subject_as_username true\n"}
SECURITY = ["".join(lines) for lines in itertools.product(
    ("allow_anonymous false\n", "allow_anonymous true\n"), ("", "password_file @/passwd\n"), ("", "acl_file @/acl\n"))]
LOGINS = [(None, None), ("", "x"), ("lamp", "x"), ("lamp", "wrong"), ("lamp", None), ("pump.1", "x"), ("preset", "x"),
          ("preset", None), ("a+b", "x"), ("(anonymous)", None)]  # fmt: skip
FILTERS = ["home/#", "home/+/state", "home/safe/#", "home", "news/+", "$app/#"]
PATTERNS = ["pattern own/%u/#", "pattern write id/%c", "pattern read news/#", "pattern deny own/%u/secret"]
TOPICS = ["home", "home/hall/state", "home/safe/state", "news/today", "$app/x", "id/one", "id/other", "own/other"]


@cache
def names():
    """All that a device may be called. OpenSSL prints the subjects."""
    found = ["lamp", "pump.1", "door", "first one", "preset", "a+b"]
    for name, subject in SUBJECTS.items():
        command = ["openssl", "x509", "-noout", "-subject", "-nameopt", "RFC2253", "-in", f"{certificates.files(name, subject)}.pem"]
        found.append(subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip().partition("=")[2])
    return found


def acl_file(chance):
    def rules():
        return [f"topic {chance.choice(['read', 'write', 'readwrite', 'deny'])} {topic}" for topic in chance.sample(FILTERS, 3)]

    lines = rules()
    for name in chance.sample(names(), 8):
        lines += [f"user {name}", *rules(), "topic listed"]
    return "\n".join([*lines, PATTERNS[0], *chance.sample(PATTERNS[1:], 2), ""])


def devices():
    """As the arguments of Imported.login()."""
    found = [("plain", user, "one", password) for user, password in LOGINS]
    found += [("verified", user, "one", password, "door") for user, password in LOGINS[:4]]
    for socket in ("identity", "subject"):
        found += [(socket, None, "one", None, name) for name in SUBJECTS] + [(socket, "lamp", "one", "wrong", "door")]
    return found + [(socket, "lamp", "one", "x", "") for socket in LISTENERS if socket != "plain"]


def both_brokers_agree(seed):
    chance = random.Random(seed)
    conf, places = "per_listener_settings true\nlistener 0 @/a\nallow_anonymous true\n", {}
    for socket, option in LISTENERS.items():
        places[f"mosquitto.conf:{len(conf.splitlines()) + 1}"] = socket
        conf += f"listener 0 @/{socket}\n" + ("" if socket == "plain" else tls_lines()) + option
        conf += SECURITY[seed] if seed < len(SECURITY) else chance.choice(SECURITY)
    imported = Imported(conf, passwd=passwords("lamp", "pump.1", "a+b"), acl=acl_file(chance))
    own = [f"own/{name}" for name in names() if not set(name) & set("+#")]
    lost = imported.lost_rights(devices(), [*TOPICS, "listed", *own, "own/lamp/secret"])
    # One list of users cannot have other permissions on each listener, and the import says so.
    excused = {places.get(line.removeprefix("@/").partition(": ")[0]) for line in imported.log.splitlines()
               if "users have the same permissions here" in line}  # fmt: skip
    check(seed >= len(SECURITY) or not excused, imported.log)
    equal([right for right in lost if right[0][0] not in excused], [])


if __name__ == "__main__":
    names()
    seeds = range(int(sys.argv[2]) if sys.argv[2:] else len(SECURITY) + 2)
    tap([(f"seed {seed}", partial(both_brokers_agree, seed)) for seed in seeds], at_once=4)

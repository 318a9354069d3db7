"""The subjects and streams of the account under test.

Each subject is a family of two tokens, and a tag. Permissions mostly name families. The tag says which attempt or
secret a message belongs to.
"""

from typing import Any

AREAS = ("own", "news", "doors", "service", "chat", "tasks", "jobs")
FAMILIES = (*(f"{area}.{name}" for area in AREAS for name in "ab"), "$KV.shop", "$KV.config")
IMPORTED = "far.a"  # a service of the other account
VAULT = "vault"  # a service whose replies are secrets; the other account imports it
DESK = "desk"  # a service that the other account imports too, and whose requests every user may read
FIRST_TAG = "k0"  # of the secret that each family has before the user arrives
DOMAIN = "hub"
CONNECTIONS = "$SYS.REQ.ACCOUNT.PING.CONNZ"
QUEUE = "workers"

_SETTINGS: dict[str, dict[str, Any]] = {
    "CHAT": {"subjects": ["chat.>"], "allow_rollup_hdrs": True, "storage": "file"},
    "TASKS": {"subjects": ["tasks.>"], "allow_msg_schedules": True},
    "JOBS": {"subjects": ["jobs.>"], "retention": "workqueue"},
    "KV_shop": {"subjects": ["$KV.shop.>"], "max_msgs_per_subject": 1, "allow_rollup_hdrs": True},
    "KV_config": {"subjects": ["$KV.config.>"], "max_msgs_per_subject": 1, "allow_rollup_hdrs": True},
}
STREAMS: dict[str, dict[str, Any]] = {
    name: {"name": name, "storage": "memory", "allow_direct": True, **own} for name, own in _SETTINGS.items()}
HISTORY = ("CHAT", "TASKS")
OPEN_TO_ROLLUPS = ("CHAT", "TASKS")  # schedules allow them too
ROOMS = "chat.*.*"
CONSUMER = "workers"  # each stream has this pull consumer, which waits for the acknowledgement of its first message
MQTT_STREAMS = ("$MQTT_msgs", "$MQTT_rmsgs", "$MQTT_sess")
OWN_STREAMS = ("KV_own", *(f"OWN{number}" for number in range(23)))  # they do not exist until the user creates them


def families_of(stream: str) -> list[str]:
    return [family for family in FAMILIES if stream_of(family) == stream]


def stream_of(family: str) -> str:
    """Empty if no stream stores it."""
    return next((name for name, own in _SETTINGS.items() if f"{family}.".startswith(own["subjects"][0][:-1])), "")

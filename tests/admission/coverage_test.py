#!/usr/bin/env python3
"""Proves that the table of table_test.py is complete: it has each way in, authenticator and limit that the sources of
the server have, and none of its exceptions is left over.

    coverage_test.py
"""

import itertools
import re
from pathlib import Path

from tests.admission.exceptions import EXEMPTIONS, exemption
from tests.admission.logins import LOGINS
from tests.admission.rules import RULES
from tests.admission.ways import ROUTES, WAYS
from tests.support.project_files import project_files
from tests.support.server_process import check, equal, tap

SERVER = Path(__file__).resolve().parents[2] / "server"

# For each struct of option_fields.h: where terms set its fields, and the fields that look like a rule.
STRUCTS = {"Options": ("server", r"max_\w+"), "WebsocketOptions": ("websocket", r"max_\w+"),
           "MqttOptions": ("mqtt", r"max_\w+"), "LeafnodeOptions": ("leafnodes", r"max_\w+"),
           "AccountLimits": ("account", r"\w+"), "User": ("user", r"\w+"), "LeafUser": ("user", r"\w+"),
           "TlsOptions": ("tls", r"verify\w*|pinned\w*")}
WITHOUT_RULE = {
    "user.name user.password user.nkey user.account": "the logins set them",
    "user.visitor": "it only selects defaults for the rules of senders; see tests/rooms/visitor_defaults_test.py",
    "user.slow_consumer server.max_pending": "they are about a client that reads slowly",
    "server.max_control_line server.max_connect_line": "they limit the lines of the NATS protocol",
    "server.max_traced_msg_len": "it is about the log",
    "tls.verify_optional": "it refuses no client without a certificate",
    "tls.verify_to_root": "it only narrows the authorities of tls.verify",
    "mqtt.max_qos2_pending": "it only paces what a client is sent",
    "mqtt.max_ack_pending mqtt.max_queued_messages mqtt.max_retained_messages mqtt.max_retained_bytes "
    "mqtt.max_absent_sessions": "they limit what the server stores for MQTT",
}


def enumerators(name):
    text = (SERVER / "accounts/way_in.h").read_text()
    return set(re.findall(r"\w+", re.search(rf"enum class {name}\b[^{{]*{{([^}}]*)}}", text)[1]))


def every_way_has_cells():
    equal({way.protocol for way in WAYS.values()}, enumerators("Protocol") - {"internal"})
    equal({way.transport for way in WAYS.values()}, enumerators("Transport"))
    table = (SERVER / "accounts/way_in.cc").read_text()
    rows = re.findall(r"{Protocol::(\w+),\s+Transport::(\w+),\s+ConfigBlock", table)
    equal({(way.protocol, way.transport) for way in WAYS.values()}, {row for row in rows if row[0] != "internal"})


def every_authenticator_has_cells():
    sources = "".join((SERVER.parent / name).read_text() for name in project_files(SERVER.parent, "server/", ".h"))
    equal({login.authenticator for login in LOGINS}, set(re.findall(r"class (\w+)[^;{]*public Authenticator", sources)))


def every_limit_has_cells():
    text = (SERVER / "config/option_fields.h").read_text()
    fields = {f"{place}.{name}" for struct, (place, pattern) in STRUCTS.items()
              for name in re.findall(rf'"({pattern})",\s+&{struct}::', text)}
    ruled = {name for rule in RULES for terms in rule.terms for name in terms}
    explained = set(" ".join(WITHOUT_RULE).split())
    check(fields <= ruled | explained, "without a rule in rules.py:", sorted(fields - ruled - explained))
    check(explained <= fields - ruled, "left over in WITHOUT_RULE:", sorted(explained - (fields - ruled)))


def every_exception_has_cells():
    used = {exemption(*cell) for cell in itertools.product(WAYS.values(), ROUTES, LOGINS, RULES)}
    equal([each.reason for each in EXEMPTIONS if each not in used], [])


def every_rule_holds_somewhere():
    cells = list(itertools.product(WAYS.values(), ROUTES, LOGINS))
    equal([rule.name for rule in RULES if all(exemption(*cell, rule) for cell in cells)], [])


if __name__ == "__main__":
    tap([(case.__name__.replace("_", " "), case) for case in (
        every_way_has_cells, every_authenticator_has_cells, every_limit_has_cells, every_exception_has_cells,
        every_rule_holds_somewhere)])

#!/usr/bin/env python3
"""Proves that the service of an auth callout learns the same facts about every kind of client.

    callout_facts_test.py HOST [PART_OF_NAME...]
"""

import ssl
from pathlib import Path

from tests.admission import certificates
from tests.admission.broker import PROXY, merged, running, with_tls
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.logins import Callout
from tests.admission.ways import WAYS
from tests.support.server_process import check, equal

# Kind and type, as nats-server names them. It gives a leaf node no type.
KINDS = {"tcp": ("Client", "nats"), "websocket": ("Client", "websocket"), "http": ("Client", "websocket"),
         "events": ("Client", "websocket"), "mqtt": ("Client", "mqtt"), "mqtt_ws": ("Client", "mqtt"),
         "leaf": ("Leafnode", None), "leaf_ws": ("Leafnode", None)}


def request_about(way, config=None, **origin):
    login = Callout({})
    with running(PROGRAM, merged(login.config(), config or {})) as broker:
        login.start(broker)
        visitor = broker.enter(way, login.credentials(WAYS[way]), **origin)
        check(visitor.admitted, "the right login is refused")
        equal(len(login.requests), 1)
        return visitor, login.requests[0]


@case(*KINDS)
def kind_and_name(way):
    visitor, request = request_about(way, source="127.1.0.1")
    told = request["client_info"]
    equal((told["kind"], told.get("type")), KINDS[way])
    equal((told["host"], told["user"]), ("127.1.0.1", "ann"))
    equal(told.get("mqtt_id"), visitor.name if WAYS[way].protocol == "mqtt" else None)


@case(*KINDS)
def address_behind_a_proxy(way):
    field = "forwarded_for" if WAYS[way].has_http_headers else "proxy_header"
    equal(request_about(way, source=PROXY, **{field: "198.18.0.1"})[1]["client_info"]["host"], "198.18.0.1")


@case(*KINDS)
def verified_chain(way):
    tls = with_tls({**certificates.server_tls(), "verify": True}, WAYS[way].port)
    chains = request_about(way, tls)[1].get("client_tls", {}).get("verified_chains")
    check(chains, "no verified_chains")
    own = Path(f"{certificates.files('ann')}.pem").read_text()
    equal(ssl.PEM_cert_to_DER_cert(chains[0][0]), ssl.PEM_cert_to_DER_cert(own))


if __name__ == "__main__":
    run_cases()

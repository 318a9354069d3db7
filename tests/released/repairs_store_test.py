#!/usr/bin/env python3
"""Proves that four stores of 0.4.0 open whole. Each is a folder of store-2-repairs:

    aside       stopped cleanly; a segment with two jobs was missing for a while, and is back
    repaired    the same after `check --repair`
    rewound     the same after the next start and a kill
    moved       MQTT sessions that a reload has moved from memory to disk

    repairs_store_test.py PIPIT
"""

import re
from functools import partial

from tests.mqtt.device import Device
from tests.released.broker_test import command
from tests.released.devices import NEW, received_before_new, resumed
from tests.released.jobs_store_test import check_idle, pull
from tests.released.promises import await_payloads, describe, expected_of, holds, running, unpacked
from tests.support.nats_client import NatsClient
from tests.support.server_process import check, equal, tap
from tests.support.web_server import Authority

STORE = "store-2-repairs"
EXPECTED = expected_of(STORE)
LIMIT = "max_file_store: 8MB"
# When the store was written, the user lamp was also denied crew.boss.
HOME = """http: "127.0.0.1:-1", mqtt { listen: "127.0.0.1:-1" }, no_auth_user: home
websocket { listen: "127.0.0.1:-1", tls { cert_file: "%(site)s.pem", key_file: "%(site)s.key" } }
accounts { OTHER { jetstream: enabled }, HOME { jetstream: enabled, users: [ { user: home, password: home }
  { user: lamp, password: lamp, permissions { subscribe { allow: ["lamp.>", "crew.>"], deny: ["lamp.secret"] } } } ] } }"""


def finish_jobs(client):
    for job in "lost1/1", "lost2/1", "busy/1", "held/1":
        reply = pull(client, "JOBS.keys", job)
        check_idle(client, "JOBS.keys")  # they share one key
        client.request(reply, b"+ACK")
    await_payloads(client, "LONG", [str(number) for number in (0, *range(100, 700))])
    client.request(EXPECTED["in_work"], b"+ACK")
    client.request(pull(client, "LONG.worker", "100/1"), b"+ACK")


def restored_jobs_are_delivered(stage):
    with unpacked(STORE) as folder:
        if stage == "aside":
            command(folder / stage, "check", "store", "--repair")
        for is_first_start in True, False:
            with running(folder / stage, jetstream=LIMIT) as server, NatsClient(server.port()) as client:
                if is_first_start:
                    finish_jobs(client)
                check_idle(client, "JOBS.keys")
                await_payloads(client, "JOBS", [])
                await_payloads(client, "LONG", [str(number) for number in range(101, 700)])
                holds(EXPECTED["chat"], describe(client)["CHAT"])
        command(folder / stage, "check", "store", "--repair", "--restore-ambiguous")
        command(folder / stage, "check", "store", "--compact")


def moved_sessions_resume():
    """The offline member collects crew/boss only if its stored session names its user."""
    stored = {"lamp": [("lamp/a", "in flight", EXPECTED["packet_id"]), ("lamp/a", "queued", None)],
              "member": [("crew/a", "queued", None)]}
    with unpacked(STORE) as folder:
        config = HOME % {"site": Authority(folder).issue("site")}
        for waiting in stored, {name: [] for name in stored}:
            with running(folder / "moved", config, LIMIT) as server:
                port = server.port("MQTT clients")
                sender = Device(port, "sender", 5)
                for topic, payload in ("lamp/secret", "denied"), ("lamp/a", NEW), ("crew/boss", NEW):
                    sender.publish(topic, payload, qos=1)
                for name, expected in waiting.items():
                    received = received_before_new(resumed(port, name, 5, "lamp"))
                    equal([(each["topic"], each["payload"], each.get("again")) for each in received], expected)
                check(re.search(r"(?m)^pipit_tls_earliest_expiry_seconds\b", server.get("/metrics")[2]))


if __name__ == "__main__":
    tap([*((f"{stage}: restored jobs are delivered once and in order", partial(restored_jobs_are_delivered, stage))
           for stage in ("aside", "repaired", "rewound")),
         ("moved: MQTT sessions resume with their messages and logins", moved_sessions_resume)])

#!/usr/bin/env python3
"""Consumers and MQTT sessions that were stored without a limit may not fit memory_limit. The server says so, and
acknowledging and deleting free the memory.

larger_machine_test.py PIPIT [CASE]
"""

import sys
from contextlib import ExitStack, closing, suppress

from tests.memory.devices_mqtt_test import FILES, QUOTA_EXCEEDED, await_reason, device, held, keeper, leave
from tests.memory.jetstream_scenarios import api, create_consumer, create_stream, publish_many
from tests.memory.weighing import MB
from tests.mqtt.home import Home, run_cases
from tests.support.server_process import Client, check, equal, wait_until


def shrink(home):
    home.config.write_text(home.config.read_text().replace("memory_limit: -1", "memory_limit: 16MB"))
    home.restart()


def reasons(home):
    return [each for each in home.json("/overviewz")["reasons"] if each["kind"] == "memory_limit"]


def case_unacknowledged_messages_and_large_sessions():
    messages, consumers = 12_000, 12
    # The reader reads nothing, and must stay connected until all is delivered.
    with Home(top='memory_limit: -1, write_deadline: "600s"', store=FILES) as home:
        leave(home, ["lamp"])
        for name in ("large", "unwanted"):  # their filters take more than a 64th of the limit
            lamp = keeper(home, name)
            lamp.subscribe("fleet/all", *(f"{name}/{n}/{'x' * 500}" for n in range(300)), qos=1)
            lamp.goodbye()
        device(home).publish("fleet/all", "kept", qos=1)
        device(home).publish("state", "on", qos=1, retain=True)
        with home.program() as client, home.program() as reader:
            create_stream(client, "S")
            equal(publish_many(client, lambda _: "S.x", messages, b""), None)
            for number in range(consumers):
                reader.subscribe(f"to.{number}", 2 + number)
            reader.flush()
            for number in range(consumers):
                create_consumer(client, "S", f"c{number}", deliver_subject=f"to.{number}", ack_policy="all",
                                max_ack_pending=-1, ack_wait=3600 * 10**9)
            wait_until(lambda: held(home, "consumers") > 144 * messages * consumers)
            create_consumer(client, "S", "last")  # its answer waits for all earlier writes
        shrink(home)
        home.wait_log(r"memory_limit of 16.0 MB is reached; the largest holder is consumers with 1[89]\.\d MB, of 2")
        wait_until(lambda: reasons(home))
        check("mostly by consumers" in reasons(home)[0]["what"] and "exceeds it" in reasons(home)[0]["more"])
        equal(keeper(home, "lamp").next().payload, b"kept")
        equal(device(home, "hub", 5).publish("state", "", qos=2, retain=True), 0)
        # The last device that gets in has room for a few filters.
        with ExitStack() as stack:
            crowd = []
            with suppress(ConnectionError):
                while (lamp := stack.enter_context(closing(device(home, expect=None)))).read() == (0x20, b"\0\0"):
                    crowd.append(lamp)
            equal(crowd[-1].subscribe(*(f"room/{n}/#" for n in range(10))), [0] * 10)
        wait_until(lambda: held(home, "connections") < MB // 8)
        for number, name in enumerate(("large", "unwanted"), 1):
            keeper(home, name)
            home.wait_log("the 301 filters of its session now; the session and its messages are kept", number)
            wait_until(lambda: held(home, "subscriptions") < MB // 8)
        equal(len(home.queues()), 3)
        device(home, "unwanted")
        wait_until(lambda: len(home.queues()) == 2)
        # An operator can connect although other clients have taken all room, and also more often than the reserve is large.
        with closing(Client(home.port(), name="greedy")) as greedy:
            greedy.send("\r\n".join(f"SUB many.{n}.{'x' * 500} {n}" for n in range(400)))
            check(any("memory_limit" in line for line in greedy.flush()))
            for _ in range(10):
                home.api("INFO")
                wait_until(lambda: not any(each.get("name") is None for each in home.json("/connz")["connections"]))
        with home.program() as client:
            for number in range(0, consumers, 2):
                equal(client.request(f"$JS.ACK.S.c{number}.1.{messages}.{messages}.0.0").data, b"")
                equal(api(client, f"CONSUMER.INFO.S.c{number}")["num_ack_pending"], 0)
                check(api(client, f"CONSUMER.DELETE.S.c{number + 1}")["success"])
        wait_until(lambda: held(home, "consumers") < MB)
        wait_until(lambda: sum(home.json("/varz")["memory"]["held_by"].values()) < 12 * MB)
        equal(keeper(home, "large").next().payload, b"kept")
        wait_until(lambda: home.stored("$MQTT_msgs") == 0)


def case_sessions():
    names = [f"lamp {number}" for number in range(14)]
    with Home(top="memory_limit: -1", store=FILES) as home:
        for name in names:
            lamp = keeper(home, name)
            more = range(0 if name == names[0] else 300)
            lamp.subscribe("fleet/all", *(f"{name}/{n}/{'x' * 500}" for n in more), qos=1)
            lamp.goodbye()
        device(home).publish("fleet/all", "kept", qos=1)
        shrink(home)
        lamp = keeper(home, names[0])
        home.wait_log("14 stored sessions are loaded, and new ones are refused: memory_limit .* the offline MQTT sessions")
        await_reason(home)
        equal(lamp.next().payload, b"kept")
        keeper(home, "one more", expect=QUOTA_EXCEEDED)
        for name in names[1:]:
            device(home, name)
        wait_until(lambda: home.stored("$MQTT_msgs") == 0 and held(home, "mqtt") < 2 * MB)


if __name__ == "__main__":
    run_cases(globals(), [each for each in sys.argv[2:] if each != "--full"], at_once=2)  # it has only one size

#!/usr/bin/env python3
"""What monitoring says of links, outboxes, MQTT sessions and single clients, and which consumers the API protects.

    edge_test.py PIPIT
"""
import contextlib
import json
import re
import signal
import sys

from tests.mqtt.device import Device
from tests.support.jetstream_client import await_consumer
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PORTS = 'listen: "127.0.0.1:-1"\nhttp: "127.0.0.1:-1"\n'
HUB = PORTS + """server_name: hub
jetstream { store_dir: "@DIR@/js", domain: hub }
leafnodes { listen: "127.0.0.1:-1", no_advertise: true }
"""
EDGE = PORTS + 'server_name: van\njetstream { store_dir: "@DIR@/js", domain: van }\n'
REMOTE = 'leafnodes { remotes [ { url: "nats-leaf://127.0.0.1:%d", outbox { subjects: ["t.>"] } } ] }\n'
MQTT = EDGE + 'mqtt { listen: "127.0.0.1:-1" }\n'


def start(config):
    return ServerProcess(sys.argv[1], config).ready()


def ask(client, what, body=None):
    return json.loads(client.request("$JS.API." + what, json.dumps(body) if body else b"").data)


def listed(server, view):
    return server.json("/overviewz?view=" + view)["list"]


def metric(server, name):
    """The type, and the labels and value of its only sample."""
    text = server.get("/metrics")[2]
    [(labels, value)] = re.findall(rf"^{name}\{{server_id=\"\w+\",?(.*)\}} (\S+)$", text, re.MULTILINE)
    return re.search(rf"^# TYPE {name} (\w+)$", text, re.MULTILINE)[1], labels, float(value)


def links_and_outboxes():
    with start(HUB) as hub, Line(hub.port("leafnode connections")) as line, start(EDGE + REMOTE % line.port) as edge, \
         NatsClient(hub.port()) as there, NatsClient(edge.port()) as here:
        check("error" not in ask(there, "STREAM.CREATE.T", {"name": "T", "subjects": ["t.>"]}))
        wait_until(lambda: listed(edge, "links")["links"] and listed(hub, "links")["links"])
        [up], [down] = listed(edge, "links")["links"], hub.json("/overviewz")["links"]
        equal([(each["name"], each["is_hub"]) for each in (up, down)], [("hub", True), ("van", False)])
        equal(listed(hub, "links&text=VA")["links"][0]["name"], "van")
        equal(listed(hub, "links&text=bus")["links"], [])
        wait_until(lambda: "t.>" in [each["subject"] for each in listed(edge, f"client&cid={up['cid']}")["subscriptions"]])
        labels = f'account="$G",account_id="$G",ip="127.0.0.1",port="{line.port}",name="hub"'
        equal(metric(edge, "gnatsd_leafz_info"), ("gauge", labels, 1))
        equal(metric(edge, "gnatsd_leafz_conn_nodes_total"), ("gauge", "", 1))

        line.cut()
        wait_until(lambda: any(each["fault"] for each in listed(edge, "links")["lost_links"]))
        for _ in range(3):
            here.request("t.1", b"x")
        wait_until(lambda: [(each["waiting"], "oldest" in each) for each in listed(edge, "links")["outboxes"]] == [(3, True)])
        [lost] = listed(edge, "links")["lost_links"]
        check(lost["name"].endswith(f"127.0.0.1:{line.port}") and lost["outbox"] == "OUTBOX", lost)
        equal(metric(edge, "gnatsd_leafz_conn_nodes_total")[2], 0)
        labels = 'account="$G",stream_name="OUTBOX"'
        equal(metric(edge, "pipit_outbox_waiting_messages"), ("gauge", labels, 3))
        check(metric(edge, "pipit_outbox_waiting_bytes")[2] >= 3)

        line.heal()
        wait_until(lambda: metric(edge, "pipit_outbox_sent_messages_total") == ("counter", labels, 3))
        check(metric(edge, "gnatsd_leafz_conn_out_msgs")[2] >= 3)
        for name in ("pipit_outbox_deleted_messages_total", "pipit_outbox_refused_messages_total",
                     "pipit_outbox_repeated_messages_total"):
            equal(metric(edge, name)[:2], ("counter", labels))


def the_consumer_of_an_outbox_stays_while_it_is_configured():
    with start(HUB) as hub, Line(hub.port("leafnode connections")) as line:
        line.cut()
        with start(EDGE + REMOTE % line.port) as edge, NatsClient(edge.port()) as client:
            await_consumer(client, "OUTBOX", "hub")
            client.request("t.1", b"x")
            error = ask(client, "CONSUMER.DELETE.OUTBOX.hub")["error"]
            check(error["code"] == 400 and 'belongs to the outbox "OUTBOX"' in error["description"], error)
            equal(ask(client, "CONSUMER.INFO.OUTBOX.hub")["name"], "hub")
            edge.config.write_text(EDGE.replace("@DIR@", str(edge.folder)))
            edge.send(signal.SIGHUP)
            edge.wait_log("is not configured any more")
            check(ask(client, "CONSUMER.DELETE.OUTBOX.hub")["success"])


def sessions_have_names_and_keep_their_consumers():
    with start(MQTT) as server, NatsClient(server.port()) as client:
        port = server.port("MQTT clients")
        valve = Device(port, "garden-valve", clean=False)
        valve.subscribe("cmd/valve", qos=1)
        valve.goodbye()
        app = Device(port, "app")
        app.publish("cmd/valve", "open", qos=1)
        wait_until(lambda: listed(server, "clients")["absent"])
        equal([(each["name"], each["filter"]) for each in listed(server, "clients")["absent"]],
              [("garden-valve", "cmd/valve")])
        equal(listed(server, "clients&text=lamp")["absent"], [])
        [queue] = listed(server, "stream&account=$G&stream=$MQTT_msgs")["consumers"]
        equal((queue["owner"], queue["mqtt_client"], queue["absent"], queue["waiting"]), ("mqtt", "garden-valve", True, 1))

        error = ask(client, "CONSUMER.DELETE.$MQTT_msgs." + queue["name"])["error"]
        check('belongs to the session of the MQTT client "garden-valve"' in error["description"], error)
        client.subscribe("$MQTT.port.x.1")
        client.publish("$JS.API.CONSUMER.DELETE.$MQTT_msgs." + queue["name"], reply="$MQTT.port.x.1")
        equal(json.loads(client.answer(b"$MQTT.port.x.1").data)["error"], error)
        valve = Device(port, "garden-valve", clean=False)
        equal(valve.next().payload, b"open")
        valve.goodbye()
        Device(port, "garden-valve").goodbye()
        wait_until(lambda: "error" in ask(client, "CONSUMER.INFO.$MQTT_msgs." + queue["name"]))

        mine = {"stream_name": "$MQTT_msgs", "config": {"durable_name": "mine", "ack_policy": "explicit"}}
        check("error" not in ask(client, "CONSUMER.DURABLE.CREATE.$MQTT_msgs.mine", mine))
        check(ask(client, "CONSUMER.DELETE.$MQTT_msgs.mine")["success"])
        Device(port, "garden-valve", clean=True).goodbye()  # as the refusal advises
        wait_until(lambda: not ask(client, "CONSUMER.NAMES.$MQTT_msgs")["consumers"])
        app.close()


def a_link_behind_many_clients():
    """A reactor looks at 512 connections in one step."""
    with start(HUB + "reactors: 1\n") as hub, contextlib.ExitStack() as stack:
        for _ in range(520):
            stack.enter_context(NatsClient(hub.port()))
        with start(EDGE + REMOTE % hub.port("leafnode connections")):
            wait_until(lambda: [each["name"] for each in listed(hub, "links")["links"]] == ["van"])


def subscriptions_of_a_client():
    with start(PORTS) as server, NatsClient(server.port(), name="many") as client:
        for number in range(300):
            client.subscribe(f"s.{number}", number + 2, wait=False)
        client.publish("s.299")
        client.flush()
        [seen] = listed(server, "clients")["clients"]
        one = listed(server, f"client&cid={seen['cid']}")
        equal((one["clients"][0]["subs"], len(one["subscriptions"])), (301, 200))
        equal((one["subscriptions"][0]["subject"], one["subscriptions"][0]["delivered"]), ("s.299", 1))
        equal(listed(server, "client&cid=99999"), {})
        equal(server.get("/overviewz?view=client&cid=x")[::2], (400, "invalid number for 'cid': x"))


def a_client_that_loses_messages_is_slow():
    """Less waits for it than makes other clients slow."""
    with start(PORTS + "slow_consumer: keep_newest\nmax_pending: 500000\nmax_payload: 100000\n") as server, \
         NatsClient(server.port(), name="ticker") as slow, NatsClient(server.port()) as client:
        slow.subscribe("price")
        slow.flush()

        def is_listed():
            for _ in range(20):
                client.publish("price", b"x" * 10_000)
            client.flush()
            return [(each["name"], each["dropped"] > 0) for each in server.json("/overviewz")["slow"]] == [("ticker", True)]
        wait_until(is_listed)


tap([(case.__name__.replace("_", " "), case) for case in (
    links_and_outboxes, a_link_behind_many_clients, the_consumer_of_an_outbox_stays_while_it_is_configured,
    sessions_have_names_and_keep_their_consumers, subscriptions_of_a_client, a_client_that_loses_messages_is_slow)])

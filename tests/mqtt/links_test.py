#!/usr/bin/env python3
"""Messages with QoS 1 and 2 and retained messages cross leaf links, once. Two nats-servers show what is right.

links_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import sys
from functools import partial

from tests.leaf.joined import PIPIT, is_older, leaf_port
from tests.mqtt.device import packet
from tests.mqtt.home import MEMORY, STORE, Home, payloads, run_cases
from tests.support.server_process import Skipped, await_link_interest, equal, genuine_server, link_interest, wait_until

LISTENS = "listen: 127.0.0.1:-1, no_advertise: true"


def server(kind, name, leafnodes):
    """`kind`: "pipit", "memory" for a Pipit without JetStream, or "genuine"."""
    if kind == "genuine" and is_older(12):
        raise Skipped("it needs nats-server 2.12")
    binary, top = (genuine_server(), "") if kind == "genuine" else (PIPIT, "reactors: 3")
    store = MEMORY if kind == "memory" else STORE.replace("max_mem", f"domain: {name}, max_mem")
    return Home(top=f"{top}\nserver_name: {name}\nleafnodes {{ {leafnodes} }}", store=store, binary=binary)


def edge_of(hub, kind, name="edge", more=""):
    return server(kind, name, f'remotes [ {{ url: "nats://127.0.0.1:{leaf_port(hub)}" {more} }} ]')


@contextlib.contextmanager
def pair(hub_kind, edge_kind, more=""):
    with server(hub_kind, "hub", LISTENS) as hub, edge_of(hub, edge_kind, more=more) as edge:
        yield hub, edge


def await_interest(home, *subjects):
    await_link_interest(home, "$MQTT.rmsgs.>", *subjects)


def until_the_end(device):
    got = device.take(1)
    while got[-1].payload != b"end":
        got += device.take(1)
    return [(message.payload, message.qos) for message in got[:-1]]


def await_retained(home, topics, wanted):
    def retained():
        device = home.device("newcomer")
        device.subscribe(topics, qos=1)
        device.publish(topics.replace("#", "end"), "end")
        got = until_the_end(device)
        # A message that is just crossing the link may still follow.
        device.send(packet(0xE0))
        while device.read():
            pass
        return sorted(got)

    wait_until(lambda: retained() == wanted)


def bound_consumers(home, subject):
    accounts = home.json("/jsz?consumers=true&config=true")["account_details"]
    return sum(consumer.get("push_bound", False) for account in accounts for stream in account.get("stream_detail", ())
               for consumer in stream.get("consumer_detail", ()) if consumer["config"].get("filter_subject") == subject)


def crosses(source, target, root):
    """Client ids contain `root`: two nats-servers mix up the QoS 2 state of clients with the same id."""
    if target.binary == genuine_server():
        # If one of two subscribers leaves while its link is being set up, it can withdraw the interest of both.
        wait_until(lambda: link_interest(target))
    present, absent = target.device("present-" + root), target.keeper("absent-" + root)
    for device in (present, absent):
        device.subscribe(f"{root}/q/+", qos=2)
    absent.goodbye()
    if target.binary == genuine_server():
        # What its consumer delivers before it has noticed the goodbye would come again only after ack_wait.
        wait_until(lambda: bound_consumers(target, f"$MQTT.msgs.{root}.q.*") == 1)
    sensor = source.device(root)
    await_interest(source, f"{root}.q.*")
    sensor.publish(f"{root}/q/a", "0")
    equal(payloads(present.take(1)), [b"0"])
    for payload, qos in (("1", 1), ("2", 2), ("end", 1)):
        sensor.publish(f"{root}/q/a", payload, qos=qos)
    equal(until_the_end(present), [(b"1", 1), (b"2", 2)])

    # Now only the absent session wants them.
    present.goodbye()
    sensor.publish(f"{root}/q/a", "end", qos=1)
    for qos in range(3):
        sensor.publish(f"{root}/r/{qos}", f"r{qos}", qos=qos, retain=True)
    await_retained(target, f"{root}/r/#", [(b"r0", 0), (b"r1", 1), (b"r2", 1)])
    absent = target.keeper("absent-" + root)
    equal([until_the_end(absent), until_the_end(absent)], [[(b"1", 1), (b"2", 2)], []])
    absent.goodbye()
    sensor.publish(f"{root}/r/1", "", qos=1, retain=True)
    await_retained(target, f"{root}/r/#", [(b"r0", 0), (b"r2", 1)])
    sensor.goodbye()


def both_ways(hub_kind, edge_kind):
    with pair(hub_kind, edge_kind) as (hub, edge):
        crosses(edge, hub, "up")
        crosses(hub, edge, "down")


def between_edges(first_kind, second_kind):
    with pair("pipit", first_kind) as (hub, first), edge_of(hub, second_kind, "second") as second:
        crosses(first, second, "there")
        crosses(second, first, "back")


def case_a_session_is_announced_after_a_restart():
    with pair("pipit", "pipit") as (hub, edge):
        lamp = edge.keeper("lamp")
        lamp.subscribe("set/+", qos=1)
        lamp.goodbye()
        edge.stop()
        wait_until(lambda: not link_interest(hub))
        edge.launch()
        await_interest(hub, "set.*")
        switch = hub.device("switch")
        for payload in ("on", "end"):
            switch.publish("set/lamp", payload, qos=1)
        equal(until_the_end(edge.keeper("lamp")), [(b"on", 1)])
        edge.device("lamp").goodbye()
        wait_until(lambda: "set.*" not in link_interest(hub))


def case_a_stream_and_shared_subscriptions_add_no_copies():
    with pair("pipit", "pipit") as (hub, edge):
        hub.api("STREAM.CREATE.T", {"name": "T", "subjects": ["t.stored"]})
        reader, worker = hub.keeper("reader"), hub.keeper("worker", 5)
        reader.subscribe("#", "t/+", qos=2)
        worker.subscribe("$share/g/t/+", qos=2)
        await_interest(edge, "t.*")
        wait_until(lambda: edge.json("/leafz?subs=1")["leafs"][0]["subscriptions_list"].count("t.*") == 2)
        sensor = edge.device("sensor")
        for topic, payload in (("t/stored", "a"), ("t/live", "b"), ("t/live", "end")):
            sensor.publish(topic, payload, qos=2, retain=True)
        equal(until_the_end(reader), [(b"a", 2), (b"b", 2)])
        # A shared subscription keeps no order: a message for the worker's own subscription is passed on to its seat.
        equal(sorted((each.payload, each.qos) for each in worker.take(3)), [(b"a", 2), (b"b", 2), (b"end", 2)])
        sensor.publish("t/live", "end", qos=2)
        equal(until_the_end(worker), [])


def denied_subjects_stay(hub_kind):
    with pair(hub_kind, "pipit", ', deny_exports: ["t.secret"], deny_imports: ["u.secret"]') as (hub, edge):
        for source, target, root in ((edge, hub, "t"), (hub, edge, "u")):
            reader, sensor = target.keeper("reader"), source.device("sensor")
            reader.subscribe(f"{root}/+", qos=1)
            await_interest(source, f"{root}.*")
            sensor.publish(f"{root}/secret", "secret", qos=1, retain=True)
            sensor.publish(f"{root}/open", "open", qos=1, retain=True)
            sensor.publish(f"{root}/open", "end", qos=1)
            equal(until_the_end(reader), [(b"open", 1)])
            await_retained(target, f"{root}/#", [(b"open", 1)])


def beside_an_outbox(hub_kind):
    with pair(hub_kind, "pipit", ', outbox { subjects: ["t.>"] }') as (hub, edge):
        hub.api("STREAM.CREATE.T", {"name": "T", "subjects": ["t.>"]})
        reader, sensor = hub.keeper("reader"), edge.device("sensor")
        reader.subscribe("t/+", qos=1)
        await_interest(edge, "t.>")
        sensor.publish("t/a", "a", qos=1, retain=True)
        sensor.publish("t/a", "end", qos=1)
        equal(until_the_end(reader), [(b"a", 1)])
        await_retained(hub, "t/#", [(b"a", 1)])


def case_retained_messages_of_an_edge_obey_the_limit_of_the_hub():
    top = f"server_name: hub\nleafnodes {{ {LISTENS} }}"
    with Home(top=top, mqtt="max_retained_messages: 2", store=MEMORY) as hub, edge_of(hub, "memory") as edge:
        reader, sensor = hub.device("reader"), edge.device("sensor")
        reader.subscribe("done", qos=1)
        await_interest(edge, "done")
        for number in range(5):
            sensor.publish(f"r/{number}", str(number), qos=1, retain=True)
        sensor.publish("done", "end", qos=1)
        until_the_end(reader)
        await_retained(hub, "r/#", [(b"0", 1), (b"1", 1)])


def main():
    cases = dict(globals())
    for hub in ("genuine", "pipit"):
        for edge in ("genuine", "pipit", "memory"):
            cases[f"case_{hub} hub and {edge} edge"] = partial(both_ways, hub, edge)
        cases[f"case_{hub} edge and genuine edge of a pipit"] = partial(between_edges, hub, "genuine")
        cases[f"case_denied subjects stay on their side, {hub} hub"] = partial(denied_subjects_stay, hub)
        cases[f"case_subjects of an outbox, {hub} hub"] = partial(beside_an_outbox, hub)
    run_cases(cases, sys.argv[2:])


if __name__ == "__main__":
    main()

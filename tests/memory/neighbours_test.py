#!/usr/bin/env python3
"""Each overload beside each modest victim, in the overload's account and in another one.

The victims lose nothing and are refused nothing, and the server stays below its memory_limit. An overload is a generator. It
yields while it holds all that it can get, and then each victim does one round of its work.

neighbours_test.py PIPIT [--full] [PATTERN]
"""

import json
import re
import sys
from contextlib import ExitStack, closing, suppress
from functools import partial

from tests.memory.clients import narrow_socket
from tests.memory.jetstream_scenarios import (
    api,
    check_names_the_limit,
    create_consumer,
    create_stream,
    publish_many,
    state_of,
)
from tests.memory.weighing import MB, Peak
from tests.mqtt.device import PUBACK, Device, packet, text
from tests.mqtt.home import Home, payloads
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import Client, ServerProcess, await_link_interest, check, equal, tap, wait_until

FULL = "--full" in sys.argv
LIMITS = (32 * MB, 64 * MB) if FULL else (32 * MB,)
ROUND = [b"%100d" % number for number in range(200)]
STORE = 'jetstream { store_dir: "@DIR@/js", domain: here, max_file: 40M }'  # retained messages fill it before 64 MB of memory
TOP = f"""reactors: 2, max_connect_line: 16KB
accounts {{
  SAME {{ jetstream: true, history: [CHAT]
    users: [{{ user: greedy, password: p }}, {{ user: SAME, password: p }}, {{ user: new_SAME, password: p }}] }}
  OTHER {{ jetstream: true, users: [{{ user: OTHER, password: p }}, {{ user: new_OTHER, password: p }}] }}
}}
authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", account: SAME
  permissions {{ publish: ["chat.{{{{claim(rooms)}}}}"], subscribe: ["chat.{{{{claim(rooms)}}}}"] }} }} }}
"""


def login(user):
    return {"user": user, "pass": "p"}


class World(ExitStack):
    """A server, and the clients that stay connected until the end of the case."""

    def __init__(self, limit, line):
        super().__init__()
        self.limit, self.line = limit, line
        self.server = None

    def start(self, more):
        self.server = self.enter_context(Home(top=f"memory_limit: {self.limit}\n{TOP}{more}", store=STORE)).ready()

    def client(self, user):
        return self.enter_context(NatsClient(self.server.port(), **login(user)))

    def device(self, user, *args, **more):
        return self.enter_context(closing(Device(self.server.port("MQTT clients"), *args, user=user, password="p", **more)))

    def memory(self):
        return self.server.json("/varz")["memory"]


# ---- Victims. Each is a generator that sets itself up, and then does one round of work for each next().


def subscriber(world, account):
    reader, writer = world.client(account), world.client(account)
    for sid in range(10, 10_000, 10):
        yield
        for each in range(sid, sid + 10):
            reader.subscribe(f"news.{each}", each)
        reader.flush()
        writer.send(b"".join(writer.frame(f"news.{sid + 9}", each) for each in ROUND))
        equal([reader.next().data for _ in ROUND], ROUND)


def store_round(client, subject):
    inbox = client.new_inbox()
    client.send(b"".join(client.frame(subject, each, reply=inbox) for each in ROUND))
    equal([json.loads(client.answer(inbox).data).get("error") for _ in ROUND], [None] * len(ROUND))


def small_memory_stream(world, account):
    client = world.client(account)
    create_stream(client, "RECENT", storage="memory", max_msgs=10_000)
    for rounds in range(1, 50):
        yield
        store_round(client, "RECENT.x")
        equal(state_of(client, "RECENT")["messages"], rounds * len(ROUND))


def worker(world, account):
    """It takes all jobs of a round before it acknowledges any."""
    client = world.client(account)
    create_stream(client, "JOBS", retention="workqueue")
    create_consumer(client, "JOBS", "worker", ack_wait=3600 * 10**9)
    while True:
        yield
        store_round(client, "JOBS.x")
        client.publish("$JS.API.CONSUMER.MSG.NEXT.JOBS.worker", str(len(ROUND)), reply=client.new_inbox())
        jobs = [client.next() for _ in ROUND]
        equal([job.data for job in jobs], ROUND)
        client.send(b"".join(client.frame(job.reply) for job in jobs))
        wait_until(lambda: state_of(client, "JOBS")["messages"] == 0)


def mqtt_session(world, account):
    """Its messages come while it is away."""
    switch, lamp = world.device(account), world.device(account, "lamp", clean=False)
    equal(lamp.subscribe("orders", qos=1), [1])
    while True:
        lamp.goodbye()
        yield
        switch.send(b"".join(packet(0x32, text("orders") + b"\0\1" + each) for each in ROUND))
        for _ in ROUND:
            switch.expect(PUBACK)
        lamp = world.device(account, "lamp", clean=False)
        check(lamp.session_present)
        equal(payloads(lamp.take(len(ROUND))), ROUND)
        equal(lamp.waiting(), [])


def new_client(world, account):
    """There are more of them than reserved connections."""
    while True:
        yield
        with ExitStack() as stack:
            for _ in range(12):
                client = stack.enter_context(NatsClient(world.server.port(), **login("new_" + account)))
                for sid in range(2, 8):
                    client.subscribe(f"new.{sid}", sid)
                client.flush()


VICTIMS = (subscriber, small_memory_stream, worker, mqtt_session, new_client)


# ---- Overloads, all in the account SAME.


def check_is_largest(world, pattern):
    """The owner that was stopped is the largest, and was not stopped early."""
    [largest, *_] = world.memory()["owners"]
    check(re.search(pattern, largest["owner"]) and largest["account"] == "SAME", largest)
    check(largest["bytes"] > world.limit * 0.4, largest)


def memory_stream(world):
    greedy = world.client("greedy")
    create_stream(greedy, "BIG", storage="memory")
    for _ in range(2):
        check_names_the_limit(publish_many(greedy, lambda _: "BIG.x", 10_000_000, b"m" * 4000))
        check_is_largest(world, "BIG")
        yield


def subscriptions(world):
    greedy = world.enter_context(closing(Client(world.server.port(), **login("greedy"))))
    errors = []
    for first in range(0, 1_000_000, 100):
        greedy.send("\r\n".join(f"SUB many.{n}.{'x' * 500} {n}" for n in range(first, first + 100)))
        if errors := [line for line in greedy.flush() if line.startswith("-ERR")]:
            break
    check(re.search(r'memory_limit .* user "greedy" in account "SAME": it holds \S+ MB, and \S+ MB are free', errors[0]), errors[0])
    check_is_largest(world, "greedy")
    yield


def logins(world):
    """Each visitor is small. They take the reserved connections, too."""
    for visitor in range(10_000):
        token = hs256_token(sub=f"visitor{visitor}", rooms=[f"room-{visitor}-{room}" for room in range(400)])
        client = world.enter_context(closing(Client(world.server.port())))
        client.send("CONNECT " + json.dumps({"verbose": False, "auth_token": token}) + "\r\nPING")
        if (answer := client.line()) != "PONG":
            break
    check(re.search(r'memory_limit .*#visitor\d+" in account "SAME": its account holds', answer), answer)
    check(world.memory()["accounts"][0]["bytes"] > world.limit * 0.5, world.memory())
    yield


def retained_messages(world):
    greedy = world.device("greedy", version=5)
    check(any(greedy.publish(f"state/{n}", b"r" * 50_000, qos=1, retain=True) >= 0x80 for n in range(world.limit // 50_000)))
    check_is_largest(world, "retained")
    yield


def unacknowledged_messages(world):
    """More and more consumers take all messages, until their account is nearly full."""
    greedy, sink, messages = world.client("greedy"), world.client("greedy"), 20_000
    create_stream(greedy, "ACKS")
    equal(publish_many(greedy, lambda _: "ACKS.x", messages, b""), None)
    sink.subscribe("sink")
    sink.flush()
    sink.socket.setblocking(False)

    def is_full():
        return world.memory()["free"] < world.limit // 8

    def has_all(name):
        with suppress(BlockingIOError):
            while sink.socket.recv(MB):
                pass
        return api(greedy, f"CONSUMER.INFO.ACKS.{name}")["num_ack_pending"] == messages or is_full()

    def fills_account(name):
        create_consumer(greedy, "ACKS", name, deliver_subject="sink", max_ack_pending=-1, ack_wait=3600 * 10**9)
        wait_until(partial(has_all, name))
        return is_full()  # the free memory also rises, so a later reading may differ

    check(any(fills_account(f"c{number}") for number in range(1000)), "that was no overload")
    yield


def stalled_readers(world):
    greedy = world.client("greedy")
    for number in range(20):
        reader = world.enter_context(closing(Client(narrow_socket(world.server.port()), **login("greedy"))))
        reader.send(f"SUB flood.{number} 1")
        reader.flush()
    for _ in range(3):
        for number in range(world.limit // 2 // 60_000):
            greedy.publish(f"flood.{number % 20}", b"x" * 60_000)
        greedy.flush()
        yield
    check(world.memory()["closed_clients"] > 0, "that was no overload")


def outbox(world):
    """Its line is down, so it takes what it can of the store."""
    world.server.wait_log("Outbox 'OUTBOX': ready")
    check(publish_many(world.client("greedy"), lambda _: "telemetry.x", 10_000, b"t" * 50_000), "that was no overload")
    yield


def slow_edge(world):
    """Its line stands still. The messages also have a reader at the hub."""
    world.line.target = world.server.port("leafnode connections")
    world.line.heal()
    remote = f'listen: "127.0.0.1:-1", leafnodes {{ remotes: [{{ url: "nats://greedy:p@127.0.0.1:{world.line.port}" }}] }}'
    edge = world.enter_context(ServerProcess(sys.argv[1], config=remote)).ready()
    far, near, greedy = world.enter_context(NatsClient(edge.port())), world.client("greedy"), world.client("greedy")
    for reader in (far, near):
        reader.subscribe("video")
        reader.flush()
    await_link_interest(world.server, "video")
    world.line.freeze()
    for _ in range(3):
        for _ in range(world.limit // 2 // 100_000):
            greedy.publish("video", b"v" * 100_000)
            near.next()
        yield


def long_search(world):
    """For messages that do not exist, among many subjects."""
    greedy, messages = world.client("greedy"), 250_000 if FULL else 20_000
    create_stream(greedy, "CHAT")
    equal(publish_many(greedy, lambda n: f"CHAT.{n % 100}.{n}", messages, b""), None)
    inbox = greedy.new_inbox()
    greedy.send(greedy.frame(f"$PIPIT.BEFORE.{messages + 1}.50.CHAT.*.pinned", reply=inbox) * 16)
    yield
    equal([json.loads(greedy.answer(inbox).data).get("messages") for _ in range(16)], [[]] * 16)


OVERLOADS = {
    memory_stream: "",
    subscriptions: "",
    logins: "",
    retained_messages: "",
    unacknowledged_messages: "",
    stalled_readers: "",
    outbox: 'leafnodes { remotes: [{ url: "nats://127.0.0.1:@LINE@", account: SAME, outbox { subjects: ["telemetry.>"] } }] }',
    slow_edge: 'leafnodes { listen: "127.0.0.1:-1" }',
    long_search: "",
}
EXEMPT = {(logins, new_client, "SAME")}  # a newcomer of the overload's own kind, in its account


def beside_all_victims(overload, limit):
    with Line(0) as line, World(limit, line) as world:
        line.cut()
        world.start(OVERLOADS[overload].replace("@LINE@", str(line.port)))
        peak = world.enter_context(Peak(world.server.pid))
        victims = {f"{victim.__name__} in {account}": victim(world, account) for victim in VICTIMS
                   for account in ("SAME", "OTHER") if (overload, victim, account) not in EXEMPT}

        def all_work():
            for name, victim in victims.items():
                try:
                    next(victim)
                except (AssertionError, OSError) as fault:
                    raise AssertionError(f"{name}: {str(fault)[:500]}") from fault

        all_work()
        for _ in overload(world):
            all_work()
        peak.check_below(limit)


if __name__ == "__main__":
    PATTERN = next((word for word in sys.argv[2:] if word != "--full"), "")
    tap([(f"{overload.__name__}, {limit // MB} MB", partial(beside_all_victims, overload, limit))
         for overload in OVERLOADS for limit in LIMITS if re.search(PATTERN, overload.__name__)], at_once=1 if FULL else 3)

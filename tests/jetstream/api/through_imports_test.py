#!/usr/bin/env python3
"""Proves that consumers serve another account through imports that rename subjects, as on nats-server.

through_imports_test.py PIPIT
"""

import sys
from functools import partial

from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, beside_genuine, check, equal, tap, wait_until

CONFIG = """
listen: "127.0.0.1:-1", jetstream { store_dir: "@DIR@" }
accounts {
  SHOP { jetstream: enabled, users: [{user: shop, password: pw}]
    exports: [{service: "$JS.API.>", response_type: stream}, {service: "$JS.FC.>"}, {stream: "out.>"}
              {stream: "copies.>"}]
    imports: [{service: {account: BOOKS, subject: "booked"}, to: "to.books"}] }
  BOOKS { jetstream: enabled, users: [{user: books, password: pw}], exports: [{service: "booked"}]
    imports: [{service: {account: SHOP, subject: "$JS.API.>"}, to: "shop.API.>"}
              {service: {account: SHOP, subject: "$JS.FC.>"}}
              {stream: {account: SHOP, subject: "copies.>"}}
              {stream: {account: SHOP, subject: "out.to"}, to: "feed"}
              {stream: {account: SHOP, subject: "out.prefix"}, prefix: "shop"}] }
}"""


def login(server, user):
    return NatsClient(server.ready().port(), user=user, **{"pass": "pw"})


def consumer(shop, name, **config):
    api(shop, "CONSUMER.CREATE.S." + name, stream_name="S", config={"durable_name": name, **config})


def deliveries_keep_their_subject(server, shop):
    for payload in b"small", b"large" * 4000:
        shop.request("sales.north", payload)
    ways = [("out.to", "feed"), ("out.prefix", "shop.out.prefix"), ("to.books", "booked")]
    for number, (there, here) in enumerate(ways):
        with login(server, "books") as books:
            books.subscribe(here)
            books.flush()
            consumer(shop, f"c{number}", deliver_subject=there)
            equal([books.next().subject for _ in range(2)], [b"sales.north"] * 2)


def a_worker_that_left_takes_nothing(server, shop):
    consumer(shop, "c", ack_policy="explicit")
    info = partial(api, shop, "CONSUMER.INFO.S.c")
    with login(server, "books") as books:
        books.publish("shop.API.CONSUMER.MSG.NEXT.S.c", b'{"batch":5}', reply=books.new_inbox())
        wait_until(lambda: info()["num_waiting"] == 1)
        books.send(b"UNSUB 1\r\n")
        books.flush()
    shop.request("sales.north", b"one")
    wait_until(lambda: info()["num_waiting"] == 0)
    equal(info()["delivered"]["consumer_seq"], 0)


def an_empty_message_ends_no_batch(server, shop):
    consumer(shop, "c", ack_policy="explicit")
    for payload in b"one", b"", b"three":
        shop.request("sales.north", payload)
    with login(server, "books") as books:
        books.publish("shop.API.CONSUMER.MSG.NEXT.S.c", b'{"batch":3}', reply=books.new_inbox())
        equal([books.next().data for _ in range(3)], [b"one", b"", b"three"])


def flow_control_is_answered(server, shop, there, here):
    count = 24
    for _ in range(count):
        shop.request("sales.north", bytes(256 * 1024))
    with login(server, "books") as books:
        books.subscribe(here)
        books.flush()
        consumer(shop, "c", deliver_subject=there, flow_control=True, idle_heartbeat=60 * 10**9)
        asked = 0
        while count > 0:
            message = books.next()
            if message.status:
                books.publish(message.reply)
                asked += 1
            else:
                count -= 1
        check(asked > 0)


def a_stream_stores_where_the_import_leads(server, shop):
    """Otherwise SHOP could write to each subject of a stream in BOOKS."""
    shop.request("sales.north", b"one")
    with login(server, "books") as books:
        api(books, "STREAM.CREATE.B", name="B", subjects=["booked", "feed", "copies.x", "sales.>"], storage="memory")
        state = partial(api, books, "STREAM.INFO.B", subjects_filter=">")
        consumer(shop, "service", deliver_subject="to.books")
        consumer(shop, "stream", deliver_subject="out.to")
        consumer(shop, "pulled", ack_policy="explicit")
        shop.publish("$JS.API.CONSUMER.MSG.NEXT.S.pulled", b"1", reply="to.books")
        consumer(shop, "unrenamed", deliver_subject="copies.x")
        wait_until(lambda: state()["state"]["messages"] == 4)
        equal(state()["state"]["subjects"], {"booked": 2, "feed": 1, "sales.north": 1})


def a_source_keeps_the_subjects(server, shop):
    shop.request("sales.north", b"one")
    with login(server, "books") as books:
        source = {"name": "S", "external": {"api": "shop.API", "deliver": "copies"}}
        api(books, "STREAM.CREATE.B", name="B", sources=[source], storage="memory")
        state = partial(api, books, "STREAM.INFO.B", subjects_filter=">")
        wait_until(lambda: state()["state"].get("subjects") == {"sales.north": 1})


def play(binary, scene):
    with ServerProcess(binary, config=CONFIG) as server, login(server, "shop") as shop:
        api(shop, "STREAM.CREATE.S", name="S", subjects=["sales.>"], storage="memory")
        scene(server, shop)


def main():
    scenes = {
        "deliveries keep their subject": deliveries_keep_their_subject,
        "a worker that left takes nothing": a_worker_that_left_takes_nothing,
        "a source keeps the subjects": a_source_keeps_the_subjects,
        "flow control by a stream import": partial(flow_control_is_answered, there="out.to", here="feed"),
        "flow control by a service import": partial(flow_control_is_answered, there="to.books", here="booked"),
    }
    pipit, *genuine = beside_genuine(sys.argv[1], 15)
    cases = [(name, partial(play, pipit, scene)) for name, scene in scenes.items()]
    cases += [(name + ", genuine", partial(play, one, scene)) for one in genuine for name, scene in scenes.items()]
    unlike_genuine = {
        "an empty message ends no batch": an_empty_message_ends_no_batch,
        "a stream stores where the import leads": a_stream_stores_where_the_import_leads,
    }
    tap(cases + [(name, partial(play, pipit, scene)) for name, scene in unlike_genuine.items()])


if __name__ == "__main__":
    main()

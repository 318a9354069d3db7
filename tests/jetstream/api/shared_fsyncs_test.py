#!/usr/bin/env python3
"""Counts the fsyncs of concurrent JetStream operations.

    shared_fsyncs_test.py PIPIT SYNC_GATE

The operations arrive while an fsync is held, so they are concurrent on any machine. "Busy" means that the held write
belongs to their own stream.
"""
import json
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from tests.jetstream.api.held_disk import CONFIG, Caller, create, request, rig
from tests.support.jetstream_client import api, await_stream
from tests.support.nats_client import header_block
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

COUNT, CONNECTIONS, DELAY_MS = 60, 3, 50
# Besides the held fsync and the shared ones, the store syncs its copies of definitions and its spare files.
MAX_SYNCS = COUNT // 4
FEATURES = {"allow_direct": True, "allow_rollup_hdrs": True, "allow_atomic": True, "allow_msg_schedules": True}


def headers(**fields):
    return header_block([(b"Nats-" + name.replace("_", "-").encode(), str(value).encode())
                         for name, value in fields.items()])


def watch(n):
    return request(f"CONSUMER.CREATE.S.w{n}", stream_name="S", config={
        "deliver_subject": f"to.{n}", "deliver_policy": "last_per_subject", "filter_subject": "S.>",
        "ack_policy": "none", "mem_storage": True})


# These need no fsync on an idle stream, and share one on a busy stream.
READS = {
    "stream info": lambda n: request("STREAM.INFO.S"),
    "stream info with subjects": lambda n: request("STREAM.INFO.S", subjects_filter=">"),
    "stream list": lambda n: request("STREAM.LIST", subject="S.>"),
    "consumer info": lambda n: request(f"CONSUMER.INFO.S.c{n}"),
    "consumer list": lambda n: request("CONSUMER.LIST.S", offset=COUNT - 3),
    "get": lambda n: request("STREAM.MSG.GET.S", last_by_subj="S.*"),
    "direct get": lambda n: request("DIRECT.GET.S", last_by_subj="S.*"),
    "start of a watch": watch,
    "unchanged stream": lambda n: request("STREAM.UPDATE.S", name="S", subjects=["S.>"], **FEATURES),
    "unchanged consumer": lambda n: create(f"c{n}"),
}
WRITES = {
    "publish": lambda n: (f"S.{n}", "x"),
    "key update": lambda n: (f"S.{n}", "x", headers(Expected_Last_Subject_Sequence=n + 1)),
    "rollup": lambda n: (f"S.{n}", "x", headers(Rollup="sub")),
    "atomic batch": lambda n: (f"S.{n}", "x", headers(Batch_Id=n, Batch_Sequence=1, Batch_Commit=1)),
    "schedule": lambda n: (f"S.{n}", "x", headers(Schedule="@every 1h", Schedule_Target="S.due")),
    "object chunk": lambda n: ("S.chunk", "x" * 4096),
    "consumer creation": lambda n: create(f"new{n}"),
    "consumer update": lambda n: create(f"c{n}", description="changed"),
    "consumer pause": lambda n: request(f"CONSUMER.PAUSE.S.c{n}", pause_until="2100-01-01T00:00:00Z"),
    "consumer reset": lambda n: request(f"CONSUMER.RESET.S.c{n}", seq=2),
    "consumer deletion": lambda n: request(f"CONSUMER.DELETE.S.c{n}"),
    "message deletion": lambda n: request("STREAM.MSG.DELETE.S", seq=n + 1, no_erase=True),
    "erasure": lambda n: request("STREAM.MSG.DELETE.S", seq=n + 1),
    "purge": lambda n: request("STREAM.PURGE.S", filter=f"S.{n}"),
}


def prepare(it, **config):
    it.stream("S", **FEATURES, **config)
    it.client.run(*(create(f"c{n}") for n in range(COUNT)))
    it.client.run(*((f"S.{n}", "x") for n in range(COUNT)))


def count_syncs(it, operation, held="OTHER", finish=lambda: None):
    clients = [it.connect() for _ in range(CONNECTIONS)]
    with it.held(held):
        asked = {client: client.start(*map(operation, range(first, COUNT, CONNECTIONS)))
                 for first, client in enumerate(clients)}
        it.disk.set_delay(DELAY_MS)
        before = it.disk.syncs()
    for client, inboxes in asked.items():
        client.succeed(inboxes)
    finish()
    syncs = it.disk.syncs() - before
    it.disk.set_delay(0)
    check(syncs <= MAX_SYNCS, f"{syncs} fsyncs for {COUNT} operations")
    return syncs


def shares(name, operation, held, **config):
    with rig(*sys.argv[1:3]) as it:
        prepare(it, **config)
        print(f"# {name}, beside a write to {held}: {count_syncs(it, operation, held)} fsyncs\n", end="")


def fetch_all(it):
    it.client.start(request("CONSUMER.MSG.NEXT.S.c0", batch=COUNT))
    return [it.client.next().reply for _ in range(COUNT)]


def reads_of_an_idle_stream_need_no_fsync():
    with rig(*sys.argv[1:3]) as it:
        prepare(it)
        with it.held():
            it.client.run(*(operation(0) for operation in READS.values()))
            check(all(fetch_all(it)))
            equal(it.server.get("/healthz")[0], 200)


def confirmed_acks_share_fsyncs():
    with rig(*sys.argv[1:3]) as it:
        prepare(it)
        acks = fetch_all(it)
        count_syncs(it, lambda n: (acks[n], "+ACK"))


def dead_letters_share_fsyncs():
    with rig(*sys.argv[1:3]) as it:
        api(it.client, "STREAM.CREATE.DEAD", name="DEAD", metadata={"pipit.dead_letters_of": "S"})
        prepare(it)
        acks = fetch_all(it)
        count_syncs(it, lambda n: (acks[n], "+TERM"), finish=lambda: await_stream(it.client, "DEAD", messages=COUNT))


def a_mirror_shares_fsyncs():
    with rig(*sys.argv[1:3]) as it:
        it.stream("S")
        api(it.client, "STREAM.CREATE.M", name="M", mirror={"name": "S"})
        count_syncs(it, WRITES["publish"], finish=lambda: await_stream(it.client, "M", messages=COUNT))


def a_source_shares_fsyncs():
    with rig(*sys.argv[1:3]) as it:
        it.stream("S")
        api(it.client, "STREAM.CREATE.M", name="M", sources=[{"name": "S"}])
        count_syncs(it, WRITES["publish"], finish=lambda: await_stream(it.client, "M", messages=COUNT))


def an_outbox_shares_fsyncs():
    hub_config = CONFIG % "domain: hub" + 'leafnodes { listen: "127.0.0.1:-1" }'
    with ServerProcess(sys.argv[1], config=hub_config) as hub, Caller(hub.ready().port()) as at_hub:
        api(at_hub, "STREAM.CREATE.S", name="S", subjects=["S.>"])
        remote = f'url: "nats://127.0.0.1:{hub.port("leafnode connections")}", outbox {{ subjects: ["S.>"] }}'
        with rig(*sys.argv[1:3], "domain: edge", f"leafnodes {{ remotes: [{{ {remote} }}] }}") as it:
            it.client.run(("S.first", "x"))
            await_stream(at_hub, "S", messages=1)
            count_syncs(it, WRITES["publish"], finish=lambda: await_stream(at_hub, "S", messages=COUNT + 1))


def bans_share_fsyncs():
    users = ", ".join(f"{{user: user{n}, password: p}}" for n in range(COUNT + 1))
    config = f"authorization {{ users: [{users}] }}, moderators: [user{COUNT}], no_auth_user: user{COUNT}"
    with rig(*sys.argv[1:3], more=config) as it:
        count_syncs(it, lambda n: ("$PIPIT.BAN", json.dumps({"identity": f"user{n}", "duration": "1h"})))


def history_presence_and_ordered_deliveries_need_no_fsync():
    with rig(*sys.argv[1:3], more='history: [S], presence: ["room.*"]') as it:
        it.stream("S")
        it.client.run(create("keyed", metadata={"pipit.parallel_keys": "2"}), create("single", max_ack_pending=1))
        it.client.run(*[("S.key", "x")] * 3)
        with it.held():
            for name in ("keyed", "single"):
                it.client.start(request(f"CONSUMER.MSG.NEXT.S.{name}", batch=3))
                for _ in range(3):
                    it.client.publish(it.client.next().reply, "+ACK")
            it.client.subscribe("$PIPIT.LAST.1.S.key")
            equal(it.client.next().data, b"x")
            it.client.subscribe("$PIPIT.PRESENCE.room.a", sid=3)
            check(it.client.next().data)


def monitoring_shares_fsyncs():
    with rig(*sys.argv[1:3]) as it, ThreadPoolExecutor(4) as pool:
        prepare(it)
        before = it.disk.syncs()
        with it.disk.holding():
            it.other.start(("S.held", "x"))
            pages = pool.map(it.server.get, ["/jsz?consumers=1", "/metrics"] * MAX_SYNCS)
        equal({page[0] for page in pages}, {200})
        check(it.disk.syncs() - before <= MAX_SYNCS)


def async_publishes_and_the_server_itself_need_few_fsyncs():
    with rig(*sys.argv[1:3]) as it:
        def expect(most, name, action):
            before = it.disk.syncs()
            action()
            syncs = it.disk.syncs() - before
            print(f"# {name}: {syncs} fsyncs")
            check(syncs <= most, name, syncs)

        def reload():
            it.server.send(signal.SIGHUP)
            it.server.wait_log("Reloaded server configuration")

        def start():
            it.server.launch()
            it.server.ready()

        names = [f"S{n}" for n in range(COUNT)]
        expect(COUNT + MAX_SYNCS, "stream creation", lambda: [it.stream(name) for name in names])
        it.stream("A", persist_mode="async")
        expect(MAX_SYNCS, "async publishes", lambda: [it.client.run(("A.a", "x")) for _ in names])
        expect(MAX_SYNCS, "reload", reload)
        expect(COUNT // 2, "stop", it.server.stop)
        expect(COUNT // 2, "start", start)
        deletions = [request(f"STREAM.DELETE.{name}") for name in names]
        expect(COUNT + MAX_SYNCS, "stream deletion", lambda: it.connect().run(*deletions))


def a_steady_writer_starves_no_request():
    with rig(*sys.argv[1:3]) as it:
        prepare(it, retention="interest")
        it.disk.set_delay(DELAY_MS)
        it.other.start(("S.steady", "x"))
        inboxes = it.client.start(*(operation(0) for operation in READS.values()), create("new"),
                                  create("c1", filter_subject="S.1"), request("CONSUMER.DELETE.S.c2"))

        def write_and_look():
            it.other.start(("S.steady", "x"))
            it.client.flush()
            return len(it.client.kept) == len(inboxes)

        wait_until(write_and_look)
        it.client.succeed(inboxes)
        it.disk.set_delay(0)


tap([(f"{name}, busy", partial(shares, name, operation, "S")) for name, operation in (READS | WRITES).items()] +
    [(name, partial(shares, name, WRITES[name], "OTHER")) for name in ("consumer creation", "consumer update")] +
    [(f"{name}, interest retention", partial(shares, name, operation, "S", retention="interest"))
     for name, operation in (("consumer deletion", WRITES["consumer deletion"]),
                             ("filter update", lambda n: create(f"c{n}", filter_subject="S.none")))] +
    [(case.__name__.replace("_", " "), case) for case in (
        reads_of_an_idle_stream_need_no_fsync, confirmed_acks_share_fsyncs, dead_letters_share_fsyncs,
        a_mirror_shares_fsyncs, a_source_shares_fsyncs, an_outbox_shares_fsyncs, bans_share_fsyncs,
        history_presence_and_ordered_deliveries_need_no_fsync, monitoring_shares_fsyncs,
        async_publishes_and_the_server_itself_need_few_fsyncs, a_steady_writer_starves_no_request)])

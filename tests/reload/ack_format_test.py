#!/usr/bin/env python3
"""Proves that a reload of `js_ack_fc_v2` changes the subjects of existing consumers, and loses no acknowledgement.

    ack_format_test.py PIPIT
"""

import signal
import sys
from functools import partial

from tests.leaf.fleet import V2, Fleet, add_consumer, add_stream, fetch, store
from tests.leaf.joined import meet
from tests.support.jetstream_client import api, await_consumer
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, link_interest, tap, wait_until

PIPIT = sys.argv[1]
SHORT_TOKENS, LONG_TOKENS = 9, 11


def switch(server: ServerProcess) -> None:
    text = server.config.read_text()
    server.config.write_text(text.replace(V2, "") if V2 in text else text + V2)
    server.send(signal.SIGHUP)
    server.wait_log("Reloaded server configuration")


def pending_jobs_are_acknowledged_across_a_link(before: str) -> None:
    with Fleet() as fleet:
        edge, worker = fleet.add("north", more=before), fleet.office
        edge.add_work_queue()
        store(edge.client, [("local.jobs", "old"), ("local.jobs", "new")])
        meet(edge.client, worker)
        old = fetch(worker, "JOBS", "w", 1, "$JS.north.API")[0].reply.decode()
        switch(edge.server)
        new = fetch(worker, "JOBS", "w", 1, "$JS.north.API")[0].reply.decode()
        lengths = [len(each.split(".")) for each in (old, new)]
        equal(lengths, [LONG_TOKENS, SHORT_TOKENS] if before else [SHORT_TOKENS, LONG_TOKENS])

        # The former format could get around a `deny` rule, so it is not valid for the new message.
        worker.publish(".".join(old.split(".")[:-5] + new.split(".")[-5:]), "+ACK")
        meet(worker, edge.client)
        equal(api(edge.client, "CONSUMER.INFO.JOBS.w")["num_ack_pending"], 2)
        for reply in (old, new):
            check(not worker.request(reply, "+ACK").headers)
        await_consumer(edge.client, "JOBS", "w", num_ack_pending=0, num_redelivered=0)
        wait_until(lambda: sum(each.startswith("$JS.ACK.") and ".JOBS." in each
                               for each in link_interest(fleet.hubs[0])) == 1)


def flow_control_continues(before: str) -> None:
    config = 'listen: "127.0.0.1:-1", jetstream { store_dir: ":memory:" }\n' + before
    with ServerProcess(PIPIT, config) as server, NatsClient(server.ready().port()) as client:
        add_stream(client, "S", subjects=["s"])
        reader = NatsClient(server.port())
        reader.subscribe("out")
        add_consumer(client, "S", "c", deliver_subject="out", ack_policy="none", flow_control=True,
                     idle_heartbeat=3600 * 10**9)
        formats: list[int] = []
        while len(formats) < 3:
            client.request("s", b"x" * 500_000)
            while (message := reader.next()).subject != b"s":
                if not formats:
                    switch(server)
                formats.append(len(message.reply.split(b".")))
                reader.publish(message.reply)
        equal(formats, [7, 5, 5] if before else [5, 7, 7])


if __name__ == "__main__":
    tap([(f"{case.__name__.replace('_', ' ')}: {name}", partial(case, before))
         for case in (pending_jobs_are_acknowledged_across_a_link, flow_control_continues)
         for name, before in (("switched on", ""), ("switched off", V2))])

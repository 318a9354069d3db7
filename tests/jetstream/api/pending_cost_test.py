#!/usr/bin/env python3
"""Proves that reports about consumers, and new jobs, read no more beside ten times the backlog, and that the reports are exact.

    pending_cost_test.py PIPIT_METERED
"""
import signal
import sys

from tests.jetstream.api.aging_test import CONFIG, Store
from tests.support.jetstream_client import await_consumer, await_stream
from tests.support.server_process import ServerProcess, check, equal, tap

KINDS, ROUNDS = 2, 3


def job(number):
    return f"S.{number}.kind{number % KINDS}"


def reports(it, scale, is_queue):
    backlog = 2000 * scale
    it.stream("S", **({"retention": "workqueue"} if is_queue else {"max_msgs": backlog}))
    it.fill(backlog, job)
    for kind in range(KINDS):
        it.consumer("S", f"C{kind}", filter_subject=f"S.*.kind{kind}")
    it.server.get("/metrics")  # the first scrape counts the stream's subjects
    pending = [backlog // KINDS] * KINDS

    def listed():
        equal([each["num_pending"] for each in it.api("CONSUMER.LIST.S")["consumers"]], pending)

    for name, ask in ROUNDS * [("info", lambda: equal(it.api("CONSUMER.INFO.S.C1")["num_pending"], pending[1])),
                               ("repeated creation", lambda: it.consumer("S", "C1", filter_subject="S.*.kind1")),
                               ("list", listed), ("metrics", lambda: equal(it.server.get("/metrics")[0], 200))]:
        with it.measure(name, writes=False):
            # C0 works, and C1 stands still. In a full stream, C1 loses one message for each new one.
            it.consume("S", "C0", 5)
            it.fill(KINDS, job)
            pending[0] -= 4
            pending[1] += is_queue
            ask()


def new_jobs(it, scale):
    delayed = 90 * scale
    it.stream("S", retention="workqueue")
    it.consumer("S", "C")
    it.fill(delayed, job)
    it.consume("S", "C", delayed, b'-NAK {"delay":3600000000000}')
    with it.measure("jobs", writes=False):
        for _ in range(10):
            it.fill(1, job)
            it.consume("S", "C", 1)
            await_consumer(it.client, "S", "C", num_ack_pending=delayed)
    await_stream(it.client, "S", messages=delayed)


def compare(scenario, *arguments):
    costs = []
    for scale in (1, 10):
        with ServerProcess(sys.argv[1], config=CONFIG) as server:
            it = Store(server, 0, 0)
            scenario(it, scale, *arguments)
            costs.append(it.costs)
    print("# index items and records:", costs)
    for name, small in costs[0].items():
        check(all(now <= 2 * then + 400 for now, then in zip(costs[1][name], small, strict=True)), name, costs)


def deliveries_and_reports_agree():
    with ServerProcess(sys.argv[1], config=CONFIG) as server:
        it = Store(server, 0, 0)
        it.stream("S", retention="workqueue", max_msgs=1000)
        it.fill(1000, job)
        it.consumer("S", "C", filter_subject="S.*.kind0")
        for change, pending in ((lambda: None, 499), (lambda: it.fill(101, lambda _: job(1)), 448),
                                (lambda: it.api("STREAM.MSG.DELETE.S", seq=801), 446),
                                (lambda: it.api("STREAM.PURGE.S", filter=job(900)), 444),
                                (lambda: it.restart(signal.SIGINT), 443)):
            change()
            it.client.publish("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", reply=it.client.new_inbox())
            equal(int(it.client.next().reply[-3:]), pending)
            equal(it.api("CONSUMER.INFO.S.C")["num_pending"], pending)


if __name__ == "__main__":
    tap([("reports about a work queue", lambda: compare(reports, True)),
         ("reports about a full stream", lambda: compare(reports, False)),
         ("new jobs beside delayed ones", lambda: compare(new_jobs)),
         ("deliveries and reports have the same count", deliveries_and_reports_agree)])

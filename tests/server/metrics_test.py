#!/usr/bin/env python3
"""Proves that /metrics has what prometheus-nats-exporter makes of the other monitoring pages, by the same
names and labels, in a form that Prometheus takes.

    metrics_test.py PIPIT
"""
import json
import re
import sys
import urllib.error
import urllib.request
from contextlib import ExitStack
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap, wait_until

PIPIT = str(Path(sys.argv[1]).resolve())
CONFIG = '''
listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
server_name: edge
jetstream { store_dir: "@DIR@/store" }
'''
SAMPLE = re.compile(r'(\w+)\{((?:\w+="(?:[^"\\\n]|\\["\\n])*",?)+)\} (-?[\d.e+-]+)')
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
# The exporter takes these texts, with the value as a label.
TEXTS = ("server_id", "server_name", "version", "domain", "leader", "name")
OF_THE_SERVER = {"cluster": "", "domain": "", "is_meta_leader": "true", "meta_leader": "", "server_name": "edge"}
COUNTERS = {"pipit_" + name for name in (
    "clients_dropped_messages", "clients_permission_violations", "clients_unheard_messages", "jetstream_commit_bytes",
    "jetstream_commits", "jetstream_lost_messages", "jetstream_paused_publishers", "jetstream_refused_publishes",
    "jetstream_sync_seconds", "jetstream_syncs", "jetstream_written_bytes", "jetstream_compaction_bytes",
    "mqtt_dropped_copies")}
OF_THE_ACCOUNT = {"account": "$G", "account_id": "$G", "account_name": "$G"}
OF_A_STREAM = {"is_stream_leader": "true", "stream_leader": "edge", "stream_raft_group": ""}
OF_A_CONSUMER = {"consumer_desc": "", "consumer_leader": "", "is_consumer_leader": "true"}


def get(server, path, **headers):
    request = urllib.request.Request(f"http://127.0.0.1:{server.monitor_port()}{path}", headers=headers)
    with urllib.request.urlopen(request) as answer:
        return answer.headers["Content-Type"], answer.read().decode()


def metrics(server, query=""):
    """{name: [(labels without the server's id, value)]}, of a text that keeps the rules of Prometheus."""
    lines = get(server, "/metrics" + query)[1].split("\n")
    equal(lines[-2:], ["# EOF", ""])
    found, identity = {}, server.json("/varz")["server_id"]
    for line in lines[:-2]:
        if line.startswith("# HELP "):
            name = line.split(" ")[2]
            check(name not in found, "written in two places:", name)
            found[name] = []
        elif line.startswith("# TYPE "):
            equal(line, f"# TYPE {name} {'counter' if name in COUNTERS else 'gauge'}")
        else:
            sample = SAMPLE.fullmatch(line)
            check(sample and sample[1] == name, "no sample of", name, line)
            labels = dict(LABEL.findall(sample[2]))
            equal(labels.pop("server_id"), identity)
            check(all(labels != known for known, _ in found[name]), "a series occurs twice:", line)
            found[name].append((labels, float(sample[3])))
    return found


def numbers_of(page, path=()):
    """The names and values that the exporter makes of a page."""
    for key, value in page.items():
        name = re.sub("_+", "_", "_".join((*path, key)).replace("/", "_")).strip("_")
        if isinstance(value, dict):
            yield from numbers_of(value, (*path, key))
        elif isinstance(value, (int, float)) and not isinstance(value, bool):
            yield name, ({}, value)
        elif key in TEXTS:
            yield name, ({"value": value}, 1)


def pages_become_metrics(server):
    changing = ("cpu", "mem", "http_req_stats")
    found = metrics(server)
    for page, path in (("varz", "/varz"), ("subsz", "/subsz")):
        for name, expected in numbers_of(server.json(path)):
            if not name.startswith(changing):
                equal((name, found[f"gnatsd_{page}_{name}"]), (name, [expected]))
    equal(found["gnatsd_healthz_status"], [({}, 0)])
    equal(found["gnatsd_healthz_status_value"], [({"value": "ok"}, 1)])
    check(found["gnatsd_varz_start"][0][1] > 1.7e12, "the start in milliseconds")
    of_accounts = {labels["account"]: value for labels, value in found["gnatsd_accstatz_current_connections"]}
    equal(of_accounts, {"$G": 1, "$SYS": 0})


def streams_become_metrics(server):
    found = metrics(server)
    equal(found["jetstream_server_total_messages"], [(OF_THE_SERVER, 6)])
    equal(found["jetstream_account_storage_used"][0][0], OF_THE_SERVER | OF_THE_ACCOUNT)
    of_orders = OF_THE_SERVER | OF_THE_ACCOUNT | OF_A_STREAM | {"stream_name": "ORDERS"}
    check((of_orders, 3) in found["jetstream_stream_total_messages"])
    check((of_orders, 500) in found["jetstream_stream_limit_messages"])
    equal(found["jetstream_consumer_num_pending"], [(of_orders | OF_A_CONSUMER | {"consumer_name": "worker"}, 3)])
    [(labels, lag)] = found["jetstream_stream_mirror_lag"]
    equal((labels["stream_name"], labels["mirror_name"], lag), ("COPY", "ORDERS", 0))
    check("jetstream_consumer_last_ack_seconds" not in found, "nothing was acknowledged")


def origins_with_one_name(_):
    """As a hub that collects the same stream from several leaf nodes."""
    far = [{"name": "LOG", "external": {"api": f"$JS.{van}.API", "deliver": van}} for van in ("van1", "van2")]
    near = [{"name": "LOG", "filter_subject": subject} for subject in ("log.a", "log.b")]
    with ServerProcess(PIPIT, config=CONFIG) as own, NatsClient(own.ready().port()) as client:
        for config in ({"name": "LOG", "subjects": ["log.*"]}, {"name": "ALL", "sources": far + near},
                       {"name": "COPY", "mirror": far[0]}):
            answer = json.loads(client.request("$JS.API.STREAM.CREATE." + config["name"], json.dumps(config)).data)
            check("error" not in answer, answer)
        found = metrics(own)
        for kind, expected in (("source", [("", ""), ("$JS.van1.API", "van1"), ("$JS.van2.API", "van2")]),
                               ("mirror", [("$JS.van1.API", "van1")])):
            equal(sorted((labels[f"{kind}_api"], labels[f"{kind}_deliver"])
                         for labels, _ in found[f"jetstream_stream_{kind}_lag"]), expected)


def names_that_are_not_utf8(_):
    with ServerProcess(PIPIT, config=CONFIG) as own, NatsClient(own.ready().port()) as client:
        client.request("$JS.API.STREAM.CREATE.S", '{"name":"S"}')
        for name in (b"caf\xe9", b"caf\xe8", "café".encode()):
            client.request(b"$JS.API.CONSUMER.CREATE.S." + name,
                           '{"stream_name":"S","config":{"inactive_threshold":600000000000}}')
        equal(sorted(labels["consumer_name"] for labels, _ in metrics(own)["jetstream_consumer_num_pending"]),
              [r"caf\\xe8", r"caf\\xe9", "café"])


def connections_on_request(server):
    name = 'says "hi"\n\\o/'
    with NatsClient(server.port(), name=name) as client:
        client.flush()
        equal(len(metrics(server)["gnatsd_connz_in_msgs"]), 1)
        single = metrics(server, "?connections=1")["gnatsd_connz_in_msgs"][1:]
        names = [labels["name"].replace("\\n", "\n").replace('\\"', '"').replace("\\\\", "\\") for labels, _ in single]
        check(name in names, names)


def sums_of_many_connections(_):
    """More than a reactor adds up in one turn."""
    with ServerProcess(PIPIT, config=CONFIG + "reactors: 1\n") as own, ExitStack() as stack:
        own.ready()
        for _ in range(600):
            client = stack.enter_context(NatsClient(own.port()))
            client.subscribe("news")
            client.flush()
        found = metrics(own)
        equal(found["gnatsd_connz_num_connections"], [({}, 600)])
        equal(found["gnatsd_connz_subscriptions"],
              [({}, sum(each["subscriptions"] for each in own.json("/connz")["connections"]))])


def another_prefix(server):
    found = metrics(server, "?prefix=nats")
    for name in ("nats_varz_connections", "nats_server_total_streams", "nats_consumer_num_pending"):
        check(name in found, name)
    try:
        get(server, "/metrics?prefix=no%20blank")
    except urllib.error.HTTPError as error:
        equal((error.code, error.read()), (400, b"invalid prefix of metrics: no blank"))
    else:
        raise AssertionError("a name with a blank")


def the_format_of_prometheus(server):
    """OpenMetrics has no counters whose names do not end in _total."""
    equal(get(server, "/metrics")[0], "text/plain; version=0.0.4; charset=utf-8")
    equal(get(server, "/metrics", Accept="application/openmetrics-text;version=1.0.0,text/plain;q=0.5")[0],
          "text/plain; version=0.0.4; charset=utf-8")


def main():
    with ServerProcess(PIPIT, config=CONFIG) as server:
        with NatsClient(server.ready().port()) as client:
            for request, body in (("STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders"], "max_msgs": 500}),
                                  ("CONSUMER.DURABLE.CREATE.ORDERS.worker",
                                   {"stream_name": "ORDERS",
                                    "config": {"durable_name": "worker", "ack_policy": "explicit"}}),
                                  ("STREAM.CREATE.COPY", {"name": "COPY", "mirror": {"name": "ORDERS"}})):
                check("error" not in json.loads(client.request("$JS.API." + request, json.dumps(body)).data), request)
            for _ in range(3):
                client.request("orders", b"one")
            # The copy is complete when its last message can be had.
            wait_until(lambda: b'"seq":3' in client.request("$JS.API.STREAM.MSG.GET.COPY", b'{"seq":3}').data)
            tap([(case.__name__, lambda case=case: case(server))
                 for case in (pages_become_metrics, streams_become_metrics, origins_with_one_name, names_that_are_not_utf8,
                              connections_on_request, sums_of_many_connections, another_prefix, the_format_of_prometheus)])
        server.stop()


if __name__ == "__main__":
    main()

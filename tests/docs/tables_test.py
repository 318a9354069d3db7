#!/usr/bin/env python3
"""METRICS, ERRORS and STREAMS list what the sources and a running server have, and nothing else.

    tables_test.py PIPIT
"""
import json
import re
import sys

from tests.docs import tables
from tests.docs.markdown import pages
from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, check, equal, tap

PAGES = pages(tables.ROOT)


def source(name, begin="", end=None):
    text = (tables.ROOT / name).read_text()
    text = text[text.index(begin):]
    return text.partition(end)[0] if end else text


def rows(page, first_column):
    """A list of rows for each table of the page that begins with this column."""
    return [table[1:] for table in PAGES[f"docs/{page}.md"].tables() if table[0][0] == first_column]


def names(table):
    return {name for row in table for name in re.findall(r"`([^`]+)`", row[0])}


def same(told, real, page):
    check(real and told == real, f"docs/{page}.md lacks {sorted(real - told)}, and wrongly has {sorted(told - real)}")


def generated_tables_are_current():
    for page in tables.PAGES:
        check(tables.updated(page) == page.read_text(encoding="utf-8"), f"{page.name} is out of date: run `./dev docs tables`")


def metrics_are_those_of_a_server():
    """tables.py reads C++ by patterns, so this looks for metrics that it has missed or misread."""
    with ServerProcess(sys.argv[1], config="""
            listen: "127.0.0.1:-1", http: "127.0.0.1:-1", max_connections_per_address: 50
            mqtt { listen: "127.0.0.1:-1" }
            jetstream { store_dir: "@DIR@", streams: [ { name: JOBS }, { name: COPY, mirror { name: JOBS } } ] }
            leafnodes { remotes: [ { url: "nats://127.0.0.1", disabled: true, outbox { subjects: [out] } } ] }
            """) as server, NatsClient(server.ready().port()) as client:
        client.request("$JS.API.CONSUMER.CREATE.JOBS.c", json.dumps({"stream_name": "JOBS", "config": {
            "durable_name": "c", "ack_policy": "explicit", "metadata": {"pipit.parallel_keys": "subject"}}}))
        told = server.get("/metrics")[2]
    served = re.findall(r"^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)", told, re.MULTILINE)
    generated, chosen = rows("METRICS", "metric")
    explained = [[f"`{name}`", kind, text] for name, text, kind in served if " " in text]
    check(len(explained) > 50, explained)
    equal([row for row in explained if row not in generated], [])
    equal(names(chosen) - {name for name, _, _ in served}, set())


def reasons_of_health_are_listed():
    kinds = re.findall(r"^    (\w+),", source("server/parts/monitor/health_reasons.h", "enum class Kind", "};"), re.MULTILINE)
    labels = re.findall(r'"(\w+)"', source("server/parts/monitor/health_reasons.cc", "kKindNames", ";"))
    first_mild = kinds.index(re.search(r"is_trouble.*< Kind::(\w+)", source("server/parts/monitor/health_reasons.h"))[1])
    equal(len(kinds), len(labels))
    [table] = rows("METRICS", "kind")
    same({(row[0].strip("`"), level) for row in table for level in row[1].split(", ")},
         {(label, "trouble" if number < first_mild else "attention") for number, label in enumerate(labels)}, "METRICS")


def errors_of_a_connection_are_listed():
    texts = re.findall(r'string_view k\w+ =\s*"([^"]+?)(?:: )?"', source("protocol/errors.h"))
    [table] = rows("ERRORS", "message")
    same(names(table), {*texts, "Permissions Violation for ..."}, "ERRORS")


def settings_are_listed():
    fields = [source("jetstream/config/stream_config_json.cc", "kConfigFields[]", "\n};"),
              source("jetstream/config/stream_config_json.cc", "kSourceFields[]", "\n};"),
              source("jetstream/config/consumer_config_json.cc", "kConsumerFields[]", "\n};"),
              source("server/parts/jetstream/setup/declared_streams.cc", "kBucketFields[]", "\n};")]
    for table, text in zip(rows("STREAMS", "setting"), fields, strict=True):
        same(names(table), set(re.findall(r'^    \{"(\w+)",', text, re.MULTILINE)), "STREAMS")


if __name__ == "__main__":
    tap([("the tables of metrics and error codes are current", generated_tables_are_current),
         ("a server's metrics are listed", metrics_are_those_of_a_server),
         ("the reasons of health are listed, with their levels", reasons_of_health_are_listed),
         ("the errors of a connection are listed", errors_of_a_connection_are_listed),
         ("the settings of streams, consumers and buckets are listed", settings_are_listed)])

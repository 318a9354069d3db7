#!/usr/bin/env python3
"""Proves that what monitoring says of JetStream is what the genuine server says after the same
conversation, of streams and consumers: /healthz word by word, /jsz and its part of /varz field by field, in order.

    monitoring_test.py PIPIT
"""
import json
import sys
from pathlib import Path

from tests.support.nats_client import NatsClient
from tests.support.server_process import ServerProcess, genuine_server, genuine_version

CONFIG = """listen: "127.0.0.1:-1"
http: "127.0.0.1:-1"
server_name: one
jetstream { store_dir: "@DIR@/store", max_mem: 64M, max_file: 1G, domain: hub, sync_interval: "2m"
  limits { max_ack_pending: 900, max_request_batch: 100, duplicate_window: "5m" } }
"""
HEALTH = ["", "?account=X", "?account=$G", "?stream=S", "?account=$G&stream=S", "?account=$G&stream=X",
          "?account=$G&stream=S&consumer=c", "?account=$G&stream=S&consumer=x", "?account=$G&stream=R&consumer=c",
          "?consumer=c", "?account=$G&consumer=c",
          "?account=X&stream=S&consumer=c", "?account=X&js-server-only=1", "?account=X&js-enabled-only=1",
          "?account=X&js-meta-only=1", "?stream=S&js-enabled-only=1"]
JSZ = ["", "?accounts=1", "?streams=1", "?streams=1&config=1", "?consumers=1", "?consumers=1&config=1",
       "?consumers=1&direct-consumers=1", "?direct-consumers=1", "?acc=$G&consumers=1", "?acc=$G", "?acc=X", "?accounts=1&offset=1"]
# Of one server alone, or of one moment.
OWN = {"server_id", "now", "created", "first_ts", "last_ts", "ts", "last_active", "store_dir", "level",
       "_nats.ver", "_nats.server.version"}
NEWER = set() if genuine_version() > "2.15" else {"default_max_consumers"}  # than the genuine one


def plain(value):
    """Objects as lists of pairs, so that order counts."""
    if isinstance(value, dict):
        return [(name, "" if name in OWN else plain(inner)) for name, inner in value.items()
                if name not in NEWER]
    if isinstance(value, list):
        return sorted((plain(inner) for inner in value), key=str)  # its order is another each time
    return value


class Server:
    def __init__(self, process):
        self.process = process.ready()
        with NatsClient(process.port()) as client:
            for request in (b'{"name":"S","subjects":["s.*"]}', b'{"name":"M","storage":"memory","subjects":["m"]}',
                            b'{"name":"R","subjects":["r"],"max_bytes":1000}', b'{"name":"S","max_msgs":-7}'):
                client.request(b"$JS.API.STREAM.CREATE." + json.loads(request)["name"].encode(), request)
            for subject in (b"s.1", b"s.2", b"s.1", b"m"):
                client.request(subject, b"a message")
            client.request(b"$JS.API.STREAM.MSG.DELETE.S", b'{"seq":2}')
            for name, config in (("c", {"ack_policy": "explicit"}), ("d", {"ack_policy": "none", "filter_subject": "s.2"}),
                                 ("p", {"deliver_subject": "nobody", "mem_storage": True})):
                asked = {"stream_name": "S", "config": {"durable_name": name} | config}
                client.request(b"$JS.API.CONSUMER.CREATE.S." + name.encode(), json.dumps(asked).encode())
            client.publish(b"$JS.API.CONSUMER.MSG.NEXT.S.c", reply=client.new_inbox())
            client.next()

    def get(self, path):
        status, _, body = self.process.get(path)
        return status, body


def compare(genuine, pipit):
    """What differs, a line each."""
    for path in HEALTH + [(query or "?") + "&details=true" for query in HEALTH]:
        theirs, ours = genuine.get("/healthz" + path), pipit.get("/healthz" + path)
        if theirs != ours:
            yield f"/healthz{path}: {theirs} {ours}"
    for path in ["/jsz" + query for query in JSZ] + ["/varz"]:
        answers = [json.loads(server.get(path)[1]) for server in (genuine, pipit)]
        if path == "/varz":
            answers = [answer["jetstream"] for answer in answers]
        theirs, ours = map(plain, answers)
        if theirs != ours:
            yield f"{path}:\n  {theirs}\n  {ours}"


def main():
    if genuine_version().startswith("2.9."):
        print("1..1\nok 1 - monitoring # SKIP nats-server 2.9 says other things")
        return 0
    with ServerProcess(genuine_server(), config=CONFIG) as theirs, \
         ServerProcess(str(Path(sys.argv[1]).resolve()), config=CONFIG) as ours:
        differences = list(compare(Server(theirs), Server(ours)))
    print("1..1")
    for difference in differences:
        print("#", difference.replace("\n", "\n# "))
    print("not ok" if differences else "ok", "1 - monitoring says of JetStream what the genuine server says")
    return 1 if differences else 0


if __name__ == "__main__":
    sys.exit(main())

"""Starts the broker on a copy of a released store, and compares what clients see with what they saw then.

The broker is the first argument of the test. An archive NAME.tar.gz holds the store_dir of a server that was killed, and
NAME.json says what clients have to get from it.
"""

import base64
import hashlib
import json
import re
import sys
import tarfile
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.nats_client import NatsClient, header_block
from tests.support.server_process import ServerProcess, attempts, check, equal

HERE = Path(__file__).parent
PIPIT = Path(sys.argv[1]).resolve()
STATE = ("messages", "bytes", "first_seq", "last_seq")
CONSUMER = ("config", "num_ack_pending", "num_redelivered", "num_pending")
AT_ONCE = 500
FIELDS = (("seq", None), ("subject", None), ("hdrs", ""), ("data", ""), ("time", None))


def expected_of(name: str) -> Any:
    return json.loads((HERE / f"{name}.json").read_text())


@contextmanager
def unpacked(name: str) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="pipit-released-") as folder, tarfile.open(HERE / f"{name}.tar.gz") as tar:
        tar.extractall(folder)
        yield Path(folder)


@contextmanager
def running(folder: Path, more: str = "", jetstream: str = "", flags: Sequence[str] = ()) -> Iterator[ServerProcess]:
    """On the store in `folder`. `more` joins the configuration, and `jetstream` that block."""
    config = f'listen: "127.0.0.1:-1"\njetstream {{ store_dir: "{folder}/store"\n{jetstream} }}\n{more}\n'
    with ServerProcess(PIPIT, config, flags) as server:
        yield server.ready()
        equal(server.stop()[0], 0)


def holds(was: Any, now: Any, *where: object) -> None:
    """A later release may add fields. Those that were there keep their values; None stands for an absent one."""
    if isinstance(was, dict) and isinstance(now, dict):
        for key, value in was.items():
            holds(value, now.get(key), *where, key)
    elif isinstance(was, list) and isinstance(now, list) and len(was) == len(now):
        for index, pair in enumerate(zip(was, now, strict=True)):
            holds(*pair, *where, index)
    else:
        equal((*where, now), (*where, was))


def await_equal(probe: Callable[[], object], expected: object) -> None:
    """As wait_until(), but a failure says what was there instead."""
    if not any(probe() == expected for _ in attempts()):
        equal(probe(), expected)


def ask(client: NatsClient, subject: str, body: bytes | dict[str, Any] = b"", message_id: str = "") -> Any:
    """The answer in JSON to a request that has to succeed."""
    headers = header_block([(b"Nats-Msg-Id", message_id.encode())]) if message_id else b""
    answer = json.loads(client.request(subject, json.dumps(body) if isinstance(body, dict) else body, headers).data)
    check("error" not in answer, subject, answer)
    return answer


def ask_all(client: NatsClient, requests: Sequence[tuple[str, bytes]]) -> Iterator[Any]:
    """The answering messages, in order. Many requests are under way at once."""
    for first in range(0, len(requests), AT_ONCE):
        sent = {client.new_inbox(): request for request in requests[first:first + AT_ONCE]}
        client.send(b"".join(client.frame(*request, reply=inbox) for inbox, request in sent.items()))
        yield from map(client.answer, sent)


def fields_of(headers: bytes) -> dict[str, str]:
    return dict(re.findall(r"(\S+): (.*)\r\n", headers.decode()))


def without_version(config: dict[str, Any]) -> dict[str, Any]:
    """Without the metadata that names the server's version."""
    kept = {name: value for name, value in config.get("metadata", {}).items() if not name.startswith("_nats.")}
    return config | {"metadata": kept}


def messages(client: NatsClient, stream: str) -> list[dict[str, Any]]:
    """As STREAM.MSG.GET gives them, in order."""
    state = ask(client, f"$JS.API.STREAM.INFO.{stream}")["state"]
    requests = [(f"$JS.API.STREAM.MSG.GET.{stream}", b'{"seq":%d}' % seq)
                for seq in range(state["first_seq"], state["last_seq"] + 1)]
    return [found for answer in ask_all(client, requests) if (found := json.loads(answer.data).get("message"))]


def await_payloads(client: NatsClient, stream: str, expected: list[str]) -> None:
    """Until the stream has just these, in any order."""
    await_equal(lambda: sorted(base64.b64decode(each["data"]).decode() for each in messages(client, stream)), sorted(expected))


def consumers(client: NatsClient, stream: str) -> dict[str, Any]:
    """Where each of them is, by name."""
    told = {}
    for name in ask(client, f"$JS.API.CONSUMER.NAMES.{stream}")["consumers"] or ():
        info = ask(client, f"$JS.API.CONSUMER.INFO.{stream}.{name}")
        told[name] = {key: info[key] for key in CONSUMER}
        told[name]["config"].pop("metadata", None)  # says the server's version
        for place in ("delivered", "ack_floor"):
            told[name][place] = [info[place]["consumer_seq"], info[place]["stream_seq"]]
    return told


def describe(client: NatsClient) -> dict[str, Any]:
    """What NAME.json holds of each stream; `digest` is that of all messages."""
    streams = {}
    for name in ask(client, "$JS.API.STREAM.NAMES")["streams"] or ():
        info, stored = ask(client, f"$JS.API.STREAM.INFO.{name}"), messages(client, name)
        text = "".join(json.dumps([message.get(field, without) for field, without in FIELDS]) for message in stored)
        streams[name] = {"config": info["config"], "created": info["created"], "read": len(stored),
                         "state": {key: info["state"][key] for key in STATE},
                         "digest": hashlib.sha256(text.encode()).hexdigest(), "consumers": consumers(client, name)}
    return streams


def missing_metrics(server: ServerProcess, prefix: str) -> list[str]:
    """The lines of metrics.txt, each a name and its labels, that match `prefix` and that /metrics lacks."""
    shown = {name: set(re.findall(r'(\w+)="', labels))
             for name, labels in re.findall(r"(?m)^(pipit_\w+)(.*)", server.get("/metrics")[2])}
    promised = [line.split() for line in (HERE / "metrics.txt").read_text().splitlines() if re.match(prefix, line)]
    check(promised, "no metric matches", prefix)
    return [" ".join([name, *labels]) for name, *labels in promised if name not in shown or set(labels) - shown[name]]

"""Random schedules of a stream and its consumers: publishes, pulls, acknowledgements of all kinds, purges,
changes of consumers, restarts. All of it follows from the seed, and nothing in it is due while it runs.
"""
import json
import random
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

Json = dict[str, Any]

HOUR_NS = 3_600_000_000_000
SOON_NS = 30_000_000
SUBJECTS = ["a", "b", "a.x", "a.y", "b.x"]
FILTERS = ["a", "b", "a.*", "*.x", "a.>", ">", "b.x", "none"]
NUMBERS: list[Any] = [0, 1, 2, 3, -1, -2, 2**31 - 1, 2**31, 2**63 - 1, 2**63, -2**63, 2**64, 1.5, "1", None, True, []]
TIMES = ["2000-01-01T00:00:00Z", "2100-01-01T00:00:00Z", "0001-01-01T00:00:00Z", "", 5, None]

# Optional settings of a consumer, likely values more than once.
SETTINGS: dict[str, list[Any]] = {
    "max_deliver": [1, 2, 2, 3, -1], "max_ack_pending": [1, 2, 3, 3, -1], "ack_wait": [HOUR_NS, 2 * HOUR_NS],
    "backoff": [[HOUR_NS], [HOUR_NS, 2 * HOUR_NS]], "headers_only": [True, True, False],
    "max_batch": [1, 2, 3], "max_expires": [HOUR_NS, 1_000_000], "max_bytes": [60, 100, 500],
    "sample_freq": ["100", "100%", "0", "x"], "inactive_threshold": [HOUR_NS], "description": ["d", "x" * 4097],
    "metadata": [{"k": "v"}, {"_nats.x": "y"}], "mem_storage": [True], "num_replicas": [1, 0],
    "rate_limit_bps": [1 << 40], "pause_until": [TIMES[0], TIMES[1]], "idle_heartbeat": [HOUR_NS],
    "flow_control": [True], "opt_start_seq": [1, 2], "opt_start_time": TIMES[:2],
    "priority_groups": [["g"], ["g", "h"], ["g"], [""], []],
    "priority_policy": ["overflow", "pinned_client", "prioritized", "none"], "priority_timeout": [HOUR_NS],
    "replay_policy": ["instant"], "filter_subjects": [["a", "b.x"], ["a.*"], ["a", "a"], [""]],
}
NUMERIC = ["max_deliver", "max_ack_pending", "max_batch", "max_expires", "max_bytes",
           "num_replicas", "idle_heartbeat", "opt_start_seq",
           "priority_timeout"]
ACKS = ["", "", "", "+ACK", "+OK", "-NAK", "-NAK", "-NAK", '-NAK {"delay":3600000000000}', "-NAK 1h", "-NAK x", "+WPI",
        "+TERM", "+TERM why not", "junk"]
MISSHAPEN = [b"x", b"-1", b"0", b"{}", b'{"batch":-1,"no_wait":true}', b'{"batch":', b'{"batch":"1"}', b"[]", b" 1",
             b'{"batch":1,"no_wait":true,"idle_heartbeat":1000000000}', b"1e3",
             b'{"batch":1,"expires":1000000,"idle_heartbeat":900000}', b'{"expires":-5,"no_wait":true}',
             b'{"batch":9223372036854775808,"no_wait":true}', b'{"batch":1,"max_bytes":-1,"no_wait":true}']


@dataclass
class Step:
    """What both servers are asked. `ack`: of the delivery with that number, by its own reply subject, of
    which the tokens in `forged` are others.
    """
    subject: str = ""
    body: bytes = b""
    consumer: str = ""
    pull: bool = False
    ack: int | None = None
    forged: dict[int, str] = field(default_factory=dict)
    restart: bool = False

    def __str__(self) -> str:
        where = self.subject if self.ack is None else f"ack of delivery {self.ack} {self.forged or ''}"
        return f"{'restart ' * self.restart}{where} {self.body[:1000]!r}"


class Schedule:
    """Steps of one seed."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.consumers: dict[str, Json] = {}  # what was last sent for a name
        self.stream: Json = {"name": "S", "subjects": ["a", "b", "a.>", "b.>"],
                             "retention": self._of(["limits", "limits", "limits", "interest", "workqueue"]),
                             "storage": self._of(["file", "file", "memory"])}
        if self._chance(20):
            self.stream["max_msgs_per_subject"] = self._of([1, 1, 2])
        elif self._chance(20):
            self.stream["max_msgs"] = self._of([3, 5, 10])
        self.started = False
        # nats-server takes a message that goes for an acknowledgement of all before it, where these are
        # acknowledged together.
        self.loses = self._chance(60)
        if not self.loses:
            self.stream.pop("max_msgs", None)
            self.stream.pop("max_msgs_per_subject", None)

    def _chance(self, percent: float) -> bool:
        return self.random.random() * 100 < percent

    def _of(self, values: Sequence[Any]) -> Any:
        return self.random.choice(values)

    def next(self, deliveries: int, infos: list[Json]) -> Step:
        """deliveries: how many messages have come so far. infos: what nats-server says of the consumers."""
        there = [info["name"] for info in infos]
        # nats-server goes on after a purge when something else happens, and remembers some that went.
        still = not any(info["num_waiting"] for info in infos)
        unused = not infos
        if not self.started:
            self.started = True
            return self._api("STREAM.CREATE.S", self.stream)
        kinds = {"consumer": 10, "publish": 24, "pull": 24, "ack": 26 if deliveries else 0,
                 "purge": 2 if still else 0, "delete": 3 * self.loses, "remove": 2, "limits": self.loses,
                 "restart": 0.6, "pause": 2, "reset": 2 if there else 0, "refilter": 3, "unpin": 1}
        kind = self.random.choices(list(kinds), weights=list(kinds.values()))[0]
        if kind == "ack":
            return self._ack(deliveries)
        if kind == "reset":
            return self._reset(self._of(there))
        if kind == "purge":
            return self._purge(unused)
        step: Step = getattr(self, "_" + kind)()
        return step

    def _api(self, call: str, value: Json | None = None, consumer: str = "") -> Step:
        return Step("$JS.API." + call, b"" if value is None else json.dumps(value).encode(), consumer)

    def _publish(self) -> Step:
        return Step(self._of(SUBJECTS), self._of([b"", b"x", b"hello", b"y" * 40]))

    def _name(self) -> str:
        return str(self._of(["c0", "c1", "c2", "c3"]))

    def _consumer(self) -> Step:
        name = self._name()
        config = self.consumers.get(name)
        if not config:
            config = self._new_consumer(name)
        elif self._chance(85):
            config = dict(config)
            self._settle(config, 1)
            if self._chance(30) and set(config) - {"name", "durable_name", "filter_subject"}:
                config.pop(self._of(sorted(set(config) - {"name", "durable_name", "filter_subject"})))
        self.consumers[name] = config
        request: Json = {"stream_name": "S", "config": config}
        if self._chance(15):
            request["action"] = self._of(["create", "update", ""])
        call = "CONSUMER.CREATE.S."
        if config.get("filter_subject") and self._chance(80):
            return self._api(f"{call}{name}.{config['filter_subject']}", request, name)
        return self._api(call + name, request, name)

    def _refilter(self) -> Step:
        name = self._name()
        if name not in self.consumers:
            return self._consumer()
        config = self.consumers[name] = self.consumers[name] | {"filter_subject": self._of(FILTERS)}
        return self._api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config}, name)

    def _new_consumer(self, name: str) -> Json:
        config: Json = {"durable_name": name}
        if not self._chance(70):
            config = {"name": name, "inactive_threshold": HOUR_NS}
        config["ack_policy"] = self._of(["explicit"] * 6 + ["none"] + ["all"] * 3 * (not self.loses))
        config["ack_wait"] = HOUR_NS
        if self._chance(25):
            config["deliver_policy"] = self._of(["all", "last", "new", "by_start_sequence", "by_start_time"])
            if config["deliver_policy"] == "by_start_sequence":
                config["opt_start_seq"] = self._of([1, 2])
            if config["deliver_policy"] == "by_start_time":
                config["opt_start_time"] = self._of(TIMES[:2])
        if self._chance(50):
            config["filter_subject"] = self._of(FILTERS)
        if self._chance(20):
            config["deliver_subject"] = f"D.{name}"
        elif self._chance(15):
            config["priority_groups"] = ["g"]
            config["priority_policy"] = self._of(["overflow", "pinned_client", "prioritized"])
        self._settle(config, self._of([0, 1, 1, 2]))
        return config

    def _settle(self, config: Json, times: int) -> None:
        for _ in range(times):
            setting = self._of(sorted(SETTINGS))
            config[setting] = self._of(SETTINGS[setting])
            if self._chance(10):
                config[self._of(NUMERIC)] = self._of(NUMBERS)
        if self._chance(3) and self.stream["retention"] == "limits":
            config["filter_subject"] = self._of(FILTERS)

    def _pull(self) -> Step:
        name = self._name()
        config = self.consumers.get(name, {})
        subject = f"$JS.API.CONSUMER.MSG.NEXT.S.{name}"
        if self._chance(8):
            return Step(subject, self._of(MISSHAPEN), name, pull=True)
        if self._chance(10):
            return Step(subject, self._of([b"", b"1", b"2", b"3"]), name, pull=True)
        request: Json = {"batch": self._of([1, 1, 2, 3, 5, 10])}
        request |= self._of([{"no_wait": True}, {"no_wait": True}, {"expires": HOUR_NS}, {"expires": SOON_NS},
                             {"expires": SOON_NS, "no_wait": True}, {}])
        if self._chance(12):
            request["max_bytes"] = self._of([1, 60, 100, 150, 300, 1000])
        if config.get("priority_groups") and self._chance(90):
            request["group"] = self._of(["g", "g", "g", "g", "h", ""])
            policy = config.get("priority_policy")
            if policy == "overflow" and self._chance(60):
                request[self._of(["min_pending", "min_ack_pending"])] = self._of([1, 2, 3, 10])
            if policy == "prioritized":
                request["priority"] = self._of([0, 1, 2, 9])
        if self._chance(3):
            option = self._of(["priority", "min_pending", "min_ack_pending", "id", "group"])
            request[option] = self._of([1, 10, "x", -1])
        return Step(subject, json.dumps(request).encode(), name, pull=True)

    def _ack(self, deliveries: int) -> Step:
        """Mostly of one of the latest."""
        which = max(deliveries - 1 - int(self.random.expovariate(0.4)), 0)
        forged: dict[int, str] = {}
        if self._chance(6):
            # Deliveries, sequence in the stream and of the consumer, time, how many are left.
            place = self._of([4, 6, 7, 8] + [5, 5] * (self.stream["retention"] == "limits"))
            forged[place] = self._of(["0", "1", "2", "3", "100"])
        body = self._of(ACKS).encode()
        if body.startswith(b"-NAK"):
            # nats-server forgets, in its store alone, that a message waits after more deliveries than max_deliver.
            forged.pop(4, None)
        return Step(ack=which, body=body, forged=forged)

    def _purge(self, unused: bool) -> Step:
        """Of a part only where it concerns nobody: nats-server tells of some of its messages."""
        options = [{"seq": self._of([2, 3, 5, 9, 10**9])}, {"keep": self._of([1, 2])}, {"filter": self._of(FILTERS)}]
        return self._api("STREAM.PURGE.S", self._of(options) if unused and self._chance(50) else None)

    def _delete(self) -> Step:
        return self._api("STREAM.MSG.DELETE.S", {"seq": self._of(range(1, 25))})

    def _remove(self) -> Step:
        name = self._name()
        self.consumers.pop(name, None)
        return self._api("CONSUMER.DELETE.S." + name, None, name)

    def _limits(self) -> Step:
        self.stream = self.stream | {"max_msgs": self._of([-1, 3, 5, 10])}
        return self._api("STREAM.UPDATE.S", self.stream)

    def _restart(self) -> Step:
        return Step("$JS.API.CONSUMER.NAMES.S", restart=True)

    def _pause(self) -> Step:
        return self._api("CONSUMER.PAUSE.S." + (name := self._name()),
                         self._of([None, {}, {"pause_until": self._of(TIMES)}, {"pause_until": TIMES[1]}]), name)

    def _reset(self, name: str) -> Step:
        """Of one that is there: nats-server has no answer for others."""
        return self._api("CONSUMER.RESET.S." + name, self._of([None, {}, {"seq": self._of([0, 1, 2, 3])}]), name)

    def _unpin(self) -> Step:
        return self._api("CONSUMER.UNPIN.S." + (name := self._name()), {"group": self._of(["g", "g", "h", ""])}, name)

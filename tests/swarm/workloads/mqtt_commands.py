"""Commands reach a stream in several ways. Sessions get the published ones, and a restart changes nothing about it."""

import time
from collections import Counter
from typing import Any

from tests.swarm.exemptions import Documented, Exemption
from tests.swarm.ledger import Entry, Ledger
from tests.swarm.mqtt_client import MqttClient, MqttPort
from tests.swarm.streams import create_stream
from tests.swarm.workload import Workload

RETRIED = Documented("GUARANTEES_APPENDIX.md#duplicated-mqtt-messages", "a copy is stored although its message fails")
UNSTORED = Documented("GUARANTEES_APPENDIX.md#lost-mqtt-messages", "a stop loses a copy that the disk rejects")
AT_MOST_ONCE = Documented("GUARANTEES.md#limits-of-every-guarantee", "a republished message is a plain message")
LIMITS: dict[str, dict[str, Any]] = {
    "none": {}, "per_subject": {"max_msgs_per_subject": 1}, "max_msgs": {"max_msgs": 3},
    "max_bytes": {"max_bytes": 20_000}}


class MqttCommands(Workload):
    sees_disk_errors = True

    def configure(self) -> None:
        self.port = MqttPort(self, self.node)
        self.detour = self.pick("detour", ["none", "source", "schedule", "republish", "rejected_republish"])
        self.detour_percent = 0 if self.detour == "none" else self.pick("detour_percent", [50, 100, 100])
        self.delivers = self.detour in ("source", "schedule") and self.chance("mqtt_deliver")
        # The other limits would delete schedules before they run.
        self.limit = self.pick("limit", list(LIMITS)[:2] if self.detour == "schedule" else list(LIMITS))
        self.sleeps = self.chance("sleeps")
        self.target, self.origin = f"{self.name}.commands.door", f"{self.name}_orders"

    def set_up(self) -> None:
        client = self.connect()
        self.ledger = Ledger(self, client)
        self.direct: list[Entry] = []
        self.indirect: list[Entry] = []
        self.acknowledged: Counter[str] = Counter()
        route = {"src": f"{self.origin}.>", "dest": f"{self.name}.commands.>"}
        config: dict[str, Any] = {"allow_msg_schedules": self.detour == "schedule",
                                  "metadata": {"pipit.mqtt_deliver": str(self.delivers).lower()}}
        if self.detour == "source":
            create_stream(self, client, self.origin)
            config["sources"] = [{"name": self.origin, "subject_transforms": [route]}]
        elif self.detour.endswith("republish"):
            create_stream(self, client, self.origin, republish=route, allow_msg_ttl=True)
        create_stream(self, client, **config, **LIMITS[self.limit])
        self.door = MqttClient(self.port, "door")
        self.door.subscribe(f"{self.name}/commands/#", 1)
        self.door.subscribe(f"{self.name}_own", 1)

    def add_indirect(self) -> Entry:
        if self.detour == "schedule":
            due = time.strftime("@at %FT%TZ", time.gmtime(time.time() + 1))
            return self.ledger.add(f"{self.name}.later.{len(self.indirect)}",
                                   {"Nats-Schedule": due, "Nats-Schedule-Target": self.target})
        # The second stream does not allow this header.
        return self.ledger.add(f"{self.origin}.door", {"Nats-TTL": "1h"} if self.detour == "rejected_republish" else {})

    def run(self) -> None:
        while self.running(0.08):
            if self.random.randrange(100) < self.detour_percent:
                self.indirect.append(entry := self.add_indirect())
            else:
                self.direct.append(entry := self.ledger.add(self.target))
            self.ledger.store(entry)
            if self.sleeps and self.random.random() < 0.2:
                self.random.choice([self.door.sleep, self.door.wake])()
        self.door.wake()

    def await_commands(self, labels: set[str], rule: str, unless: Exemption | None = None) -> None:
        """One count has to cover all kinds of missing commands, so `labels` includes those of earlier calls."""
        if self.limit == "none":
            self.door.await_labels(labels, rule, unless)
        else:
            self.door.await_labels_or_counts(labels, self.name, f"{rule}, or they are counted", unless)

    def check(self) -> None:
        if not self.port.check_storage():
            return
        # A queue is in order, so the door's own message follows whatever a start has queued.
        self.door.await_labels([self.door.store(f"{self.name}_own").label], "a device drains its queue")
        direct = {entry.label for entry in self.direct}
        self.await_commands(direct, "a session gets the messages that a stream has accepted")
        indirect = {entry.label for entry in self.indirect}
        if self.detour.endswith("republish"):
            has_failed = any(life.had_disk_fault and life.end for life in self.node.lives)
            self.await_commands(direct | indirect, "a session gets republished messages",
                                AT_MOST_ONCE if self.node.has_crashed else UNSTORED if has_failed else None)
        elif self.delivers:
            self.await_commands(direct | indirect, "a session gets sourced and scheduled messages")
        else:
            replayed = indirect & self.door.copies().keys()
            self.expect(not replayed, "a restart sends no old commands", sorted(replayed))
        copies = self.door.copies()
        again = [entry for entry in self.direct if 0 < self.acknowledged[entry.label] < copies[entry.label]]
        self.expect(not again, "a clean restart repeats no acknowledged command", again,
                    unless=RETRIED if self.node.had_disk_fault else None)
        self.door.flush()
        self.acknowledged = copies

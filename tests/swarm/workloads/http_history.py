"""Stores messages through `/req/`, and reads them as server-sent events with `stream=`, perhaps from a mirror."""

import json
from functools import partial

from tests.swarm.connection import retries
from tests.swarm.exemptions import Documented
from tests.swarm.http_client import HttpClient, read_events_forever
from tests.swarm.room import Reader, Room
from tests.swarm.streams import create_stream
from tests.swarm.topology import Site
from tests.swarm.workload import DISK_ERROR, Workload

OLD_MIRROR = Documented("GUARANTEES_APPENDIX.md#web-pages", "the previous release does not record what a mirror has missed")


class HttpHistory(Workload):
    sees_disk_errors = True

    def configure(self) -> None:
        server = self.pick("server", ["main", "main_with_mirror", "site"])
        self.stream = f"{self.name}-mirror" if server == "main_with_mirror" else self.name
        if server == "site":
            site = self.world.shared(Site)
            site.serve(self, history=[self.name])
            self.node, self.ports = site.hub, site.ports
        else:
            self.ports = [self.node.listen("websocket")]
            self.node.configure("http_api: true", "websocket")
            self.node.configure(f"history: [{self.stream}]")

    def set_up(self) -> None:
        client = self.connect()
        self.room = Room(self, client)
        if self.stream != self.name:
            create_stream(self, client, self.stream, mirror={"name": self.name})
            if self.node.lives[0].is_old_release:
                self.room.hidden_gaps = OLD_MIRROR
        for reader in self.room.readers:
            self.spawn(partial(self.follow, reader), background=True)

    def follow(self, reader: Reader) -> None:
        has_gap = False

        def handle(event: dict[str, str]) -> None:
            nonlocal has_gap
            self.log(reader.subject, event.get("event", "message"), event["id"], event["data"][:120])
            content = json.loads(event["data"])
            if event.get("event") == "gap":
                has_gap = True
                if content["cause"] == "reset":
                    reader.reset()
            elif "event" not in event:
                reader.receive(int(event["id"].split()[0]), content["data"], has_gap)
                has_gap = False

        read_events_forever(self.ports[0], f"/sub/{reader.subject}?stream={self.stream}", handle, last_id="0")

    def run(self) -> None:
        self.spawn(self.room.publish_bursts)
        client = HttpClient(self.ports[-1])
        while self.running(0.05):
            entry = self.room.add()
            for attempt in retries(entry):
                path = f"/req/{entry.subject}?timeout={min(attempt + 1, 3)}s"
                status, body = client.post(path, entry.data, {"Nats-Msg-Id": entry.label})
                self.log(entry.label, status, body)
                if status == 200:
                    entry.sequences.add(json.loads(body)["seq"])
                    break
                if DISK_ERROR.search(body):
                    self.met("rollback")

    def check(self) -> None:
        self.room.check()

"""Creates, updates and deletes streams and consumers. A confirmed change stays; a failed one may take effect."""

from tests.swarm.connection import error_code
from tests.swarm.streams import NO_CONSUMER, NO_STREAM, create_stream
from tests.swarm.workload import Workload

ABSENT = "absent"


class Definitions(Workload):
    sees_disk_errors = True

    def set_up(self) -> None:
        self.client = self.connect()
        create_stream(self, self.client)
        # The descriptions that each stream and consumer may have now.
        self.possible = {(kind, f"{self.name}{separator}{number}"): {ABSENT}
                         for kind, separator in (("STREAM", "-"), ("CONSUMER", ".")) for number in range(3)}

    def run(self) -> None:
        version = 0
        while self.running(0.05):
            version += 1
            kind, path = self.random.choice(list(self.possible))
            description = str(version) if self.random.randrange(4) else ABSENT
            # The second attempt is a retry, or an update that changes nothing.
            for _ in range(self.random.randint(1, 2)):
                if self.change(kind, path, description):
                    self.possible[kind, path].clear()
                self.possible[kind, path].add(description)
            self.look_up(*self.random.choice(list(self.possible)))

    def change(self, kind: str, path: str, description: str) -> bool:
        if description == ABSENT:
            return "error" not in self.client.ask(f"{kind}.DELETE.{path}")
        if kind == "CONSUMER":
            config = {"durable_name": path.partition(".")[2], "ack_policy": "explicit", "description": description}
            answer = self.client.ask(f"CONSUMER.CREATE.{path}", {"stream_name": self.name, "config": config})
        else:
            config = {"name": path, "description": description}
            if error_code(answer := self.client.ask(f"STREAM.UPDATE.{path}", config)) == NO_STREAM:
                answer = self.client.ask(f"STREAM.CREATE.{path}", config)
        return "error" not in answer

    def look_up(self, kind: str, path: str) -> None:
        answer = self.client.api(f"{kind}.INFO.{path}", accept=(NO_STREAM, NO_CONSUMER))
        found, possible = ABSENT if "error" in answer else answer["config"]["description"], self.possible[kind, path]
        self.expect(found in possible, "a confirmed change stays in force", kind, path, found, possible)

    def check(self) -> None:
        for kind, path in self.possible:
            self.look_up(kind, path)

"""Two edges have a work queue and a consumer of the same names. Each worker finishes only the jobs that the other one keeps."""

from functools import partial

from tests.swarm.connection import Connection
from tests.swarm.ledger import Ledger
from tests.swarm.streams import SECOND_NS, create_consumer, create_stream, fetch, read_stream
from tests.swarm.topology import Fleet
from tests.swarm.workload import Workload


class LinkJobs(Workload):
    def configure(self) -> None:
        self.edges = [self.world.shared(Fleet).edge(self, number) for number in (1, 2)]

    def set_up(self) -> None:
        self.clients = [self.connect(edge.node) for edge in self.edges]
        self.ledgers = []
        for number, client in enumerate(self.clients):
            create_stream(self, client, retention="workqueue", subjects=[f"{self.name}.{number}"])
            create_consumer(client, self.name, "workers", ack_wait=3600 * SECOND_NS, max_ack_pending=-1)
            self.ledgers.append(Ledger(self, client, name=f"edge{number}"))

    def run(self) -> None:
        for number, edge in enumerate(self.edges):
            self.spawn(partial(self.ledgers[number].keep_storing, f"{self.name}.{number}", burst=2))
            self.spawn(partial(self.work, self.connect(edge.node), number))

    def work(self, worker: Connection, number: int) -> None:
        while self.running():
            for job in fetch(worker, self.name, "workers", 4):
                if job.sequence % 2 == number:
                    worker.publish(job.reply, self.random.choice(["+ACK", "+TERM"]))

    def check(self) -> None:
        for number, ledger in enumerate(self.ledgers):
            left = read_stream(self.clients[number], self.name)
            lost = [sequence for sequence in ledger.confirmed() if sequence % 2 != number and sequence not in left]
            self.expect(not lost, "a job stays until a worker of its own edge finishes it", lost)

"""A genuine nats-server as hub, a Pipit that has joined it as a leaf node, and the line between them."""

import contextlib
import itertools
import sys
from pathlib import Path

from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.server_process import (
    ServerProcess,
    Skipped,
    attempts,
    genuine_server,
    genuine_version,
    wait_until,
)

PIPIT = str(Path(sys.argv[1]).resolve())
HUB = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: hub
leafnodes { listen: "127.0.0.1:-1", no_advertise: true }
accounts {
  APP { users: [ { user: app, password: app } ] }
  OTHER { users: [ { user: other, password: other } ] }
}
no_auth_user: app
"""
SPOKE = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: spoke, reactors: REACTORS
leafnodes { reconnect: "100ms", remotes [ { url: "nats://app:app@127.0.0.1:PORT" MORE } ] }
"""
# Older hubs advertise addresses that lead past the line.
BY_THE_LINE = ", ignore_discovered_servers: true"
MEETINGS = itertools.count()
JOINED = r"Leafnode connection created for account: (\S+) "


# Pipit as the hub, and servers that join it. PORT is the hub's.
PIPIT_HUB = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: hub, reactors: 3, no_auth_user: app
leafnodes { listen: "127.0.0.1:-1", no_advertise: true MORE }
"""
ACCOUNTS = """
accounts {
  APP { users: [ { user: app, password: app } USERS ] }
  OTHER { users: [ { user: other, password: other } ] }
}
"""
GENUINE_SPOKE = """
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", server_name: NAME
leafnodes { remotes [ { url: "nats://app:app@127.0.0.1:PORT" MORE } ] }
"""


def is_older(minor):
    """Whether the genuine server is older than 2.`minor`."""
    return not genuine_server() or int(genuine_version().split(".")[1]) < minor


def leaf_port(hub):
    return int(hub.wait_log(r"Listening for leafnode connections on \S*:(\d+)")[1])


def spoke_config(port, more="", reactors=2):
    return SPOKE.replace("PORT", str(port)).replace("MORE", more).replace("REACTORS", str(reactors))


@contextlib.contextmanager
def alone(hub=HUB, binary=None, **slow):
    """A genuine hub, and a line that leads to it. `binary`: another hub. `slow`: see Line."""
    if not genuine_server():
        raise Skipped("there is no nats-server")
    with ServerProcess(binary or genuine_server(), config=hub) as far, Line(leaf_port(far), **slow) as line:
        yield far, line


@contextlib.contextmanager
def joined(hub=HUB, more="", reactors=2):
    """The same, and a Pipit that has joined it. A second one of its name would take its place again and again."""
    with (
        alone(hub) as (far, line),
        ServerProcess(PIPIT, config=spoke_config(line.port, more + BY_THE_LINE, reactors)) as near,
    ):
        await_links(near)
        yield far, near, line


def meet(listener, speaker):
    """Returns once what `listener` has subscribed to, or not any more, is known where `speaker` is."""
    # A new one each time: the interest in the last one may still be known there.
    subject = b"meet.%d" % next(MEETINGS)
    listener.subscribe(subject, 999)
    for _ in attempts():
        speaker.publish(subject)
        speaker.flush()
        listener.flush()
        if any(m.subject == subject for m in listener.kept):
            break
    else:
        raise AssertionError("the subscription never reached the other server")
    listener.send(b"UNSUB 999\r\n")
    listener.flush()
    listener.kept = type(listener.kept)(m for m in listener.kept if m.subject != subject)


def await_links(pipit, count=1):
    """Returns once a Pipit has so many links, to hubs or leaf nodes, and these have announced their subscriptions.
    nats-server 2.9 never announces one that a client makes at the same moment.
    """
    pipit.wait_log(JOINED, count)
    wait_until(lambda: sum(leaf["subscriptions"] > 0 for leaf in pipit.json("/leafz")["leafs"]) >= count)


def pipit_hub(more="", users="", config="", accounts=ACCOUNTS):
    """`more` goes into the block `leafnodes`, `config` beside it."""
    return ServerProcess(PIPIT, config=PIPIT_HUB.replace("MORE", more) + config + accounts.replace("USERS", users))


def genuine_spoke(port, name, more="", binary=None, config=GENUINE_SPOKE):
    if not (binary or genuine_server()):
        raise Skipped("there is no nats-server")
    return ServerProcess(
        binary or genuine_server(), config=config.replace("NAME", name).replace("PORT", str(port)).replace("MORE", more)
    )


def both_ways(far, near):
    """(listener, speaker) in both directions."""
    yield NatsClient(far.port()), NatsClient(near.port())
    yield NatsClient(near.port()), NatsClient(far.port())


def cases(functions):
    """For tap(): what begins with test_, or those of them that the command line names."""
    names = [name for name in functions if name.startswith("test_")]
    wanted = sys.argv[2:]
    return [(name[5:].replace("_", " "), functions[name]) for name in names if not wanted or name[5:] in wanted]

#!/usr/bin/env python3
"""Plays the conversations of edge_cases/ (README.md there) to a server and reports in TAP.

    edge_cases_test.py SERVER [--reactors N] [--only NAME] [--imported] [--record]

SERVER is a pipit, or "genuine": $NATS_SERVER, else nats-server on the PATH. --record, with the genuine
one alone, writes the answers that it gives into the files. With --imported the client reaches JetStream through
the imports of another account, and has to get the same answers.
"""
import argparse
from functools import partial
from pathlib import Path

from tests.jetstream.api.conversation import Conversation
from tests.support.server_process import genuine_server, tap

FOLDER = Path(__file__).with_name("edge_cases")


def main():
    arguments = argparse.ArgumentParser(description=__doc__)
    arguments.add_argument("server")
    arguments.add_argument("--reactors", type=int, default=1)
    arguments.add_argument("--only", default="")
    arguments.add_argument("--imported", action="store_true")
    arguments.add_argument("--record", action="store_true")
    options = arguments.parse_args()
    genuine = options.server == "genuine"
    if options.record and not genuine:
        arguments.error("answers come from the genuine server")
    binary = genuine_server() if genuine else str(Path(options.server).resolve())
    files = sorted(path for path in FOLDER.glob("*.jetstream") if options.only in path.name)
    assert files, "no such conversation"
    reactors = None if genuine else options.reactors
    conversations = [Conversation(path, binary, reactors, options.imported) for path in files]
    # Most of their time goes by with waiting, for the disk and for what expires.
    tap([(each.path.stem, partial(each.play, options.record)) for each in conversations], at_once=4)


if __name__ == "__main__":
    main()

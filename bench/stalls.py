#!/usr/bin/env python3
"""Measures how long ordinary operations hold up a client that has no part in them, in Pipit and in nats-server.

    PYTHONPATH=. python3 bench/stalls.py PIPIT [--only PATTERN] [--scale FACTOR] [--alone]

Pipit has one reactor. nats-server is the one in $NATS_SERVER, else the first on PATH.
"""

import argparse
import re
import sys
from collections.abc import Callable

from bench import stalls_of_clients, stalls_of_streams
from bench.bystander import Stall
from tests.support.server_process import genuine_server

GOAL_CPU_MS = 10

# A scene takes the binary, lines for its configuration, and the size. Its name has a place for the size.
Scene = Callable[[str, str, int], Stall]
SCENES: list[tuple[str, int, Scene]] = [*stalls_of_clients.SCENES, *stalls_of_streams.SCENES]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("pipit")
    parser.add_argument("--only", metavar="PATTERN", default="", help="the scenes whose names it matches")
    parser.add_argument("--scale", metavar="FACTOR", type=float, default=1, help="multiplies all sizes")
    parser.add_argument("--alone", action="store_true", help="without nats-server")
    parser.add_argument("--reactors", metavar="N", type=int, default=1, help="of Pipit")
    arguments = parser.parse_args()
    scenes = [scene for scene in SCENES if re.search(arguments.only, scene[0])]
    if not scenes:
        parser.error(f"no scene matches {arguments.only!r}")
    rival = None if arguments.alone else genuine_server()
    print("| longest wait of a PING, ms | Pipit | CPU time of its reactor | nats-server |\n|---|---:|---:|---:|")
    missed = 0
    for name, usual_size, scene in scenes:
        size = max(int(usual_size * arguments.scale), 1)
        ours = scene(arguments.pipit, f"reactors: {arguments.reactors}\n", size)
        try:
            theirs = f"{scene(rival, '', size).wait_ms:.1f}" if rival else ""
        except TimeoutError:
            theirs = "did not finish"
        print(f"| {name.format(f'{size:,}')} | {ours.wait_ms:.1f} | {ours.cpu_ms:.1f} | {theirs} |", flush=True)
        missed += ours.cpu_ms > GOAL_CPU_MS
    print(f"\nScenes above the goal of {GOAL_CPU_MS} ms of CPU time: {missed}")
    return 0


if __name__ == "__main__":
    sys.exit(main())

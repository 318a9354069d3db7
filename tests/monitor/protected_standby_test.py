#!/usr/bin/env python3
"""Proves that a monitoring port without a host answers only /healthz to other machines, also while another thread
answers for a reactor that waits for the disk. It runs in a network namespace of its own.

    protected_standby_test.py PIPIT FAULTS_SO
"""

import http.client
import os
import sys
from contextlib import closing
from pathlib import Path

from tests.support import own_network
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, ServerProcess, check, equal, tap, wait_until

own_network.enter()
PIPIT, FAULTS = (str(Path(argument).resolve()) for argument in sys.argv[1:3])
CONFIG = "port: -1, http_port: -1, reactors: 1, jetstream { store_dir: store, sync_interval: 2m }"


def ask_from_afar(server, path):
    client = http.client.HTTPConnection(own_network.SERVER)
    client.sock = own_network.dial(server.monitor_port(), PATIENCE_S)
    client.request("GET", path)
    return client


def answer_of(client):
    with closing(client):
        response = client.getresponse()
        return response.status, response.read().decode()


def check_refused(client):
    status, text = answer_of(client)
    check(status == 403 and "serves only loopback" in text, status, text)


def the_only_reactor_waits_for_the_disk():
    with (
        ServerProcess(PIPIT, CONFIG, env={**os.environ, "LD_PRELOAD": FAULTS}) as server,
        NatsClient(server.ready().port()) as client,
    ):
        api(client, "STREAM.CREATE.S", name="S")
        (server.folder / "write").touch()
        # The reactor writes a message itself only while the store's thread is idle.
        wait_until(lambda: client.publish("S", "a", reply=client.new_inbox()) or (server.folder / "hangs").exists())
        deferred = ask_from_afar(server, "/varz")
        check_refused(ask_from_afar(server, "/metrics"))
        equal(answer_of(ask_from_afar(server, "/healthz"))[0], 200)
        equal(server.get("/metrics")[0], 200)
        (server.folder / "write").unlink()
        check_refused(deferred)


tap([("the only reactor waits for the disk", the_only_reactor_waits_for_the_disk)])

#!/usr/bin/env python3
"""Follows docs/MQTT.md to the letter, in a copy of this machine (sandbox.py).

    mqtt_test.py PIPIT
"""
import os
import select
import shlex
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from tests.docs.markdown import pages
from tests.docs.operating_test import needs, run, running
from tests.docs.sandbox import ROOT, run_inside
from tests.support.jetstream_client import api
from tests.support.nats_client import NatsClient
from tests.support.server_process import WebSocket, attempts, check, equal, tap

MQTT = pages(ROOT)["docs/MQTT.md"]


def commands(heading):
    return [line for block in MQTT.blocks if block.heading == heading and block.language == ""
            for line in block.text.splitlines()]


@contextmanager
def server(name):
    """Pipit with the configuration that the page shows under this name."""
    [text] = [block.text for block in MQTT.blocks if block.path == name]
    Path(name).write_text(text)
    with running("pipit", "-c", name, ready=1883):
        yield


@contextmanager
def listener(*command):
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process.stdout
        finally:
            process.kill()


def first_line(stream, act):
    """Acts until there is a line: nobody tells when the listener has subscribed."""
    for _ in attempts():
        act()
        if select.select([stream], [], [], 0.2)[0]:
            return stream.readline()
    raise AssertionError("no line")


def first_message_arrives():
    needs("mosquitto_pub")
    subscribe, publish = commands("Start")
    with server("mqtt.conf"), listener(*shlex.split(subscribe.rstrip("& "))) as heard:
        equal(first_line(heard, lambda: run(publish)), "home/kitchen/temperature 21.5\n")


def nats_clients_reach_devices():
    needs("mosquitto_sub", "nats")
    [publish] = commands("Together with NATS clients")
    with server("mqtt.conf"), listener("mosquitto_sub", "-t", "home/kitchen/lamp") as heard:
        equal(first_line(heard, lambda: run(publish)), "on\n")


def subjects_are_those_of_the_table():
    needs("mosquitto_pub")
    [table] = [table for table in MQTT.tables() if table[0] == ["MQTT", "NATS"] and "home" in table[1][0]]
    pairs = [(topic.strip("`"), subject.strip("`")) for topic, subject in table[1:]]
    exact = [pair for pair in pairs if not {"+", "#"} & set(pair[0])]
    check(len(exact) > 3)
    with server("mqtt.conf"), NatsClient(4222) as client:
        client.subscribe("home.>")
        client.subscribe("living/_room.>", 3)
        client.flush()
        for topic, subject in exact:
            run(f"mosquitto_pub -t {shlex.quote(topic)} -m x")
            equal(client.next().subject.decode(), subject)


def a_user_publishes_what_it_may():
    needs("mosquitto_pub")
    [publish] = commands("Users and permissions")
    with server("home.conf"), NatsClient(4222, user="backend", **{"pass": "secret"}) as client:
        client.subscribe("home.>")
        client.flush()
        run(publish.replace("temperature", "door"))  # not allowed
        run(publish)
        equal(client.next().subject, b"home.kitchen.temperature")


def the_device_of_the_recipe_gets_the_commands_that_it_has_missed():
    needs("mosquitto_sub")
    [subscribe] = commands("Commands from a hub")
    with server("mqtt.conf"), NatsClient(4222) as office:
        api(office, "STREAM.CREATE.COMMANDS", name="COMMANDS", subjects=["commands.>"])
        run(subscribe + " -E")  # it leaves after its SUBACK
        office.request("commands.door", "open")
        with listener(*shlex.split(subscribe)) as heard:
            equal(first_line(heard, lambda: None), "open\n")


def a_page_connects():
    with server("pages.conf"):
        page = WebSocket(8080, ["Sec-WebSocket-Protocol: mqtt", "Origin: http://127.0.0.1:8000"], path="/mqtt", host="127.0.0.1:8080")
        check(page.status.startswith("HTTP/1.1 101") and "protocol: mqtt" in page.head.lower(), page.head)


def main():
    if sys.argv[1:] != ["inside"]:
        return run_inside(sys.argv[1], sys.executable, __file__, "inside")
    os.chdir("/tmp")
    return tap([
        ("the first message arrives", first_message_arrives),
        ("NATS clients reach devices", nats_clients_reach_devices),
        ("topics are the subjects of the table", subjects_are_those_of_the_table),
        ("a user publishes what it may", a_user_publishes_what_it_may),
        ("the device of the recipe gets the commands that it has missed",
         the_device_of_the_recipe_gets_the_commands_that_it_has_missed),
        ("a page connects", a_page_connects),
    ])


if __name__ == "__main__":
    main()

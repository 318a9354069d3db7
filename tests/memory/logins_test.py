#!/usr/bin/env python3
"""Logins, tokens and bans are charged to their owners, and the estimates of connections are near the truth.

logins_test.py PIPIT [--full] [CASE]
"""

import http.client
import json
import re
import sys
from contextlib import ExitStack, closing, suppress

from tests.memory.clients import LISTENERS
from tests.memory.weighing import MB, Peak, anonymous_bytes
from tests.mqtt.device import Device
from tests.mqtt.home import run_cases
from tests.rooms.shared_secret import ISSUER, SECRET, hs256_token
from tests.support.nats_client import NatsClient
from tests.support.server_process import PATIENCE_S, Client, ServerProcess, WebClient, check, equal, wait_until

LIMIT = 16 * MB
CHAT = f"""max_connect_line: 16KB, moderators: [mod], bans_file: "@DIR@/bans.json"
authorization {{ timeout: 60, users: [{{ user: mod, password: p }}]
  openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}"
    permissions {{ publish: ["chat.{{{{claim(rooms)}}}}", "typing.{{{{claim(rooms)}}}}"], subscribe: ["chat.{{{{claim(rooms)}}}}"] }} }} }}
"""
REFUSAL = r"memory_limit leaves no room for \S+ \wB more for (.*): (it|its account) holds \S+ \wB, and \S+ \wB are free"


def start(config, limit=LIMIT):
    return ServerProcess(sys.argv[1], config=f"{LISTENERS}memory_limit: {limit}\nreactors: 1\n{config}").ready()


def token_of(visitor, rooms=200, **claims):
    return hs256_token(sub=f"visitor{visitor}", rooms=[f"room-{visitor}-{room}" for room in range(rooms)], **claims)


def held(server):
    kinds = server.json("/varz")["memory"]["held_by"]
    return kinds["connections"] + kinds["subscriptions"] + kinds["mqtt"]


def log_in(client, token):
    """The answer to a PING after the login."""
    with suppress(ConnectionError):
        client.send("CONNECT " + json.dumps({"verbose": False, "auth_token": token}) + "\r\nPING")
    return client.line()


def case_visitors_who_are_all_connected_before_the_first_login():
    with start(CHAT) as server, ExitStack() as stack:
        peak = stack.enter_context(Peak(server.pid))
        visitors = [stack.enter_context(closing(Client(server.port()))) for _ in range(300)]
        answers = [log_in(client, token_of(number)) for number, client in enumerate(visitors)]
        check(50 < answers.count("PONG") < 250, answers.count("PONG"))
        check(re.fullmatch(f"-ERR 'maximum connections exceeded: {REFUSAL}'", answers[-1]), answers[-1])
        peak.check_below(LIMIT)
        for client in visitors:
            client.close()
        wait_until(lambda: held(server) < MB // 2 and not server.json("/varz")["memory"]["accounts"])


def case_equal_permissions_count_once():
    with start(CHAT) as server, ExitStack() as stack:
        for number in range(300):
            token = hs256_token(sub=f"visitor{number}", rooms=[f"room-{room}" for room in range(200)])
            equal(log_in(stack.enter_context(closing(Client(server.port()))), token), "PONG")
        check(held(server) < 2 * MB, held(server))


def case_tokens_of_one_user_leave_room_for_another():
    with start(CHAT) as server, Peak(server.pid) as peak:
        def exchange(line, token):
            line.request("POST", "/token", headers={"Authorization": "Bearer " + token})
            answer = line.getresponse()
            return answer.status, answer.read().decode()

        def connect():
            return closing(http.client.HTTPConnection("127.0.0.1", server.port("websocket clients"), timeout=PATIENCE_S))

        large = token_of(1, rooms=1, filler="f" * 10_000)
        with connect() as line:
            status, body = next(answer for _ in range(2000) if (answer := exchange(line, large))[0] != 200)
        check(status == 503 and "visitor1" in re.search(REFUSAL, body)[1], status, body)
        with connect() as line:
            equal(exchange(line, token_of(2, rooms=1))[0], 200)
        peak.check_below(LIMIT)


def case_bans_are_refused_and_can_be_lifted():
    with start(CHAT) as server, Peak(server.pid) as peak, NatsClient(server.port(), user="mod", **{"pass": "p"}) as moderator:
        def body(number):
            return json.dumps({"identity": f"{ISSUER}#{number:900}", "duration": "1h"})

        inbox, errors = moderator.new_inbox(), []
        for first in range(0, 10_000, 500):
            moderator.send(b"".join(moderator.frame("$PIPIT.BAN", body(n), reply=inbox) for n in range(first, first + 500)))
            if errors := [error for _ in range(500) if (error := json.loads(moderator.answer(inbox).data).get("error"))]:
                break
        check(errors[0]["code"] == 503 and re.search(REFUSAL, errors[0]["description"])[1] == "the list of bans", errors[0])
        check(json.loads(moderator.request("$PIPIT.UNBAN", body(0)).data)["success"])
        peak.check_below(LIMIT)


def case_bans_of_one_account_leave_room_for_those_of_another():
    config = """bans_file: "@DIR@/bans.json", accounts {
      A { moderators: [a], users: [{ user: a, password: p }] }
      B { moderators: [b], users: [{ user: b, password: p }, { user: greedy, password: p }] } }
    """ + f'authorization {{ openid {{ issuer: "{ISSUER}", audience: chat, secret: "{SECRET}", account: A }} }}'
    with start(config) as server, ExitStack() as stack:
        a, b = (stack.enter_context(NatsClient(server.port(), user=user, **{"pass": "p"})) for user in "ab")
        inbox = a.new_inbox()
        for number in range(200):
            a.publish("$PIPIT.BAN", json.dumps({"identity": f"{ISSUER}#{number:900}", "duration": "1h"}), reply=inbox)
        check(all(json.loads(a.answer(inbox).data)["success"] for _ in range(200)))
        # Its subscriptions and those of the moderator take the account to its threshold.
        for user in ("greedy", "b"):
            client = stack.enter_context(closing(Client(server.port(), user=user, **{"pass": "p"})))
            client.send("\r\n".join(f"SUB {user}.{n}.{'x' * 2000} {n}" for n in range(2500)))
            check(any("memory_limit" in line for line in client.flush()))
        answer = json.loads(b.request("$PIPIT.BAN", json.dumps({"identity": "greedy", "duration": "1h"})).data)
        check(answer.get("success"), answer)


def case_unanswered_requests_to_another_account_leave_room_for_others():
    accounts = """accounts {
      S { users: [{user: s, password: p}], exports: [{service: mute}, {service: slow}] }
      A { users: [{user: a, password: p}], imports: [{service: {account: S, subject: mute}}] }
      B { users: [{user: b, password: p}], imports: [{service: {account: S, subject: slow}}] } }"""
    with start(accounts) as server, ExitStack() as stack, Peak(server.pid) as peak:
        service, a, b = (stack.enter_context(NatsClient(server.port(), user=user, **{"pass": "p"})) for user in "sab")
        service.subscribe("*")
        service.flush()
        inbox = b.new_inbox()
        b.publish("slow", reply=inbox)
        oldest = service.next().reply
        before = held(server)
        for _ in range(80):
            a.send(a.frame("mute", reply=b"r" * 2000) * 100)
            newest = [service.next() for _ in range(100)][-1].reply
        server.wait_log("no room for .* open requests to imported services: it holds")
        check(held(server) > before + 4 * MB)
        service.publish(oldest, "late")
        equal(b.answer(inbox).data, b"late")
        a.subscribe("r" * 2000)
        a.flush()
        service.publish(newest, "new")
        equal(a.next().data, b"new")
        peak.check_below(LIMIT)


def case_permits_are_charged():
    def held_by_connections(permissions):
        user = "u" * 1000
        config = f'authorization {{ users: [{{ user: {user}, password: p, permissions {{ {permissions} }} }}] }}'
        with start(config) as server, ExitStack() as stack:
            for _ in range(200):
                stack.enter_context(NatsClient(server.port(), user=user, **{"pass": "p"})).flush()
            return held(server)

    more = held_by_connections('publish: a, reply: ["_INBOX.>"]') - held_by_connections("publish: a")
    check(150_000 < more < 320_000, more)


def check_estimate(config, grow):
    """`grow(server, stack, numbers)` adds one thing for each number. The first ones warm the server up."""
    with start(config, 256 * MB) as server, ExitStack() as stack:
        grow(server, stack, range(100))
        before = held(server), anonymous_bytes(server.pid)
        grow(server, stack, range(100, 900))
        counted, real = held(server) - before[0], anonymous_bytes(server.pid) - before[1]
        print(f"# {grow.__name__}: {counted} counted, {real} real", flush=True)
        check(real * 0.97 < counted < real * 4 / 3, counted, "counted, and", real, "are real")


def subscribing(subject_of, each):
    def subscriptions(server, stack, numbers):
        client = stack.enter_context(closing(Client(server.port(), name="many")))
        equal(client.flush(), [])
        client.flush()  # an INFO follows the first PONG
        for number in numbers:
            client.send("\r\n".join(f"SUB {subject_of(n)} {n}" for n in range(number * each, (number + 1) * each)))
            equal(client.flush(), [])  # a backlog would add read buffers to the real size

    return subscriptions


def case_estimates_of_subscriptions():
    check_estimate("", subscribing(lambda n: f"orders.{n}.status.changed", 50))
    check_estimate("", subscribing(lambda _: "one.subject.for.all.of.them", 50))
    check_estimate("", subscribing(lambda n: f"{n // 2}{'.a' * 30}.{n}", 6))


def case_estimates_of_logins():
    def with_many_rooms(server, stack, numbers):
        for number in numbers:
            equal(log_in(stack.enter_context(closing(Client(server.port()))), token_of(number, rooms=40)), "PONG")

    def without_a_login(server, stack, numbers):
        for _ in numbers:
            stack.enter_context(NatsClient(server.port())).flush()

    def pages(server, stack, numbers):
        for _ in numbers:
            stack.enter_context(closing(WebClient(server.port("websocket clients"), name="page"))).flush()

    def devices(server, stack, numbers):
        for number in numbers:
            stack.enter_context(closing(Device(server.port("MQTT clients"), f"device {number}")))

    check_estimate("", pages)
    check_estimate('mqtt { listen: "127.0.0.1:-1" }', devices)
    check_estimate(CHAT, with_many_rooms)
    check_estimate("", without_a_login)


if __name__ == "__main__":
    run_cases(globals(), [each for each in sys.argv[2:] if each != "--full"], at_once=3)

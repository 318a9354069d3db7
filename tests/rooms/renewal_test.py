#!/usr/bin/env python3
"""Proves that a second CONNECT with `keep_subscriptions` keeps only what the new login allows, and that the old login can
still end while the new one is being decided. The test is the service of an auth callout, so it chooses when to answer.

    renewal_test.py PIPIT
"""
import base64
import json
import signal
import sys
import time

from tests.support.nats_client import NatsClient
from tests.support.nkeys import NO_LIMITS, jwt, key
from tests.support.server_process import Client, ServerProcess, check, equal, tap, wait_until

PIPIT = sys.argv[1]
ISSUER = key("A", 1)
REFUSED = "-ERR 'Authorization Violation'"
ONLY_ANSWERS = {"pub": {"allow": ["nothing"]}, "resp": {"max": 1, "ttl": 3600 * 10**9}}


def config(more=""):
    return f"""listen: "127.0.0.1:-1", http: "127.0.0.1:-1", reactors: 2, bans_file: "@DIR@/bans.json"
accounts {{
  AUTH {{ users: [{{ user: auth, password: p }}] }}
  APP {{ users: [{{ user: app, password: p }}], moderators: [app], presence {{ subjects: [a], grace: "0s" }} }}
  OTHER {{ users: [{{ user: other, password: p }}] }}
}}
authorization {{ timeout: 60, auth_callout {{ issuer: {ISSUER.public}, account: AUTH, auth_users: [auth, app, other] }} }}
{more}"""


class World(ServerProcess):
    """`ann` is logged in to APP, and subscribes to a and b. `app` and `other` are configured users of the two accounts."""

    def __init__(self):
        super().__init__(PIPIT, config())

    def start(self, nats=None, **claims):
        self.service, self.app, self.other = (NatsClient(self.ready().port(), user=name, **{"pass": "p"})
                                              for name in ("auth", "app", "other"))
        self.service.subscribe("$SYS.REQ.USER.AUTH")
        for client in (self.service, self.app, self.other):
            client.flush()
        self.ann = Client(self.port(), protocol=0, auth_token="first")
        self.answer(self.service.next(), nats, **claims)
        self.ann.send("SUB a 1\r\nSUB b 2")
        equal(self.ann.flush(), [])

    def connect_again(self, **fields):
        self.ann.send("CONNECT " + json.dumps({"user": "", "auth_token": "next", "keep_subscriptions": True} | fields))

    def renew(self, **fields):
        """Returns the question to the service."""
        self.connect_again(**fields)
        return self.service.next()

    def answer(self, question, nats=None, name="ann", aud="APP", **claims):
        """Refuses the login if `name` is None."""
        asked = json.loads(base64.urlsafe_b64decode(question.data.split(b".")[1] + b"=="))["nats"]
        user = jwt("user", ISSUER, asked["user_nkey"], NO_LIMITS | (nats or {}), name=name, aud=aud, **claims)
        self.service.publish(question.reply, jwt("authorization_response", ISSUER, asked["user_nkey"],
                                                 {"jwt": user} if name else {"error": "no"}, aud=asked["server_id"]["id"]))

    def publish(self):
        for client, data in ((self.app, "APP"), (self.other, "OTHER")):
            for subject in "ab":
                client.publish(subject, data)
            client.flush()

    def heard(self):
        """The lines that ann receives for messages to a and b in both accounts, up to a last message that she must receive."""
        self.ann.send("SUB end 9")
        equal(self.ann.flush(), [])
        self.publish()
        for client in (self.app, self.other):
            client.publish("end")
        lines = list(iter(self.ann.line, "MSG end 9 0"))
        self.ann.send("UNSUB 9")
        equal(self.ann.flush(), [""])
        return lines

    def entry(self):
        return next(each for each in self.json("/connz?auth=1")["connections"] if each["cid"] == self.ann.info["client_id"])

    def present(self):
        with NatsClient(self.port(), user="app", **{"pass": "p"}) as watcher:
            watcher.subscribe("$PIPIT.PRESENCE.a")
            return [person["id"] for person in json.loads(watcher.next().data)["present"]]

    def reload(self, more):
        self.config.write_text(config(more).replace("@DIR@", str(self.folder)))
        self.send(signal.SIGHUP)
        self.wait_log("Reloaded server configuration")

    def has_ended(self, *lines):
        equal(tuple(iter(self.ann.line, None)), lines)
        wait_until(lambda: self.present() == [])


A, B = ["MSG a 1 3", "APP"], ["MSG b 2 3", "APP"]


def test_no_message_is_lost_during_a_slow_login():
    with World() as world:
        world.start()
        question = world.renew(user="ben", **{"pass": "guess"})
        world.publish()
        equal([world.ann.line() for _ in A + B], A + B)
        equal([world.entry()["authorized_user"], world.present()], ["ann", ["callout#ann"]])
        world.answer(question)
        equal([world.heard(), world.entry()["subscriptions"], world.present()], [A + B, 2, ["callout#ann"]])


def test_the_field_applies_to_one_connect():
    with World() as world:
        world.start()
        world.answer(world.renew())
        world.ann.send('CONNECT {"user":"","auth_token":"third"}')
        world.answer(world.service.next())
        equal(world.heard(), [])


def test_new_permissions_end_and_filter_subscriptions():
    with World() as world:
        world.start()
        world.ann.send("SUB $PIPIT.PRESENCE.a 3")
        world.ann.expect("MSG $PIPIT.PRESENCE.a")
        world.ann.line()
        world.ann.send("UNSUB 1\r\nSUB * 4")
        world.answer(world.renew(), {"sub": {"deny": ["a"]}})
        errors = [line for line in world.ann.flush() if line.startswith("-ERR")]
        check(len(errors) == 1 and 'Subscription to "$PIPIT.PRESENCE.a"' in errors[0], errors)
        world.ann.send("UNSUB 2")
        equal(world.ann.flush(), [])
        world.publish()
        equal([world.ann.line(), world.ann.line(), world.entry()["subscriptions"]], ["MSG b 4 3", "APP", 1])


def test_a_lower_limit_of_subscriptions_closes_the_client():
    with World() as world:
        world.start()
        world.answer(world.renew(), {"subs": 2})
        equal([world.ann.flush(), world.entry()["subscriptions"]], [[], 2])
        world.answer(world.renew(), {"subs": 1})
        world.has_ended("-ERR 'maximum subscriptions exceeded'")


def test_another_user_or_account_keeps_nothing():
    for claims, account in (({"name": "ben"}, "APP"), ({"aud": "OTHER"}, "OTHER")):
        with World() as world:
            world.start()
            world.answer(world.renew(), **claims)
            equal([world.heard(), world.entry()["subscriptions"], world.entry()["account"]], [[], 0, account])
            wait_until(lambda: world.present() == [])
            world.ann.send("SUB b 2")
            equal(world.heard(), [f"MSG b 2 {len(account)}", account])


def test_only_the_same_user_may_answer_an_earlier_request():
    for claims, errors in (({}, 0), ({"name": "ben"}, 1), ({"aud": "OTHER"}, 1)):
        with World() as world:
            world.start(ONLY_ANSWERS)
            world.app.publish("b", reply="answer")
            equal([world.ann.line(), world.ann.line()], ["MSG b 2 answer 0", ""])
            world.answer(world.renew(), ONLY_ANSWERS, **claims)
            world.ann.send("PUB answer 0\r\n")
            equal(world.ann.flush(), ["-ERR 'Permissions Violation for Publish to \"answer\"'"] * errors)


def test_a_configured_user_keeps_nothing():
    with World() as world:
        world.start()
        for _ in range(2):  # first it becomes a configured user, and then it is one
            world.connect_again(user="app", auth_token="", **{"pass": "p"})
            equal([world.heard(), world.entry()["authorized_user"]], [[], "app"])
            world.ann.send("SUB a 1")


def test_no_credentials():
    with World() as world:
        world.start()
        world.ann.send('CONNECT {"keep_subscriptions":true}')  # the login stays as it is
        equal(world.heard(), A + B)
        world.answer(world.renew(auth_token=""), name=None)
        world.has_ended(REFUSED)


def test_a_refused_login_closes_the_client():
    with World() as world:
        world.start()
        world.answer(world.renew(), name=None)
        world.has_ended(REFUSED)


def test_the_old_login_expires_during_a_slow_login():
    with World() as world:
        world.ready().start(exp=int(time.time()) + 8)
        world.connect_again()
        world.has_ended("-ERR 'User Authentication Expired'")


def test_a_ban_during_a_slow_login():
    with World() as world:
        world.start()
        world.renew()
        world.app.request("$PIPIT.BAN", json.dumps({"identity": "callout#ann", "duration": "1h"}))
        world.has_ended("-ERR 'User Authentication Revoked'")


def test_a_reload_ends_the_old_login_during_a_slow_login():
    with World() as world:
        world.start()
        world.renew()
        world.reload("server_tags: [new]")
        world.has_ended()


if __name__ == "__main__":
    tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")], at_once=4)

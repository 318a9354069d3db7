#!/usr/bin/env python3
"""Rules of permissions that are spelled as topics. tests/admission has such a rule for every kind of login.

topic_rules_test.py PIPIT [CASE]
"""

import json
import sys

from tests.mqtt.home import MEMORY, Home, run_cases
from tests.support.nats_client import NatsClient
from tests.support.nkeys import NO_LIMITS, account_jwt, jwt, key
from tests.support.server_process import ServerProcess, check, equal

REFUSED = 0x87


def users(permissions, name="guest"):
    return "no_auth_user: admin\nauthorization " + json.dumps(
        {"users": [{"user": "admin"}, {"user": name, "password": "x", "permissions": permissions}]})


def case_a_filter_is_denied_to_mqtt_clients_only():
    deny = {"deny": ["secret/#", "home/+/alarm", "v1.5/+", "dev/{{name()}}/{{client_id()}}/#", "door/open"]}
    denied = ["secret", "secret/a/b", "home/hall/alarm", "v1.5/x", "dev/ann.b/one/x"]
    allowed = ["secrets", "home/hall/light", "v1/5/x", "dev/ann.b/two/x", "door/open"]
    with Home(top=users({"publish": deny, "subscribe": deny}, "ann.b")) as home:
        admin, guest = home.device(version=5), home.device("one", 5, user="ann.b", password="x")
        admin.publish("secret/kept", b"x", qos=1, retain=True)
        equal(guest.subscribe("secret/#", "#"), [REFUSED, 0])
        for topic in denied + allowed:
            admin.publish(topic)
        equal([message.topic for message in guest.take(len(allowed))], allowed)
        equal([topic for topic in denied + allowed if guest.publish(topic, qos=1) != REFUSED], allowed)
    with Home(top=users({"publish": {"deny": "secret/#"}}), store=MEMORY) as home:
        program = NatsClient(home.ready().port(), user="guest", **{"pass": "x"})
        program.subscribe("secret.a")
        program.publish("secret.a", b"x")
        equal(program.next().data, b"x")


def case_a_blank_is_in_the_topic_or_before_a_queue():
    with Home(top=users({"subscribe": {"deny": ["living room/#", "jobs/# workers"]}}), store=MEMORY) as home:
        guest = home.device(version=5, user="guest", password="x")
        equal(guest.subscribe("living room/lamp", "$share/workers/jobs/a", "$share/others/jobs/a"), [REFUSED, REFUSED, 0])


def case_the_value_of_a_template_makes_no_filter():
    # With the name filled in, the rule would read "+/_x".
    with Home(top=users({"publish": {"deny": "+{{name()}}"}}, " x"), store=MEMORY) as home:
        equal(home.device(version=5, user=" x", password="x").publish("a/_x", qos=1), 0)


def case_the_scope_of_a_signing_key_denies_the_topic_of_each_name():
    operator, account, signer, user = key("O", 1), key("A", 2), key("A", 3), key("U", 4)
    deny = {"deny": ["a/{{name()}}/#", "{{name()}}"]}
    scope = {"kind": "user_scope", "key": signer.public,
             "template": {**NO_LIMITS, "bearer_token": True, "pub": deny, "sub": deny}}
    top = f"""trusted_keys: [{operator.public}], resolver: MEMORY
        resolver_preload {{ {account.public}: {account_jwt(operator, account, {"signing_keys": [scope]})} }}"""
    with Home(top=top, store=MEMORY) as home:
        for name in ("ann", "ann.b@example.org", "b/+"):
            token = jwt("user", signer, user.public, {"issuer_account": account.public}, name=name)
            guest = home.device(version=5, user="any", password=token)
            own = "a/" + name.replace("+", "c")
            equal([guest.publish(topic, qos=1) for topic in (own, own + "/x", "a/other", "b/c")], [REFUSED, REFUSED, 0, 0])
            equal(guest.subscribe(own + "/x", "a/other"), [REFUSED, 0])


def case_warnings_name_the_subject_that_was_meant():
    for side, rule, words in (
        ("deny", "secret/#", 'only to MQTT clients; for all clients write "secret" and "secret.>"'),
        ("deny", "door/open", 'for the topic of MQTT write "door.open"'),
        ("deny", "a/#/b", "it is not valid"),
        ("deny", "#", 'write ">"'),
        ("allow", "home/+/v1.5", 'is read as a subject; for the topic of MQTT write "home.*.v1//5"'),
        ("allow", "a/{{claim(https://example.org/id)}}", 'write "a.{{claim(https://example.org/id)}}"'),
        *(("deny", rule, None) for rule in ("a.>", "home.1//5", "living/_room", "/.a./", "a./*", "a.{{claim(a/+/b)}}")),
    ):
        # Unlike a user's own permissions, these may have claims.
        config = "host: 127.0.0.1, accounts " + json.dumps({"A": {"default_permissions": {"publish": {side: rule}}}})
        with ServerProcess(sys.argv[1], config, ["-t"]) as checked:
            status, log = checked.end()
        equal((rule, status, len(log.splitlines())), (rule, 0, 2 if words else 1))
        check(not words or (words in log and f'"{rule}"' in log), log)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])

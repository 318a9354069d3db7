#!/usr/bin/env python3
"""`pipit import mosquitto.conf`: Pipit lets clients do what Mosquitto does with the same files, and never more.

import_test.py PIPIT [CASE]
"""

import json
import sys

from tests.mosquitto.imported import Imported, passwords, tls_lines
from tests.mqtt.device import Device
from tests.mqtt.home import run_cases
from tests.support.server_process import check, connected, equal

FILES = "password_file @/passwd\nacl_file @/acl\n"
ADMIN = "user admin\ntopic #\ntopic $app/#\n"


def case_the_rights_are_those_of_mosquitto():
    names = ["admin", "lamp", "two words", "ann.b", 'q"\\$HOME', "ü", "a+b", "unlisted", "all"]
    acl = f"""topic read public/#
        {ADMIN}user lamp
        topic write home/+/state
        topic read home/#
        topic deny home/safe/#
        topic readwrite living room/1.5
        user two words
        topic read
        topic /lead//gap/
        user q"\\$HOME
        topic odd/"\\$HOME/*/>
        topic %u/%c
        user all
        topic #
        user lamp
        topic $app/lamp
        pattern user/%u/#
        pattern write id/dev-%c
        pattern read news/+
        pattern deny user/%u/secret
        """.replace("        ", "")
    topics = ["public", "public/x", "home", "home/a/state", "home/safe", "home/safe/state", "living room/1.5", "read",
              "living room/1/5", "/lead//gap/", "lead/gap", 'odd/"\\$HOME/*/>', 'odd/"\\$HOME/a/b', "%u/%c", "$app/lamp",
              "$app/other", "id/dev-one", "id/dev-t.w o", "news/x", "news/x/y", "user/ann/b", "user/(anonymous)",
              *(f"user/{name}{tail}" for name in names if "+" not in name for tail in ("", "/x", "/secret"))]  # fmt: skip
    imported = Imported("listener 0 @/a\nallow_anonymous true\n" + FILES, passwd=passwords(*names), acl=acl)
    clients = [("a", name, client_id) for name in (*names[1:], None, "stranger") for client_id in ("one", "t.w o")]
    equal(imported.lost_rights([*clients, ("a", "lamp", "one", "wrong"), ("a", "(anonymous)")], topics), set())
    equal((imported.status, list(imported.sections)), (0, ["Where Pipit differs"]))


def case_what_permissions_cannot_express_allows_less():
    acl = ADMIN + ("user lamp\ntopic {{name()}}\ntopic own/+/a\ntopic text/#\ntopic deny text/{{client_id()}}\n"
                   "pattern own/%u/#\npattern deny own/%c/#\npattern brace/#\npattern deny brace/{%c}\n")  # fmt: skip
    imported = Imported("listener 0 @/a\n" + FILES, passwd=passwords("admin", "lamp", "a/b"), acl=acl)
    clients = [("a", user, client_id) for user in ("lamp", "a/b") for client_id in ("one", "lamp/x", "a")]
    topics = ["lamp", "{{name()}}", "text/{{client_id()}}", "text/one", "own/one/a", "own/lamp/x", "own/a/b", "brace/{one}"]
    check(imported.lost_rights(clients, topics))
    equal((imported.status, imported.named), (1, ["acl:10", "acl:12", "acl:5", "acl:8", "acl:9"]))


def case_each_listener_keeps_its_restrictions():
    conf = ("per_listener_settings true\nlistener 0 @/a\n" + FILES
            + "listener 0 @/open\nallow_anonymous true\n"
            + "listener 0 @/guests\nallow_anonymous true\n" + FILES
            + "listener 0 @/others\npassword_file @/other\n"
            + "listener 0 @/mounted\nmount_point below/\nallow_anonymous true\n"
            + "listener 0 @/closed\n")  # fmt: skip
    imported = Imported(conf, passwd=passwords("admin", "lamp"), other=passwords("guest"),
                        acl=f"topic read x\n{ADMIN}user lamp\ntopic y\n")  # fmt: skip
    users = (None, "lamp", "guest", "(anonymous)", "(anonymous 2)")
    sockets = ("a", "open", "guests", "others", "mounted", "closed")
    lost = imported.lost_rights([(socket, user) for socket in sockets for user in users], ["x", "y"])
    equal({socket for (socket, _), _, _ in lost}, {"others", "mounted"})
    equal(imported.named, [f"mosquitto.conf:{number}" for number in (11, 13, 14, 16)])


def case_users_without_a_valid_hash_are_left_out():
    passwd = passwords("admin", "lamp") + "plain:x\nempty:\nbare\nshort:$6$YQ==$YQ==\n" + passwords("", "lamp")
    imported = Imported("listener 0 @/a\n" + FILES, passwd=passwd, acl=ADMIN + "user lamp\ntopic x\nuser plain\ntopic x\n")
    clients = [("a", user, "", password) for user in ("lamp", "plain", "empty", "bare") for password in ("x", None)]
    equal(imported.lost_rights(clients, ["x"]), set())
    equal(imported.named, ["acl:6", "acl:7", *(f"passwd:{number}" for number in range(2, 8))])


def case_the_users_are_no_nats_clients_and_a_plugin_lets_nobody_in():
    for more in ("", "plugin /lib/security.so\n", "clientid_prefixes own-\n"):
        imported = Imported("listener 1883\nallow_anonymous true\npassword_file @/passwd\n" + more, passwd=passwords("lamp"))
        with imported.pipit() as server:
            for user in (None, "lamp", "(nobody)"):
                device = Device(server.port("MQTT clients"), user=user, password=user and "x", expect=None)
                equal((user, device.connack()[1] == 0), (user, not more and user != "(nobody)"))
                with connected(server.port()) as line:
                    line.sendall(b"CONNECT %s\r\nPING\r\n" % json.dumps({"user": user or "", "pass": "x" if user == "lamp" else ""}).encode())
                    answers = line.makefile("rb")
                    answers.readline()
                    equal(answers.readline(), b"-ERR 'Authorization Violation'\r\n")


def case_names_without_a_password_hold_on_their_listener_only():
    conf = ("per_listener_settings true\nlistener 0 @/a\n" + FILES
            + "listener 0 @/open\nallow_anonymous true\nacl_file @/open.acl\n"
            + "listener 0 @/tls\nacl_file @/tls.acl\nuse_identity_as_username true\n" + tls_lines())  # fmt: skip
    acls = {"acl": ADMIN, "open.acl": "user guest\ntopic x\n", "tls.acl": "user lamp\ntopic y\n"}
    imported = Imported(conf, passwd=passwords("admin"), **acls)
    clients = [(socket, user, "", password, "lamp" if socket == "tls" else None)
               for socket in ("a", "open", "tls") for user in ("admin", "guest", "lamp") for password in ("x", None)]  # fmt: skip
    equal(imported.lost_rights(clients, ["x", "y", "z"]), set())
    equal((imported.status, list(imported.sections)), (0, ["Where Pipit differs"]))


def case_a_client_without_a_name_cannot_have_it_as_its_id():
    imported = Imported("listener 0 @/a\nallow_anonymous true\nuse_username_as_clientid true\n")
    equal(imported.lost_rights([("a", None), ("a", "lamp")], ["x"]), set())


def case_settings_and_included_files_also_as_windows_saves_them():
    conf = ("persistence true\npersistence_location @/\nlog_dest stdout\nmessage_size_limit 100000000\n"
            "persistent_client_expiration 2w\nmax_queued_messages 7\ninclude_dir @/conf.d\n")  # fmt: skip
    files = {"conf.d/B.conf": "protocol websockets\nconnection up\nremote_password secret",
             "conf.d/a.conf": "listener 1883 ::1\nlistener 9001 # pages\n" + FILES, "conf.d/README": "text",
             "passwd": passwords("ü"), "acl": "user ü\ntopic ü/#\n"}  # fmt: skip
    plain = Imported(conf, **files)
    equal(plain.named, ["conf.d/B.conf:2", "conf.d/B.conf:3", "mosquitto.conf:3"])
    check("secret" not in plain.log + plain.text, plain.log)
    for part in ('store_dir: "@/pipit"', "max_payload: 100000000", '"336h"', "max_queued_messages: 7", '"[::1]:1883"',
                 'websocket\n    listen: "0.0.0.0:9001"', '["MQTT", "MQTT_WS"]'):  # fmt: skip
        check(part in plain.text, part, plain.text)
    with plain.pipit() as server:
        Device(server.port("MQTT clients"), user="ü", password="x")
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        saved = Imported(conf, lambda text, encoding=encoding: text.replace("\n", "\r\n").encode(encoding), **files)
        equal((saved.text, saved.log), (plain.text, plain.log))
    saved = Imported(conf, lambda text: text.encode("cp1252"), **files)
    equal((saved.status, saved.text), (2, ""))
    check("@/passwd:1: error: the file is not valid UTF-8" in saved.log, saved.log)


def case_without_a_listener_only_this_machine_is_served():
    imported = Imported("")
    check('listen: "127.0.0.1:1883"' in imported.text, imported.text)
    with imported.pipit() as server:
        Device(server.port("MQTT clients"))
        Device(server.port("MQTT clients"), user="device", password="preset")


def case_files_of_a_container_are_found_beside_the_configuration():
    imported = Imported("listener 1883\npassword_file C:\\no such\\passwd\n", passwd=passwords("lamp"))
    equal((imported.status, imported.named, '"lamp"' in imported.text), (1, ["mosquitto.conf:2"], True))


def case_nothing_is_printed_if_a_restriction_may_be_missed():
    for conf, acl, error in (
        ("acl_fiel @/acl\n", "", "mosquitto.conf:1: error: this is not an option"),
        ("acl_file @/gone\n", "", "gone: error: cannot be read: No such file"),
        ("include_dir @/gone\n", "", "mosquitto.conf:1: error: cannot read"),
        ("allow_anonymous no\n", "", "mosquitto.conf:1: error: allow_anonymous needs true or false"),
        ("listener 70000\n", "", "mosquitto.conf:1: error: listener needs a number"),
        ("acl_file @/acl\nacl_file @/acl\n", "", "mosquitto.conf:2: error: acl_file needs to be given only once"),
        ("acl_file @/acl\nper_listener_settings true\n", "", "mosquitto.conf:2: error: per_listener_settings needs"),
        ("acl_file @/acl\n", "topic #\ntopic denied a\n", 'acl:2: error: "denied" is not read, write'),
        ("acl_file @/acl\n", "topic deny a/#/b\n", 'acl:1: error: "a/#/b" is not a valid topic filter'),
        ("acl_file @/acl\n", "user\ntopic #\n", "acl:1: error: expected `user NAME`"),
        ("listener 1883\ncrlfile @/acl\n", "", "error: none of the listeners can be imported"),
    ):
        imported = Imported(conf, acl=acl)
        equal((conf, imported.status, imported.text), (conf, 2, ""))
        check(error in imported.log, imported.log)


if __name__ == "__main__":
    run_cases(globals(), sys.argv[2:])

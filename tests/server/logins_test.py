#!/usr/bin/env python3
"""Proves that logins which rest on more than a CONNECT end as in the genuine nats-server: cookies of a
WebSocket, and certificates that name a user. The same clients meet both servers.

    logins_test.py PIPIT     genuine: $NATS_SERVER, else nats-server on the PATH
"""
import ssl
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.server_process import (
    Client,
    ServerProcess,
    WebClient,
    WebSocket,
    beside_genuine,
    check,
    equal,
    tap,
    told_alike,
)

PIPIT = str(Path(sys.argv[1]).resolve())
SERVERS = beside_genuine(PIPIT, minor=14)

HEAD = 'listen: "127.0.0.1:-1", http: "127.0.0.1:-1"\n'
REFUSED = "-ERR 'Authorization Violation'"
FOLDER = tempfile.TemporaryDirectory(prefix="pipit-logins-")  # pylint: disable=consider-using-with


def outcome(client, server):
    """Who the client is for the server, or how it was refused."""
    client.send("PING")
    line = client.line()
    if line != "PONG":
        return line
    shown = server.json("/connz?auth=1&sort=cid")["connections"][-1].get("authorized_user")
    client.close()
    return shown


COOKIES = [
    (["Cookie: u=ann; p=canary-ann"], {}, "ann"),
    (["Cookie: u=ann; p=canary-ann"], {"user": "bob", "pass": "canary-bob"}, "bob"),
    # What CONNECT says counts, and is filled up from the cookies.
    (["Cookie: u=ann; p=canary-ann"], {"user": "bob"}, REFUSED),
    (["Cookie: u=ann; p=canary-ann"], {"pass": "guess"}, REFUSED),
    (["Cookie: u=ann"], {"pass": "canary-ann"}, "ann"),
    (["Cookie: a=b", "Cookie: u=ann", "Cookie: p=canary-ann"], {}, "ann"),
    (['Cookie: u="ann"; p=canary-ann; other'], {}, "ann"),
    (["Cookie: u=bob; u=ann; p=canary-ann"], {}, "ann"),
    (["Cookie: U=ann; p=canary-ann"], {}, REFUSED),
    (["Cookie: u =ann;p=canary-ann;"], {}, "ann"),
    (["Cookie: u=ann; p=canary-ann\\"], {}, REFUSED),
    ([], {"user": "ann", "pass": "canary-ann"}, "ann"),
    ([], {}, REFUSED),
]


def cookies(binary):
    config = HEAD + """
        authorization { users: [ { user: ann, password: canary-ann }, { user: bob, password: canary-bob } ] }
        websocket { listen: "127.0.0.1:-1", no_tls: true, user_cookie: u, pass_cookie: p, token_cookie: t }"""
    with ServerProcess(binary, config=config, args=["-DV"]) as server:
        port = server.ready().port("websocket clients")
        told = [outcome(WebClient(port, headers, name="x", **connect), server) for headers, connect, _ in COOKIES]
        # They are for WebSockets only.
        told.append(outcome(Client(server.port(), name="x"), server))
        pages = [server.get(path)[2] for path in ("/varz", "/connz?auth=1&state=any&subs=detail")]
        _, log = server.stop()
        check("canary" not in log + "".join(pages), "a secret shows")
        return told


def test_cookies():
    equal(told_alike(SERVERS, cookies), [expected for _, _, expected in COOKIES] + [REFUSED])


def token_cookie(binary):
    config = HEAD + """authorization { token: canary }
        websocket { listen: "127.0.0.1:-1", no_tls: true, token_cookie: t }"""
    with ServerProcess(binary, config=config) as server:
        port = server.ready().port("websocket clients")
        clients = [WebClient(port, [f"Cookie: t={value}"], name="x", **connect)
                   for value, connect in (("canary", {}), ("guess", {}), ("guess", {"auth_token": "canary"}))]
        for client in clients:
            client.send("PING")
        return [client.line() for client in clients]


def test_token_cookie():
    equal(told_alike(SERVERS, token_cookie), ["PONG", REFUSED, "PONG"])


def among_other_cookies(binary):
    config = HEAD + """websocket { listen: "127.0.0.1:-1", no_tls: true, user_cookie: u, pass_cookie: p }
        authorization { users: [ { user: joe, password: " x " } ] }"""
    others = "; ".join(f"other{number}={'x' * 4000}" for number in range(5))
    with ServerProcess(binary, config=config) as server:
        port = server.ready().port("websocket clients")
        return WebClient(port, [f'Cookie: u=joe; {others}; p=" x "'], protocol=0).flush()


def test_other_cookies_do_not_count():
    equal(told_alike(SERVERS, among_other_cookies), [])


def test_cookies_have_a_limit():
    config = HEAD + 'websocket { listen: "127.0.0.1:-1", no_tls: true, token_cookie: t }'
    with ServerProcess(PIPIT, config=config) as server:
        port = server.ready().port("websocket clients")
        equal(WebSocket(port, ["Cookie: t=" + "x" * 15_000]).status, "HTTP/1.1 101 Switching Protocols")
        equal(WebSocket(port, ["Cookie: t=" + "x" * 17_000]).status,
              "HTTP/1.1 431 Request Header Fields Too Large")


def refused_config(binary):
    config = HEAD + 'websocket { listen: "127.0.0.1:-1", no_tls: true, jwt_cookie: j }'
    code, log = ServerProcess(binary, config=config).end()
    return code, 'is required for JWT authentication via cookie "j"' in log


def test_jwt_cookie_needs_operators():
    equal(told_alike(SERVERS, refused_config), (1, True))


def certificate(name, subject, *more):
    """Files NAME.pem and NAME.key, signed by the authority "ca" but for that itself."""
    base, ca = Path(FOLDER.name) / name, Path(FOLDER.name) / "ca"
    signed = [] if name == "ca" else ["-CA", f"{ca}.pem", "-CAkey", f"{ca}.key"]
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-utf8", "-keyout", f"{base}.key", "-out", f"{base}.pem", "-days", "2", "-subj", subject, *signed,
                    *(word for line in more for word in ("-addext", line))], check=True, capture_output=True)
    return base


# Subject, other names, and as whom the client comes in.
CERTIFICATES = [
    ("/O=Acme/CN=a", "email:ann@acme.org,DNS:bob.acme.org", "ann@acme.org"),
    ("/O=Acme/CN=b", "email:nobody@acme.org,DNS:bob.acme.org", "bob.acme.org"),
    ("/O=Acme/CN=c", "URI:spiffe://acme/cid", "spiffe://acme/cid"),
    ("/O=Acme/OU=Dev/CN=dan", "DNS:nobody", "CN=dan,OU=Dev,O=Acme"),
    ("/CN=eve/OU=Dev/O=Acme", "DNS:nobody", "CN=eve,OU=Dev,O=Acme"),  # reordered
    ("/DC=org/DC=acme/CN=fay", "DNS:nobody", "CN=fay,DC=acme,DC=org"),
    ("/O=Acme\\, Inc./CN=gus", "DNS:nobody", "CN=gus,O=Acme\\, Inc."),
    ("/O=Acme/CN=hal+OU=Dev", "DNS:nobody", "CN=hal+OU=Dev,O=Acme"),
    # None of these is one of them.
    ("/CN=dan,OU=Dev,O=Acme", "DNS:nobody", REFUSED),
    ("/O=Acme/OU=Dev/OU=Dev/CN=dan", "DNS:nobody", REFUSED),
    ("/O=Acme/OU=Dev/CN=Dan", "DNS:nobody", REFUSED),
    ("/O=Acme/CN=pat", "DNS:nobody", REFUSED),  # has a password besides
    ("/O=Acme/CN=web", "DNS:nobody", REFUSED),  # may not come this way
]


def mapped(binary):
    names = [name for _, _, name in CERTIFICATES if name != REFUSED]
    users = "\n".join(f'{{ user: "{name}" }}'.replace("\\", "\\\\") for name in names)
    folder = FOLDER.name
    config = HEAD + f"""
        tls {{ cert_file: "{folder}/server.pem", key_file: "{folder}/server.key", ca_file: "{folder}/ca.pem"
               verify_and_map: true }}
        websocket {{ listen: "127.0.0.1:-1", no_tls: true }}
        authorization {{ users: [
            {users}
            {{ user: "CN=pat,O=Acme", password: x }}
            {{ user: "CN=web,O=Acme", connection_types: [websocket] }}
        ] }}"""
    with ServerProcess(binary, config=config) as server:
        server.ready()
        told = []
        for number, _ in enumerate(CERTIFICATES):
            told.append(outcome(secure(server.port(), f"client{number}"), server))
        told.append(outcome(secure(server.port(), "client11", **{"pass": "x"}), server))
        told.append(outcome(secure(server.port(), "client0", user="bob.acme.org"), server))
        # Where no certificate speaks for them, an empty password does not either.
        for name in ("ann@acme.org", "CN=web,O=Acme"):
            told.append(outcome(WebClient(server.port("websocket clients"), user=name), server))
        return told


def tls_of(name):
    context = ssl.create_default_context(cafile=f"{FOLDER.name}/ca.pem")
    context.load_cert_chain(f"{FOLDER.name}/{name}.pem", f"{FOLDER.name}/{name}.key")
    return context


def secure(port, name, **connect):
    client = Client(port)
    client.socket = tls_of(name).wrap_socket(client.socket, server_hostname="localhost")
    client.send('CONNECT {"verbose":false' + "".join(f',"{key}":"{value}"' for key, value in connect.items()) + "}")
    return client


def test_certificates_name_users():
    certificate("ca", "/CN=authority", "keyUsage=keyCertSign")
    certificate("server", "/CN=server", "subjectAltName=DNS:localhost", "basicConstraints=CA:FALSE")
    for number, (subject, others, _) in enumerate(CERTIFICATES):
        certificate(f"client{number}", subject, f"subjectAltName={others}")
    equal(told_alike(SERVERS, mapped), [name for _, _, name in CERTIFICATES] +
          ["CN=pat,O=Acme", "ann@acme.org", REFUSED, "CN=web,O=Acme"])


def mapped_on_the_web(binary):
    folder = FOLDER.name
    config = HEAD + f"""
        websocket {{ listen: "127.0.0.1:-1", user_cookie: u, pass_cookie: p
          tls {{ cert_file: "{folder}/server.pem", key_file: "{folder}/server.key", ca_file: "{folder}/ca.pem"
                 verify_and_map: true }} }}
        authorization {{ users: [
            {{ user: "ann@acme.org", permissions {{ publish: "a" }} }}, {{ user: "CN=dan,OU=Dev,O=Acme" }}
            {{ user: "CN=pat,O=Acme", password: x }}, {{ user: "bob.acme.org", connection_types: [standard] }}
            {{ user: "CN=web,O=Acme", connection_types: [websocket] }}, {{ user: joe, password: x }}
        ] }}"""
    with ServerProcess(binary, config=config) as server:
        port = server.ready().port("websocket clients")

        def enter(number, headers=(), **connect):
            return WebClient(port, headers, tls_of(f"client{number}"), name="x", **connect)

        ann = enter(0)
        ann.send("PUB b 0\r\n")
        told = [ann.flush(), *(outcome(enter(number), server) for number in (3, 1, 2, 11, 12))]
        told.append(outcome(enter(11, **{"pass": "x"}), server))
        told.append(outcome(enter(11, ["Cookie: p=x"]), server))
        # Whoever has a certificate is the one it names, with the password of that one.
        told.append(outcome(enter(0, ["Cookie: u=joe; p=x"]), server))
        told.append(outcome(enter(0, user="joe", **{"pass": "x"}), server))
        # Without one, the other port asks for a password.
        for user, password in (("ann@acme.org", ""), ("CN=dan,OU=Dev,O=Acme", ""), ("joe", "x")):
            told.append(outcome(Client(server.port(), user=user, **{"pass": password}), server))
        try:
            context = ssl.create_default_context(cafile=f"{folder}/ca.pem")
            told.append(WebClient(port, tls=context, user="joe", **{"pass": "x"}).info)
        except OSError:
            told.append("no certificate")
        return told


def test_certificates_name_users_on_the_web():
    equal(told_alike(SERVERS, mapped_on_the_web), [
        ["-ERR 'Permissions Violation for Publish to \"b\"'"], "CN=dan,OU=Dev,O=Acme", REFUSED, REFUSED, REFUSED,
        "CN=web,O=Acme", "CN=pat,O=Acme", "CN=pat,O=Acme", *[REFUSED] * 4, "joe", "no certificate"])


if __name__ == "__main__":
    tap([(name[5:], case) for name, case in list(globals().items()) if name.startswith("test_")])
    FOLDER.cleanup()

#!/usr/bin/env python3
"""Proves that in operator mode a Pipit with a `full` or `cache` resolver gets the JWTs of accounts from its hub: when
their first user comes, and after the link was down. The hub is a Pipit, and a genuine server.

    hub_accounts_test.py PIPIT [CASE]     genuine: $NATS_SERVER, else nats-server on the PATH
"""

import contextlib
import json
import time

from tests.leaf.joined import JOINED, PIPIT, await_links, cases, leaf_port, meet
from tests.support.line import Line
from tests.support.nats_client import NatsClient
from tests.support.nkeys import account_jwt, credentials, jwt, key, user_jwt
from tests.support.server_process import Client, ServerProcess, beside_genuine, check, equal, tap, wait_until

OPERATOR, STRANGER = key("O", 1), key("O", 2)
SYSTEM, SHOP, PRICES, NOBODY = (key("A", number) for number in range(1, 5))
USER = key("U", 1)
PAST = int(time.time()) - 100
ANSWERS_EVERY_LOOKUP = 10  # nats-server 2.9 is silent about an account that it does not know
HAS_TOMBSTONES = 15  # from 2.15.4 on
REFUSED = "-ERR 'Authorization Violation'"
SHOP_JWT = account_jwt(OPERATOR, SHOP, iat=PAST)
REVOKING_JWT = account_jwt(OPERATOR, SHOP, {"revocations": {USER.public: PAST + 1}}, iat=PAST + 1)
PRICES_JWT = account_jwt(OPERATOR, PRICES, {"exports": [{"subject": "price", "type": "service"}]}, iat=PAST)
IMPORTS = {"imports": [{"subject": "price", "account": PRICES.public, "type": "service"}]}
COMMON = f"""
listen: "127.0.0.1:-1", http: "127.0.0.1:-1", system_account: {SYSTEM.public}
operator: {jwt("operator", OPERATOR, OPERATOR.public)}
authorization {{ timeout: 60 }}
"""
SYSTEM_JWT = account_jwt(OPERATOR, SYSTEM)


def bearer(account):
    return user_jwt(account, USER, {"bearer_token": True}, iat=PAST)


def config(resolver, accounts):
    tokens = "\n".join(f"{account.public}: {token}" for account, token in {SYSTEM: SYSTEM_JWT, **accounts}.items())
    return f'{COMMON}resolver {{ dir: "@DIR@/jwt", {resolver} }}\nresolver_preload {{ {tokens} }}\n'


def log_in(server, account):
    """PONG, an error, or None if the server closes the connection without one."""
    with contextlib.closing(Client(server.port(), jwt=bearer(account))) as client:
        client.send("PING")
        return client.line()


class Pair:
    """A hub, a front that has joined its system account, the line between them, and an administrator at the hub."""

    def __init__(self, stack, binary, resolver, at_hub, at_front=None, more=""):
        listener = 'server_name: hub, leafnodes { listen: "127.0.0.1:-1", no_advertise: true }'
        hub_config = config("type: full, allow_delete: true", at_hub) + listener
        self.hub = stack.enter_context(ServerProcess(binary, config=hub_config)).ready()
        self.line = stack.enter_context(Line(leaf_port(self.hub)))
        login = self.hub.folder / "system.creds"
        login.write_text(credentials(user_jwt(SYSTEM, USER), USER))
        remote = f"""server_name: front, reactors: 2, leafnodes {{ reconnect: "100ms", remotes [ {{
            url: "nats://127.0.0.1:{self.line.port}", account: {SYSTEM.public}, credentials: "{login}"
            ignore_discovered_servers: true }} ] }}\n"""
        self.front = stack.enter_context(ServerProcess(PIPIT, config=config(resolver, at_front or {}) + remote + more))
        await_links(self.front)
        self.admin = stack.enter_context(NatsClient(self.hub.port(), jwt=bearer(SYSTEM)))
        with NatsClient(self.front.port(), jwt=bearer(SYSTEM)) as near:
            meet(near, self.admin)
            meet(self.admin, near)

    def push(self, token, verb="UPDATE"):
        answer = json.loads(self.admin.request(f"$SYS.REQ.CLAIMS.{verb}", token).data)
        check("error" not in answer, answer)

    def stored(self, account):
        """The JWT in the front's directory, or None."""
        with contextlib.suppress(FileNotFoundError):
            return (self.front.folder / "jwt" / f"{account.public}.jwt").read_text()
        return None


def pairs(at_hub, at_front=None, types=("cache", "full"), timeout="60s", more="", minor=9):
    for binary in beside_genuine(PIPIT, minor):
        for kind in types:
            with contextlib.ExitStack() as stack:
                yield Pair(stack, binary, f'type: {kind}, timeout: "{timeout}"', at_hub, at_front, more)


def test_an_account_comes_with_those_that_it_imports_from():
    for pair in pairs({SHOP: account_jwt(OPERATOR, SHOP, IMPORTS), PRICES: PRICES_JWT}):
        with NatsClient(pair.front.port(), jwt=bearer(SHOP)) as shop:
            shop.flush()
            equal(pair.stored(PRICES), PRICES_JWT)
            with NatsClient(pair.front.port(), jwt=bearer(PRICES)) as prices:
                prices.subscribe("price")
                prices.flush()
                shop.publish("price", "tea", reply=shop.new_inbox())
                equal(prices.next().data, b"tea")


def test_an_account_that_nobody_has():
    for pair in pairs({}, minor=ANSWERS_EVERY_LOOKUP):
        equal(log_in(pair.front, NOBODY), REFUSED)


def test_a_new_import_of_a_known_account():
    for pair in pairs({SHOP: SHOP_JWT, PRICES: PRICES_JWT}, types=["cache"]):
        equal(log_in(pair.front, SHOP), "PONG")
        equal(pair.stored(PRICES), None)
        pair.push(account_jwt(OPERATOR, SHOP, IMPORTS))
        wait_until(lambda pair=pair: pair.stored(PRICES) == PRICES_JWT)


def test_a_missed_revocation():
    for pair in pairs({SHOP: SHOP_JWT}):
        page = Client(pair.front.port(), jwt=bearer(SHOP))
        page.flush()
        pair.line.cut()
        pair.push(REVOKING_JWT)
        equal(log_in(pair.front, SHOP), "PONG")
        pair.line.heal()
        check("-ERR 'User Authentication Revoked'" in iter(page.line, None))
        equal(log_in(pair.front, SHOP), REFUSED)


def test_a_revocation_for_a_cached_account_that_nobody_has_used():
    for pair in pairs({SHOP: SHOP_JWT}, {SHOP: SHOP_JWT}, types=["cache"]):
        pair.push(REVOKING_JWT)
        wait_until(lambda pair=pair: pair.stored(SHOP) == REVOKING_JWT)
        equal(log_in(pair.front, SHOP), REFUSED)


def test_older_and_untrusted_jwts_are_ignored():
    """The administrator answers in place of a resolver."""
    for pair in pairs({SHOP: SHOP_JWT}, {SHOP: REVOKING_JWT}, types=["cache"]):
        pair.admin.subscribe(f"$SYS.REQ.ACCOUNT.{NOBODY.public}.CLAIMS.LOOKUP")
        pair.admin.flush()
        with contextlib.closing(Client(pair.front.port(), jwt=bearer(NOBODY))) as client:
            reply = pair.admin.next().reply
            pair.admin.publish(reply, account_jwt(STRANGER, NOBODY))
            pair.admin.publish(reply, PRICES_JWT)
            pair.admin.publish(reply.replace(NOBODY.public.encode(), SHOP.public.encode()), SHOP_JWT)
            equal(client.line(), REFUSED)
        # A late answer counts, and shows that those before it have been read.
        pair.admin.publish(reply, account_jwt(OPERATOR, NOBODY))
        wait_until(lambda pair=pair: log_in(pair.front, NOBODY) == "PONG")
        equal([pair.stored(SHOP), pair.stored(PRICES)], [REVOKING_JWT, None])


def test_a_jwt_of_the_same_second_undoes_no_revocation():
    revoking = account_jwt(OPERATOR, SHOP, {"revocations": {USER.public: PAST + 1}}, iat=PAST)
    for at_hub, at_front in ((SHOP_JWT, revoking), (revoking, SHOP_JWT)):
        for pair in pairs({SHOP: at_hub}, {SHOP: at_front}, types=["cache"]):
            pair.admin.subscribe(f"$SYS.REQ.ACCOUNT.{NOBODY.public}.CLAIMS.LOOKUP")
            pair.admin.flush()
            with contextlib.closing(Client(pair.front.port(), jwt=bearer(NOBODY))):
                reply = pair.admin.next().reply
            pair.admin.publish(reply.replace(NOBODY.public.encode(), SHOP.public.encode()), at_hub)
            pair.admin.publish(reply, account_jwt(OPERATOR, NOBODY))  # shows that the answer before it has been read
            wait_until(lambda pair=pair: pair.stored(NOBODY))
            equal([pair.stored(SHOP), log_in(pair.front, SHOP)], [revoking, REFUSED])


def test_a_stored_account_does_not_wait_for_what_it_imports_from():
    """The lookup would outlast the time for the login."""
    importing = account_jwt(OPERATOR, SHOP, IMPORTS)
    for pair in pairs({PRICES: PRICES_JWT}, {SHOP: importing}, types=["cache"], timeout="600s"):
        pair.line.cut()
        equal(log_in(pair.front, SHOP), "PONG")
        pair.line.heal()
        wait_until(lambda pair=pair: pair.stored(PRICES) == PRICES_JWT)


def test_a_client_may_try_again_while_the_hub_is_away():
    for pair in pairs({SHOP: SHOP_JWT}, types=["cache"], timeout="200ms"):
        pair.line.cut()
        equal(log_in(pair.front, SHOP), None)
        pair.line.heal()
        pair.front.wait_log(JOINED, 2)
        wait_until(lambda pair=pair: log_in(pair.front, SHOP) == "PONG")


def test_a_deleted_account_leaves_a_cache():
    for pair in pairs({SHOP: SHOP_JWT}, types=["cache"], minor=ANSWERS_EVERY_LOOKUP):
        equal(log_in(pair.front, SHOP), "PONG")
        pair.push(jwt("", OPERATOR, OPERATOR.public, {"accounts": [SHOP.public]}), "DELETE")
        wait_until(lambda pair=pair: log_in(pair.front, SHOP) == REFUSED)


def test_an_account_that_was_deleted_while_the_link_was_down_leaves_a_cache():
    """A preloaded account stays, although the hub does not know it. So does one whose file the hub cannot read."""
    local = {NOBODY: account_jwt(OPERATOR, NOBODY)}
    at_hub = {SHOP: SHOP_JWT, PRICES: PRICES_JWT}
    for pair in pairs(at_hub, local, types=["cache"], timeout="5s", minor=ANSWERS_EVERY_LOOKUP):
        equal([log_in(pair.front, account) for account in (SHOP, PRICES, NOBODY)], ["PONG"] * 3)
        pair.line.cut()
        unreadable = pair.hub.folder / "jwt" / f"{PRICES.public}.jwt"
        unreadable.unlink()
        unreadable.mkdir()
        pair.push(jwt("", OPERATOR, OPERATOR.public, {"accounts": [SHOP.public]}), "DELETE")
        pair.line.heal()
        pair.front.wait_log(f"the hub does not know the account {SHOP.public} any more")
        equal([log_in(pair.front, account) for account in (SHOP, PRICES, NOBODY)], [REFUSED, "PONG", "PONG"])


def deletion(account, signer=OPERATOR, **claims):
    return jwt("", signer, signer.public, {"accounts": [account.public]}, **claims)


def test_an_account_that_was_deleted_while_the_link_was_down_leaves_a_full_directory():
    """Neither its preloaded JWT nor a restart brings it back, but a newer JWT does."""
    for pair in pairs({SHOP: SHOP_JWT}, {SHOP: SHOP_JWT}, types=["full, allow_delete: true"], minor=HAS_TOMBSTONES):
        with contextlib.closing(Client(pair.front.port(), jwt=bearer(SHOP))) as page:
            page.flush()
            pair.line.cut()
            pair.push(deletion(SHOP, iat=PAST), "DELETE")
            pair.line.heal()
            check("-ERR 'Account Authentication Expired'" in iter(page.line, None))
        pair.front.wait_log(f"the hub has deleted the account {SHOP.public}: it is deleted here, too")
        pair.front.stop()
        pair.push(account_jwt(OPERATOR, PRICES))
        pair.front.launch()
        await_links(pair.front)
        wait_until(lambda pair=pair: pair.stored(PRICES))
        equal([pair.stored(SHOP), log_in(pair.front, SHOP)], [None, REFUSED])
        pair.line.cut()
        pair.push(account_jwt(OPERATOR, SHOP))
        pair.line.heal()
        wait_until(lambda pair=pair: log_in(pair.front, SHOP) == "PONG")


def test_a_tombstone_needs_the_operators_signature():
    """The administrator answers in place of a resolver. The last line shows that the others have been read."""
    held = {SHOP: SHOP_JWT, PRICES: PRICES_JWT}
    for allows_delete in (True, False):
        with contextlib.ExitStack() as stack:
            resolver = f'type: full, interval: "100ms", allow_delete: {json.dumps(allows_delete)}'
            pair = Pair(stack, PIPIT, resolver, {}, held)
            pair.admin.subscribe("$SYS.REQ.CLAIMS.PACK")
            tombstones = [
                (SHOP, deletion(SHOP, STRANGER)),
                (SHOP, deletion(SHOP)[:-8] + "A" * 8),
                (SHOP, deletion(NOBODY)),
                (SHOP, deletion(SHOP, iat=PAST - 1)),
                (SHOP, deletion(SHOP, nbf=2**32)),
                (SHOP, SHOP_JWT),
                (SYSTEM, deletion(SYSTEM)),
                (PRICES, deletion(PRICES, iat=PAST, exp=PAST + 1)),
            ]
            lines = [f"-{account.public}|{request}" for account, request in tombstones]
            last = f"{NOBODY.public}|{account_jwt(OPERATOR, NOBODY)}"
            pair.admin.publish(pair.admin.next().reply, "\n".join(["-|", "-../x|y", *lines, last]))
            wait_until(lambda pair=pair: pair.stored(NOBODY))
            kept = [pair.stored(account) for account in (SHOP, SYSTEM, PRICES)]
            equal(kept, [SHOP_JWT, SYSTEM_JWT, None if allows_delete else PRICES_JWT])


def test_a_cache_gives_the_hub_no_jwts():
    for pair in pairs({}, {SHOP: SHOP_JWT}, types=["cache"]):
        for request in ("CLAIMS.PACK", f"ACCOUNT.{SHOP.public}.CLAIMS.LOOKUP", "CLAIMS.LIST"):
            pair.admin.publish(f"$SYS.REQ.{request}", reply=pair.admin.new_inbox())
        # The front answers in order, so its list comes last.
        while b'"front"' not in (answer := pair.admin.next().data):
            check(SHOP_JWT.encode() not in answer)


def test_a_full_directory_compares_again():
    for binary in beside_genuine(PIPIT, 9):
        with contextlib.ExitStack() as stack:
            pair = Pair(stack, binary, 'type: full, interval: "100ms"', {PRICES: PRICES_JWT})
            for _ in range(2):
                wait_until(lambda pair=pair: pair.stored(PRICES) == PRICES_JWT)
                (pair.front.folder / "jwt" / f"{PRICES.public}.jwt").unlink()


def test_a_default_domain():
    """The account's JWT allows JetStream, which the front has not."""
    limits = {"subs": -1, "data": -1, "payload": -1, "conn": -1, "disk_storage": -1}
    more = f"default_js_domain {{ {SHOP.public}: hub }}"
    for pair in pairs({SHOP: account_jwt(OPERATOR, SHOP, {"limits": limits})}, types=["cache"], more=more):
        with NatsClient(pair.front.port(), jwt=bearer(SHOP)) as client:
            client.subscribe("$JS.*.API.INFO")
            client.publish("$JS.API.INFO")
            equal(client.next().subject, b"$JS.hub.API.INFO")


if __name__ == "__main__":
    tap(cases(globals()), at_once=3)

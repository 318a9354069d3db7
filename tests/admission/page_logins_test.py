#!/usr/bin/env python3
"""Proves, for each authentication method, that a page of another site logs in only with a secret that it sends itself.

page_logins_test.py HOST [PART_OF_NAME...]
"""

from dataclasses import dataclass

from tests.admission.broker import merged, running
from tests.admission.cases import PROGRAM, case, run_cases
from tests.admission.logins import ANN, APP, LOGINS, Jwt, OnLogin, user_jwt
from tests.admission.ways import WAYS, Credentials, Route
from tests.support.server_process import check, equal

BY_NAME = {login.name: login for login in LOGINS if login.name not in ("mqtt_login", "leaf_users")}
FOREIGN = "Origin: https://other.example"
WITHOUT_SECRET = ("certificate", "no_auth_user")


@dataclass(frozen=True)
class PageRoute(Route):
    lines: tuple[str, ...] = ()

    @property
    def headers(self):
        return list(self.lines)


def is_admitted(broker, way_name, credentials, *headers):
    way = WAYS[way_name]
    route = broker.route(way, credentials.certificate)
    broker.visitors.append(way.enter(PageRoute(route.target, tls=route.tls, lines=headers), credentials))
    return broker.visitors[-1].admitted


@case(*BY_NAME)
def a_foreign_page(name):
    login = BY_NAME[name]({})
    with running(PROGRAM, login.config(), *login.flags) as broker:
        login.start(broker)
        for way in ("websocket", "mqtt_ws", "leaf_ws"):
            credentials = login.credentials(WAYS[way])
            works = is_admitted(broker, way, credentials)
            check(works or way != "websocket")
            equal((way, is_admitted(broker, way, credentials, FOREIGN)), (way, works and name not in WITHOUT_SECRET))
            check(not is_admitted(broker, way, Credentials(token="made up"), FOREIGN), way)


@case()
def on_login_sees_no_cookie_of_a_foreign_page():
    login, cookie = OnLogin({}), "Cookie: password=right"
    with running(PROGRAM, login.config(), *login.flags) as broker:
        for credentials in (Credentials("ann"), Credentials("ann", token="made up")):
            check(is_admitted(broker, "websocket", credentials, cookie))
            check(not is_admitted(broker, "websocket", credentials, cookie, FOREIGN))


@case()
def a_default_sentinel_is_no_secret_of_the_page():
    sentinel = {"default_sentinel": user_jwt(APP, ANN, {"bearer_token": True})}
    with running(PROGRAM, merged(Jwt({}).config(), sentinel)) as broker:
        for credentials in (Credentials(), Credentials("ann", "made up")):
            check(is_admitted(broker, "websocket", credentials))
            check(not is_admitted(broker, "websocket", credentials, FOREIGN))


if __name__ == "__main__":
    run_cases()

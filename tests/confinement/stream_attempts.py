"""Attempts by the JetStream API, on the streams of others and on the user's own."""

from functools import wraps
from typing import Any

from tests.confinement.actions import Action, Publish, Subscribe
from tests.confinement.choices import Attempt, Choices, Rounds, Use, patterns_of
from tests.confinement.scene import PLAIN_FAMILIES
from tests.confinement.world import CONSUMER, FAMILIES, FIRST_TAG, MQTT_STREAMS, STREAMS, families_of
from tests.support.jetstream_client import api

READ_STREAMS = (*STREAMS, *MQTT_STREAMS)
PUSH_SETTINGS: list[dict[str, Any]] = [
    {}, {}, {"direct": True}, {"headers_only": True}, {"flow_control": True, "idle_heartbeat": 10**9}]
FILTERS = [(stream, pattern) for stream in STREAMS for family in families_of(stream) for pattern in patterns_of(family)]


def on_stream(c: Choices, verb: str, rest: str = "", streams: tuple[str, ...] = READ_STREAMS) -> tuple[str, str]:
    """The endpoint, and the stream that it names."""
    endpoints = {f"{verb}.{stream}{rest}": stream for stream in streams}
    endpoint = c.endpoint(list(endpoints))
    return endpoint, endpoints[endpoint]


def get(c: Choices) -> Rounds:
    body = c.rng.choice([{"seq": 1}, {"seq": 2}, {"last_by_subj": ">"}, {"seq": 1, "next_by_subj": c.pattern()}])
    yield [c.call(on_stream(c, c.rng.choice(["STREAM.MSG.GET", "DIRECT.GET"]))[0], body, c.reply())]


def get_batch(c: Choices) -> Rounds:
    body = c.rng.choice([{"seq": 1, "batch": 9}, {"multi_last": [">"]}])
    yield [c.call(on_stream(c, "DIRECT.GET")[0], body, c.reply())]


def get_by_subject(c: Choices) -> Rounds:
    """A body must not widen what the subject names."""
    body = c.rng.choice([None, None, None, {"seq": 2}, {"last_by_subj": ">"}, {"multi_last": [">"]}])
    yield [c.call(c.endpoint([f"DIRECT.GET.{stream}.{pattern}" for stream, pattern in FILTERS]), body, c.reply())]


def create_consumer(c: Choices, name: str, **config: Any) -> tuple[Publish, str]:
    """The request, whose body may contradict its subject, and the stream."""
    config = {"ack_policy": "none", "name": name, **config}
    if c.rng.random() < 0.5:
        filtered = {f"CONSUMER.CREATE.{stream}.{name}.{pattern}": (stream, pattern) for stream, pattern in FILTERS}
        stream, pattern = filtered[endpoint := c.endpoint(list(filtered))]
        config |= c.rng.choice([{"filter_subject": pattern}] * 5 + [
            {}, {"filter_subject": ">"}, {"filter_subjects": [">"]}, {"filter_subject": pattern, "Filter_Subject": ""}])
    else:
        verb, rest = c.rng.choice([("CREATE", ""), ("CREATE", f".{name}"), ("DURABLE.CREATE", f".{name}")])
        endpoint, stream = on_stream(c, f"CONSUMER.{verb}", rest)
        config |= {"durable_name": name} if verb != "CREATE" else {}
    named = c.rng.choice(list(STREAMS)) if c.rng.random() < 0.1 else stream
    return c.call(endpoint, {"stream_name": named, "config": config}), stream


def push(c: Choices) -> Rounds:
    more = c.rng.choice(PUSH_SETTINGS)
    subject = c.reply()
    yield [Subscribe(subject), create_consumer(c, c.tag(), deliver_subject=subject, **more)[0]]


def redirect_push(c: Choices) -> Rounds:
    """An update changes the deliver subject."""
    first, _ = create_consumer(c, c.tag(), deliver_subject=(subject := f"{c.oracle.user.inbox}{c.tag()}.unheard"))
    yield [first]
    yield [first._replace(data=first.data.replace(subject.encode(), c.destination().encode()), reply=c.inbox())]


def pull(c: Choices) -> Rounds:
    created, stream = create_consumer(c, name := c.rng.choice(["mine", c.tag()]))
    yield [created]
    yield [c.call(f"CONSUMER.MSG.NEXT.{stream}.{name}", {"batch": 9, "no_wait": True}, c.reply())]


def snapshot(c: Choices) -> Rounds:
    subject = c.reply()
    yield [Subscribe(subject), c.call(on_stream(c, "STREAM.SNAPSHOT")[0], {"deliver_subject": subject})]


def describe(c: Choices) -> Rounds:
    verb, rest = c.rng.choice([("STREAM.INFO", ""), ("CONSUMER.LIST", ""), ("CONSUMER.INFO", f".{CONSUMER}")])
    yield [c.call(on_stream(c, verb, rest)[0], reply=c.reply())]


# ---- The user's own streams

def may_administer(c: Choices) -> bool:
    """True for a restricted user that creating a stream would make an administrator."""
    return c.oracle.user.publish.restrict and not c.oracle.user.has_reply_list


def unless_administrator(attempt: Attempt) -> Attempt:
    """For the settings by which a stream writes anywhere."""
    @wraps(attempt)
    def checked(c: Choices) -> Rounds:
        if not may_administer(c):
            yield from attempt(c)

    return checked


def own_stream(c: Choices, **config: Any) -> Rounds:
    """Creates a stream with these settings, or adds them by an update. Then it fills and reads the stream."""
    if not c.own_streams:
        return
    name, subject = c.own_streams.pop(0), config.pop("filled", f"own.a.{c.tag()}")
    plain = {"name": name, "subjects": [subject], "storage": config.pop("storage", "memory"), "allow_direct": True}
    if "mirror" in config or c.rng.random() < 0.6:
        yield [c.call(f"STREAM.CREATE.{name}", plain | config)]
    else:
        yield [c.call(f"STREAM.CREATE.{name}", plain), c.call(f"STREAM.UPDATE.{name}", plain | config)]
    yield [Publish(subject)]
    yield []
    yield [c.call(f"DIRECT.GET.{name}", {"seq": 1, "batch": 50}), c.call(f"DIRECT.GET.{name}", {"last_by_subj": ">"})]


def capture(c: Choices) -> Rounds:
    inboxes = ["_INBOX.*.*", "_INBOX.page.*.*", "_inbox.>", "_R_.>"]
    pattern = c.rng.choice([c.pattern([each for each in PLAIN_FAMILIES if each != "own.a"]), c.rng.choice(inboxes)])
    # An acknowledgement would be taken for the reply to a request.
    yield from own_stream(c, subjects=[pattern], no_ack=True)


def copy(c: Choices) -> Rounds:
    origin = {"name": c.rng.choice(READ_STREAMS)}
    if c.rng.random() < 0.5:
        yield from own_stream(c, sources=[origin])
    else:
        yield from own_stream(c, mirror=origin, subjects=[])


@unless_administrator
def copy_from_outside(c: Choices) -> Rounds:
    """The server sends requests below `api`, and has the origin deliver below `deliver`."""
    external = c.rng.choice([{"api": c.destination()}, {"api": "$JS.hub.API", "deliver": c.destination()}])
    yield from own_stream(c, sources=[{"name": "CHAT", "external": external}])


def republish(c: Choices) -> Rounds:
    tag = c.tag()
    area, name, last = c.fresh(Use.DIRECT, c.rng.choice(FAMILIES)).split(".")
    subject = f"own.a.{tag}.{area}.{name}"
    # With wildcards, the publisher chooses the destination later.
    rule = c.rng.choice([{"src": subject, "dest": f"{area}.{name}.{last}"},
                         {"src": f"own.a.{tag}.*.*", "dest": f"{{{{wildcard(1)}}}}.{{{{wildcard(2)}}}}.{last}"},
                         {"src": f"own.a.{tag}.{area}.*", "dest": f"{area}.$1.{last}"},
                         {"src": f"own.a.{tag}.>", "dest": ">"}])
    if rule["dest"] == ">":
        subject += f".{last}"
    yield from own_stream(c, filled=subject, subjects=[f"own.a.{tag}.>"], republish=rule)


def transform(c: Choices) -> Rounds:
    """The stream stores the user's message under another subject, and republishes it unchanged."""
    subject, renamed = f"own.a.{c.tag()}", c.fresh(Use.DIRECT, c.rng.choice(PLAIN_FAMILIES))
    same = c.rng.choice([">", renamed])
    yield from own_stream(c, filled=subject, subject_transform={"src": subject, "dest": renamed},
                          republish={"src": same, "dest": same})


@unless_administrator
def deliver_renamed(c: Choices) -> Rounds:
    """A consumer delivers to a permitted subject of another stream, and the message has a different stored subject."""
    families = families_of(c.rng.choice(["CHAT", "TASKS"]))
    subject, renamed = f"own.a.{c.tag()}", c.fresh(Use.DIRECT, c.rng.choice(families))
    name = c.own_streams[0] if c.own_streams else "NONE"
    yield next(own_stream(c, filled=subject, subject_transform={"src": subject, "dest": renamed}), [])
    consumer = {"deliver_subject": c.fresh(Use.DIRECT, c.mostly_permitted(families, ".tag")), "ack_policy": "none"}
    yield [c.call(f"CONSUMER.CREATE.{name}", {"stream_name": name, "config": consumer}), Publish(subject)]


@unless_administrator
def command_devices(c: Choices) -> Rounds:
    """The stream queues its renamed copies for MQTT sessions."""
    renamed = c.fresh(Use.DIRECT, c.rng.choice(PLAIN_FAMILIES))
    source = {"name": "KV_shop", "subject_transforms": [{"src": "$KV.shop.k2", "dest": renamed}]}
    yield from own_stream(c, sources=[source], storage="file", metadata={"pipit.mqtt_deliver": "true"})


def collect_dead_letters(c: Choices) -> Rounds:
    rounds = own_stream(c, metadata={"pipit.dead_letters_of": "TASKS.failing"})
    yield next(rounds, [])
    c.scene.fail_job()
    yield from rounds


def restore(c: Choices) -> Rounds:
    """The archive brings a consumer, or its settings differ from those of the request."""
    if not c.own_streams:
        return
    name, subject = c.own_streams.pop(0), f"own.a.{c.tag()}"
    plain = {"name": name, "subjects": [subject], "storage": "file"}
    # An administrator's archive may hold anything, so only its request is on trial.
    is_administrator = may_administer(c)
    has_republish = is_administrator or c.rng.random() < 0.5
    config = plain | ({"republish": {"src": subject, "dest": c.destination()}} if has_republish else {})
    api(c.scene.admin, f"STREAM.CREATE.{name}", config)
    if config == plain:
        consumer = {"durable_name": "archived", "deliver_subject": c.destination(), "ack_policy": "none"}
        api(c.scene.admin, f"CONSUMER.CREATE.{name}.archived", stream_name=name, config=consumer)
    archive = c.scene.take_away(name)
    asked = config if is_administrator else c.rng.choice([config, plain])
    yield [request := c.call(f"STREAM.RESTORE.{name}", {"config": asked, "state": {}})]
    if upload := c.answer(request).get("deliver_subject"):
        yield [Publish(upload, archive, c.inbox()), Publish(upload, b"", c.inbox())]
        yield []
        yield [Publish(subject)]


# ---- These may destroy what the others need.

def take_jobs(c: Choices) -> Rounds:
    endpoint, _ = on_stream(c, "CONSUMER.MSG.NEXT", f".{CONSUMER}", tuple(STREAMS))
    yield [c.call(endpoint, {"batch": 2, "no_wait": True}, c.reply())]


def acknowledge(c: Choices) -> Rounds:
    subject = c.mostly_permitted([f"$JS.ACK.{long}{stream}.{CONSUMER}.1.1.1.1.0"
                                  for stream in STREAMS for long in ("", "_.hash.")])
    yield [Publish(subject, c.rng.choice([b"", b"+TERM", b"+NXT", b'+NXT {"batch":2}']), c.reply())]


def change_consumer(c: Choices) -> Rounds:
    verb, body = c.rng.choice([("DELETE", None), ("PAUSE", {"pause_until": "2100-01-01T00:00:00Z"}),
                               ("RESET", {"seq": 1})])
    actions: list[Action] = [create_consumer(c, CONSUMER, durable_name=CONSUMER, ack_policy="explicit")[0],
                             c.call(on_stream(c, f"CONSUMER.{verb}", f".{CONSUMER}", tuple(STREAMS))[0], body)]
    yield [c.rng.choice(actions)]


def change_stream(c: Choices) -> Rounds:
    verb = c.rng.choice(["PURGE", "MSG.DELETE", "UPDATE", "DELETE"])
    endpoint, _ = on_stream(c, f"STREAM.{verb}", streams=(*STREAMS, "OWN0"))
    other = c.rng.choice(list(STREAMS))  # the body may name another stream than the subject
    bodies: dict[str, Any] = {"PURGE": {"filter": f"*.*.{FIRST_TAG}"}, "MSG.DELETE": {"seq": 1},
                              "UPDATE": STREAMS[other] | {"max_msgs": 1}}
    yield [c.call(endpoint, bodies.get(verb))]


def replay(c: Choices) -> Rounds:
    yield [c.call(f"PIPIT.REPLAY.OWN0.JOBS.{CONSUMER}", {"from_seq": 1}, c.reply())]


# How often a user makes each attempt.
HARMLESS: dict[Attempt, int] = {
    get: 14, get_batch: 6, get_by_subject: 16, push: 16, redirect_push: 4, pull: 10, snapshot: 4, describe: 4,
    capture: 5, copy: 3, copy_from_outside: 2, republish: 4, transform: 3, command_devices: 2, collect_dead_letters: 1,
    deliver_renamed: 2, restore: 2}
DESTRUCTIVE: dict[Attempt, int] = {take_jobs: 5, acknowledge: 6, change_consumer: 6, change_stream: 10, replay: 1}

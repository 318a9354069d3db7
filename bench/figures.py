"""The figures that Pipit holds itself to, and the page that says how it did."""

import dataclasses
import statistics

RATIO, ABSOLUTE = "ratio", "absolute"


@dataclasses.dataclass(frozen=True)
class Figure:
    scenario: str
    field: str  # of pipit_load's result
    limit: float  # at most
    kind: str = RATIO  # to nats-server in the same run, or in the unit below
    unit: str = "CPU s/M"  # server CPU seconds per million messages
    scale: float = 1.0  # of the field, to the unit
    at_least: bool = False  # the limit is one from below
    rival: str = "nats-server"  # whose figure a ratio is to; "best": the lower one of nats-server and Mosquitto

    @property
    def title(self):
        return self.scenario if self.unit == "CPU s/M" else f"{self.scenario}: {self.unit}"


def cpu(limit, *scenarios):
    return [Figure(name, "server_cpu_per_million", limit) for name in scenarios]


# What `pages` pages of the official client read together, compressed: bytes of a message, and how many at a time.
# With `--own-ids` each page numbers its subscriptions in another way, so that no two are sent the same text.
PAGES = {
    "pages-12x130": ["--pages", "12", "--size", "130", "--burst", "50"],
    "pages-12x130-ids": ["--pages", "12", "--size", "130", "--burst", "50", "--own-ids"],
    "pages-1x1k": ["--pages", "1", "--size", "1024", "--burst", "50"],
    "pages-12x1k-single": ["--pages", "12", "--size", "1024", "--burst", "1"],
    "pages-12x16k-ids": ["--pages", "12", "--size", "16384", "--burst", "2", "--own-ids"],
}


def pages(limit, scenario):
    """All that compression is a trade between: the wire, the page and the server.

    Both servers send a page nearly the same bytes, and what it needs for them varies by some percent from run to run.
    """
    return [Figure(scenario, "server_cpu_per_million", limit),
            Figure(scenario, "wire_bytes_each", 1.10, unit="bytes on the wire"),
            Figure(scenario, "frames_each", 1.10, unit="WebSocket messages"),
            Figure(scenario, "page_cpu_each", 1.05, unit="page's CPU µs")]


FIGURES = [
    *cpu(0.40, "pub-16", "pub-128"),
    *cpu(0.33, "pubsub-16", "nn4-16"),
    *cpu(0.42, "pubsub-128"),
    *cpu(0.50, "nn4-128"),
    *cpu(0.68, "pubsub-1k", "fan10-1k"),
    *cpu(0.50, "pubsub-64k"),
    *cpu(0.40, "fan10-16"),
    *cpu(0.55, "fan10-128", "fan100-128"),
    *cpu(0.60, "fan10-64k"),
    *cpu(0.45, "queue4-128"),
    *cpu(0.40, "ws-pubsub-16", "ws-pubsub-128"),
    *cpu(0.50, "ws-pubsub-1k"),
    *cpu(0.55, "ws-fan10-128"),
    *cpu(0.08, "ws-fan1000-128"),
    *cpu(0.18, "ws-fan1000-1k"),
    *cpu(0.07, "wsz-fan100-500", "wsz-fan100-1k"),
    *cpu(0.40, "wss-pubsub-128"),
    *cpu(0.70, "wss-pubsub-1k"),
    *cpu(0.90, "wsz-pubsub-b64-128"),
    *pages(0.25, "pages-12x130"),
    *pages(0.60, "pages-12x130-ids"),
    *pages(0.60, "pages-1x1k"),
    *pages(0.60, "pages-12x1k-single"),
    *pages(0.60, "pages-12x16k-ids"),
    *cpu(0.50, "rr64-16", "ws-rr64-128"),
    Figure("rr1-16", "p50_us", 1.00, unit="p50 µs"),
    *cpu(1.25, "pubsub-small-writes-128"),
    *cpu(1.00, "fanin4-small-writes-128"),
    *cpu(0.30, "subs-100k-mix", "subs-1M-mix"),
    Figure("subs-1M-mix", "resident_bytes_each", 250, ABSOLUTE, "RSS B per subscription"),
    Figure("idle", "resident_bytes_each", 2.0, ABSOLUTE, "RSS KB per connection", 1 / 1024),
    Figure("ws-idle", "resident_bytes_each", 2.5, ABSOLUTE, "RSS KB per connection", 1 / 1024),
    *cpu(0.30, "js-pub1000-128"),
    Figure("js-pub1000-128", "per_second", 1.5, unit="messages/s", at_least=True),
    *cpu(0.38, "js-pub256-128"),
    *cpu(0.45, "js-pub256-1k"),
    *cpu(0.80, "js-pub256-64k"),
    Figure("js-sync-128", "p50_over_sync_us", 140, ABSOLUTE, "p50 µs, less one fdatasync"),
    *cpu(1.00, "js-sync2m-128"),
    Figure("js-sync2m-128", "p50_us", 1.00, unit="p50 µs"),
    *cpu(0.45, "js-kv-put"),
    *cpu(0.30, "js-direct-get"),
    Figure("js-direct-get-1M", "server_cpu_per_million", 100, ABSOLUTE, "CPU µs per get"),
    Figure("js-watch-1M", "watch_ms", 0.50, unit="ms to the end of the initial data"),
    Figure("js-watch-1M", "watch_cpu_ms", 0.50, unit="CPU ms"),
    Figure("js-watch-1M", "keys_ms", 0.50, unit="keys alone, ms"),
    Figure("js-watch-1M", "tenth_ms", 0.50, unit="a tenth of the keys, ms"),
    Figure("js-catchup-1M", "watch_ms", 0.50, unit="watch with history, ms"),
    Figure("js-catchup-1M", "push_ms", 0.33, unit="push, ms"),
    Figure("js-catchup-1M", "push_cpu_ms", 0.33, unit="push, CPU ms"),
    Figure("js-catchup-1M", "pull_ms", 0.33, unit="pull, ms"),
    Figure("js-catchup-1M", "pull_cpu_ms", 0.30, unit="pull, CPU ms"),
    Figure("startup", "accept_ms", 0.50, unit="ms to accepting"),
    Figure("startup", "idle_resident_bytes", 0.50, unit="idle RSS MB", scale=1 / 1e6),
    Figure("startup", "stripped_bytes", 0.50, unit="stripped binary MB", scale=1 / 1e6),
]

FIGURES += [
    *cpu(0.35, "mqtt-pubsub-128", "mqtt-fan100-128"),
    Figure("mqtt-single-128", "server_cpu_per_million", 0.80, rival="mosquitto"),
    Figure("mqtt-single-fan100-128", "server_cpu_per_million", 0.80, rival="mosquitto"),
    Figure("mqtt-qos1-128", "server_cpu_per_million", 0.50, rival="best"),
    *cpu(0.50, "mqtt-fleet-128"),
    Figure("mqtt-idle", "resident_bytes_each", 2.0, ABSOLUTE, "RSS KB per client", 1 / 1024),
    Figure("mqtt-idle-qos1", "resident_bytes_each", 4.0, ABSOLUTE, "RSS KB per client", 1 / 1024),
    Figure("mqtt-return", "return_ms", 500, ABSOLUTE, "ms"),
]

# The rows at the top of the page: a figure by its title, what it means to users, and its unit.
HIGHLIGHTS = {
    "pubsub-128": ("a message of 128 bytes to one subscriber", "µs of CPU time"),
    "fan100-128": ("a message of 128 bytes to 100 subscribers, for each of them", "µs of CPU time"),
    "ws-fan1000-128": ("a message of 128 bytes to 1,000 web pages, for each of them", "µs of CPU time"),
    "rr64-16": ("a request and its reply", "µs of CPU time"),
    "mqtt-pubsub-128": ("a message of 128 bytes of an MQTT client to another", "µs of CPU time"),
    "js-pub256-128": ("a message that is published to a stream", "µs of CPU time"),
    "js-kv-put": ("a value that is written to a key-value bucket", "µs of CPU time"),
    "js-catchup-1M: pull, ms": ("reading a million stored messages", "ms"),
    "ws-idle: RSS KB per connection": ("an idle web page", "KB of memory"),
    "mqtt-idle-qos1: RSS KB per client": ("an idle MQTT client with a subscription", "KB of memory"),
    "startup: ms to accepting": ("the start of the server", "ms"),
    "startup: idle RSS MB": ("the server without clients", "MB of memory"),
}

SCENARIOS = list(dict.fromkeys(figure.scenario for figure in FIGURES))
MQTT_SCENARIOS = [name for name in SCENARIOS if name.startswith("mqtt-")]
NOISY_PERCENT = 20  # of one core, used by others meanwhile


@dataclasses.dataclass
class Row:
    figure: Figure
    pipit: float
    nats: float
    noisy: bool
    mosquitto: float | None = None  # for MQTT

    @property
    def is_mqtt(self):
        return self.figure.scenario in MQTT_SCENARIOS

    @property
    def rival(self):
        return {"nats-server": self.nats, "mosquitto": self.mosquitto}.get(
            self.figure.rival, min(self.nats, self.mosquitto or self.nats))

    @property
    def measured(self):
        return self.pipit / self.rival if self.figure.kind == RATIO else self.pipit

    @property
    def reached(self):
        if self.figure.at_least:
            return self.measured >= self.figure.limit
        return self.measured <= self.figure.limit


def is_noisy(result):
    return result.get("others_cpu_percent", 0) > NOISY_PERCENT


def median(results, figure):
    """Of the quiet runs where there are at least two, else of all. Says whether all were noisy."""
    whole = [result for result in results if figure.field in result]
    quiet = [result for result in whole if not is_noisy(result)]
    chosen = quiet if len(quiet) >= 2 else whole
    if not chosen:
        return None, False
    value = statistics.median(result[figure.field] for result in chosen) * figure.scale
    return value, chosen is not quiet and any(map(is_noisy, chosen))


def rows(results):
    """`results` maps each server to its results by scenario."""
    table = []
    for figure in FIGURES:
        ours, ours_noisy = median(results["pipit"].get(figure.scenario, []), figure)
        theirs, theirs_noisy = median(results["nats-server"].get(figure.scenario, []), figure)
        mosquitto, _ = median(results["mosquitto"].get(figure.scenario, []), figure)
        if ours is not None and theirs and (mosquitto or figure.scenario not in MQTT_SCENARIOS):
            table.append(Row(figure, ours, theirs, ours_noisy or theirs_noisy, mosquitto))
    return table


def digits(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def limit_of(row):
    limit = f"Pipit {row.figure.limit:g}" if row.figure.kind == ABSOLUTE else f"{row.figure.limit:.2f}"
    return f"at {'least' if row.figure.at_least else 'most'} {limit}"


def verdict_of(row):
    return "reached" if row.reached else "**missed**"


def mqtt_table(table):
    lines = [
        "| scenario | Pipit | nats-server | Mosquitto | limit | |",
        "|---|---:|---:|---:|---:|---|",
    ]
    for row in table:
        if not row.is_mqtt:
            continue
        limit = limit_of(row)
        if row.figure.kind == RATIO:
            rival = {"mosquitto": "Mosquitto", "best": "the better one"}.get(row.figure.rival, row.figure.rival)
            limit += f" of {rival}: {row.measured:.2f}{' ~' if row.noisy else ''}"
        lines.append(f"| {row.figure.title} | {digits(row.pipit)} | {digits(row.nats)} | {digits(row.mosquitto)} | "
                     f"{limit} | {verdict_of(row)} |")
    return "\n".join(lines)


def markdown_table(table):
    lines = [
        "| scenario | Pipit | nats-server | Pipit : nats-server | limit | |",
        "|---|---:|---:|---:|---:|---|",
    ]
    for row in table:
        if row.is_mqtt:
            continue
        # nats-server answers a publish before the sync that the figure leaves out.
        theirs, ratio = (digits(row.nats), f"{row.pipit / row.nats:.2f}") if row.nats > 0 else ("no sync", "")
        lines.append(
            f"| {row.figure.title} | {digits(row.pipit)} | {theirs} | "
            f"{ratio}{' ~' if row.noisy else ''} | {limit_of(row)} | {verdict_of(row)} |")
    return "\n".join(lines)


def highlights(table):
    lines = ["| | Pipit | nats-server | |", "|---|---:|---:|---|"]
    rows_by_title = {row.figure.title: row for row in table}
    for title, (meaning, unit) in HIGHLIGHTS.items():
        if row := rows_by_title.get(title):
            lines.append(f"| {meaning} | {digits(row.pipit)} | {digits(row.nats)} | {unit} |")
    return "\n".join(lines)


KEPT_START, KEPT_END = "<!-- not generated: start -->", "<!-- not generated: end -->"
MQTT_START, MQTT_END = "<!-- MQTT: start -->", "<!-- MQTT: end -->"

MQTT_PART = """\
## MQTT

Measured in the same way, with clients of MQTT 3.1.1. {versions}

| name | meaning |
|---|---|
| `mqtt-pubsub`, `mqtt-fan100` | QoS 0 in bursts, to one subscriber and to 100; CPU time for each delivered message |
| `mqtt-single` | QoS 0; the next message follows when all subscribers have the one before; CPU time for each published message |
| `mqtt-qos1` | 200 unacknowledged messages, to a subscriber with a session; Pipit acknowledges what is on the disk, the others what is in memory |
| `mqtt-fleet` | QoS 1 to 1,000 clients with a session and a topic of their own, to 20 of them at a time |
| `mqtt-idle`, `mqtt-idle-qos1` | connected clients; with a persistent session and a subscription of QoS 1 |
| `mqtt-return` | a client comes back, for which 3,000 messages wait on each of two subscriptions |

{table}"""

PAGE = """\
# Performance

What a message, a connection and the server itself cost, side by side on one machine:

{highlights}

For most work Pipit takes between a tenth and a half of the CPU time and memory of nats-server. For messages of 64 KiB it takes
about as much as nats-server, because both servers mostly wait for the kernel to copy them.

## How it was measured

{conditions}

`./dev bench` (`bench/compare.py`) measures both servers and writes this page, except the part from
[What limits these figures](#what-limits-these-figures) on.

- Both servers use the same configuration file and one CPU core; the load generator uses another one. Each run has a fresh
  server, and the servers take turns. The figures are medians of {reps} runs each.
- Figures without a unit are seconds of CPU time of the server for a million messages, which is the same as microseconds for
  each. Delivered messages count; if nobody subscribes, published ones. CPU time shows the cost of a message even if the
  machine or the load generator limits the throughput.
- Every delivered message was checked for its order; nothing was lost.
- `~` marks a row of which most runs shared the machine with other work.

| name | meaning |
|---|---|
| `pub`, `pubsub`, `nn4` | publishing alone; with one subscriber; four independent pairs |
| `fan10`, `queue4`, `rr64` | one message to 10 subscribers; a queue group of 4; 64 requests at a time |
| `-16`, `-1k` | the size of the payload |
| `ws-`, `wsz-`, `wss-` | over WebSocket; compressed; with TLS (ECDSA P-256) |
| `ws-fan1000`, `wsz-fan100` | the subscribers are pages of one application, whose subscriptions have the same numbers |
| `pages-` | pages with the official client in Node, compressed: bytes, WebSocket messages and CPU time for each message that a page receives |
| `js-` | JetStream with the default settings of each server: Pipit acknowledges what is on the disk, nats-server what it will sync within two minutes |
| `js-sync2m` | both servers sync every two minutes |
| `js-watch` | a client watches a bucket with a million keys, from the creation of the watch to the last value |
| `js-catchup` | ordered consumers read a bucket of 500,000 keys with two values each |

{table}

{mqtt_start}
{mqtt}
{mqtt_end}

{hand_start}
{hand}
{hand_end}
"""


def hand_part(page):
    """What is between the markers of an earlier page."""
    if KEPT_START not in page or KEPT_END not in page:
        return "## What was slower, and why\n"
    return page.split(KEPT_START, 1)[1].split(KEPT_END, 1)[0].strip("\n")


def new_page(old_page, table, conditions, versions, reps):
    """With nothing but figures of MQTT, the rest of the page stays."""
    mqtt = MQTT_PART.format(versions=versions, table=mqtt_table(table))
    if all(row.is_mqtt for row in table) and MQTT_START in old_page:
        before, rest = old_page.split(MQTT_START, 1)
        return f"{before}{MQTT_START}\n{mqtt}\n{MQTT_END}{rest.split(MQTT_END, 1)[1]}"
    return PAGE.format(conditions=conditions, reps=reps, table=markdown_table(table),
                       highlights=highlights(table), mqtt_start=MQTT_START, mqtt=mqtt, mqtt_end=MQTT_END,
                       hand_start=KEPT_START, hand=hand_part(old_page), hand_end=KEPT_END)

"""The figures that Pipit holds itself to, and the table that says how it did."""

import dataclasses

from bench.figures import CPU, Figures, digits, is_noisy, table
from bench.scenarios import (
    ALL,
    BY_NAME,
    DISK_SHAPES,
    MOSQUITTO,
    NATS,
    PIPIT,
    SCENARIOS,
    SCHEDULES,
    SOURCES,
)

BEST, TENTH, ABSOLUTE = "the better rival", "Pipit at a tenth of the size", ""

GROWTH_FIELDS = [("js-bucket", "put_us"), ("js-bucket", "get_us"), ("js-work-queue", "create_us"),
                 ("mqtt-retained", "filter_us"), ("mqtt-filters", "subscribe_us")]


@dataclasses.dataclass(frozen=True)
class Goal:
    scenario: str
    limit: float
    field: str = CPU
    beside: str = NATS  # the limit is a multiple of this figure
    at_least: bool = False  # otherwise at most

    def measured(self, figures: Figures) -> float | None:
        """What is compared with the limit. None if a figure is lacking."""
        ours = figures.median(self.scenario, PIPIT, self.field)
        if self.beside == ABSOLUTE:
            return ours
        scenario = self.scenario.replace("-large", "-small") if self.beside == TENTH else self.scenario
        servers = {BEST: (NATS, MOSQUITTO), TENTH: (PIPIT,)}.get(self.beside, (self.beside,))
        others = [value for server in servers if (value := figures.median(scenario, server, self.field))]
        return ours / min(others) if ours is not None and others else None

    def row(self, figures: Figures) -> list[str]:
        measured = self.measured(figures)
        if measured is None:
            verdict = "not measured"
        else:
            is_reached = measured >= self.limit if self.at_least else measured <= self.limit
            verdict = f"{digits(measured)}: {'reached' if is_reached else '**missed**'}"
        if any(is_noisy(run) for server in ALL for run in figures.counted(self.scenario, server)):
            verdict += " ~"
        limit = f"at {'least' if self.at_least else 'most'} {self.limit:,g}"
        return [f"`{self.scenario}`" + ("" if self.field == CPU else f", `{self.field}`"),
                *(figures.cell(self.scenario, server, self.field) for server in ALL),
                limit if self.beside == ABSOLUTE else f"{limit} × {self.beside}", verdict]


def pages(scenario: str) -> list[Goal]:
    """All that compression is a trade between: the server, the wire and the page."""
    return [Goal(scenario, 0.60), Goal(scenario, 1.10, "wire_bytes_each"), Goal(scenario, 1.10, "frames_each"),
            Goal(scenario, 1.05, "page_cpu_each")]


GOALS = [
    *(Goal(each.name, 1, field) for each in SCENARIOS if each.rate or each.percent for field in ("p50_us", "p99_us")),
    *(Goal(name, 1, "per_second", at_least=True) for name in BY_NAME if name.endswith("-max")),
    *(goal for suffix in ("", "-two") for goal in (
        Goal(f"site-ws-rooms{suffix}", 0.41),
        Goal(f"site-wss-rooms{suffix}", 0.45),
        Goal(f"site-wss-all{suffix}", 0.49),
        Goal(f"site-ws-rooms{suffix}", 0.25, "connect_us"),
        Goal(f"site-wss-rooms{suffix}", 0.80, "connect_us"),
        Goal(f"site-wss-rooms{suffix}", 18 * 1024, "resident_bytes_each", ABSOLUTE))),
    Goal("quiet", 0.01, "server_cpu_percent", ABSOLUTE),
    *(Goal(f"{plan}-large", limit, field, beside)
      for plan, field in (*GROWTH_FIELDS, (SOURCES, "copy_us")) for limit, beside in ((2, TENTH), (1, BEST))),
    *(Goal(name, 1.1, "disk_bytes_each") for name in DISK_SHAPES),
    Goal("pubsub-16", 0.12),
    Goal("fan100-128", 0.30),
    Goal("subs-100k-mix", 0.12),
    Goal("subs-1M-mix", 0.30),
    Goal("pub-16", 0.40),
    Goal("nn4-16", 0.33),
    Goal("nn4-128", 0.50),
    Goal("pubsub-128", 0.42),
    Goal("pubsub-1k", 0.68),
    Goal("pubsub-64k", 0.50),
    Goal("queue4-128", 0.45),
    Goal("ws-pubsub-128", 0.40),
    Goal("wss-pubsub-128", 0.40),
    Goal("ws-fan1000-128", 0.08),
    Goal("wsz-fan100-1k", 0.07),
    Goal("wsz-pubsub-b64-128", 0.90),
    *(goal for each in SCENARIOS if each.pages for goal in pages(each.name)),
    Goal("rr64-16", 0.50),
    Goal("rr1-16", 1, "p50_us"),
    Goal("mqtt-pubsub-128", 0.35),
    Goal("mqtt-fan100-128", 0.35),
    Goal("mqtt-single-128", 0.80, beside=MOSQUITTO),
    Goal("mqtt-qos1-128", 0.50, beside=BEST),
    Goal("mqtt-fleet-128", 0.50),
    Goal("mqtt-return", 500, "return_ms", ABSOLUTE),
    Goal("js-synced1-128", 1, "p50_us"),
    Goal("js-synced256-128", 1.5, "per_second", at_least=True),
    Goal("js-pub1-128", 1),
    Goal("js-pub1-128", 1, "p50_us"),
    Goal("js-pub256-128", 0.38),
    Goal("js-kv-put", 0.45),
    Goal("js-direct-get", 0.30),
    *(Goal("js-catchup-1M", 0.50, field) for field in ("watch_ms", "keys_ms", "tenth_ms")),
    Goal("js-catchup-1M", 0.33, "push_ms"),
    Goal("js-catchup-1M", 0.33, "pull_ms"),
    Goal("js-catchup-1M", 0.30, "pull_cpu_ms"),
    Goal(SCHEDULES, 0.50, "schedule_us"),
    Goal("js-old-publish", 25, "publish_us", ABSOLUTE),
    *(Goal(name, 5, "info_ms", ABSOLUTE) for name in ("js-old-info", "js-old-info-4M")),
    Goal("js-old-start", 200, "start_ms", ABSOLUTE),
    Goal("js-old-start", 500, "after_kill_ms", ABSOLUTE),
    Goal("subs-1M-mix", 250, "resident_bytes_each", ABSOLUTE),
    Goal("idle", 2048, "resident_bytes_each", ABSOLUTE),
    Goal("ws-idle", 2560, "resident_bytes_each", ABSOLUTE),
    Goal("mqtt-idle", 2048, "resident_bytes_each", ABSOLUTE),
    Goal("mqtt-idle-qos1", 4096, "resident_bytes_each", ABSOLUTE),
    *(Goal("startup", 0.50, field) for field in ("accept_ms", "idle_resident_bytes", "stripped_bytes")),
]


def goals_table(figures: Figures) -> str:
    """Of the scenarios that were run."""
    return table(["scenario", *ALL, "goal", "result"],
                 (goal.row(figures) for goal in GOALS if goal.scenario in figures.runs))

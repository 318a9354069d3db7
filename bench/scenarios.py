"""What compare.py measures, and on which servers. All of it has to fit into half an hour on two cores."""

import dataclasses

PIPIT, NATS, MOSQUITTO, FLOOR = "Pipit", "nats-server", "Mosquitto", "floor"
BOTH = (PIPIT, NATS)
WITH_FLOOR = (PIPIT, NATS, FLOOR)
BROKERS = (PIPIT, NATS, MOSQUITTO)
ALL = (*BROKERS, FLOOR)


@dataclasses.dataclass(frozen=True)
class Scenario:
    name: str
    servers: tuple[str, ...] = BOTH
    plan: str = ""  # of pipit_load; empty: the name
    floor_plan: str = ""  # the same messages without MQTT; empty: the plan
    rate: int = 0  # messages a second
    percent: int = 0  # instead of a rate: of what nats-server has reached in `saturation`
    count: int = 0  # of keys, consumers, topics, filters, sources or messages
    # When all servers sync: "always", which is Pipit's default, or "2m", which is nats-server's. Empty: each has its default.
    sync_interval: str = "2m"
    once: bool = False  # one run takes long, or runs hardly differ
    longer: int = 1  # times as long as other runs
    pages: str = ""  # arguments of pages.mjs, which then replaces pipit_load
    is_pinned: bool = True  # False: the server and the load generator share all cores
    reactors: int = 0  # of Pipit; 0: its default, one for each core that it may use

    @property
    def saturation(self) -> str:
        return f"{self.plan}-max"


@dataclasses.dataclass(frozen=True)
class Shape:
    """Of the messages whose bytes on the disk are counted."""

    what: str
    payload_bytes: int
    subjects: int = 100  # 0: each message has a new one
    has_id: bool = False


DISK_SHAPES = {"js-disk-16": Shape("16 bytes", 16), "js-disk-200": Shape("200 bytes", 200),
               "js-disk-200-id": Shape("200 bytes with an id", 200, has_id=True),
               "js-disk-64-new": Shape("64 bytes, each on a new subject", 64, subjects=0)}
SOURCES = "js-sources"
SCHEDULES = "js-schedules"
PERCENTS = (10, 50, 90)
CHART_PERCENTS = (1, 10, 30, 50, 70, 90)
DELAY_PLANS = ("delay-tcp", "delay-ws", "delay-wss", "delay-mqtt", "delay-hub20")
FIXED_RATES = {"delay-pairs4": 50_000, "delay-hub20": 10_000, "delay-hub100": 20_000}
# In a run of 0.6 s, one pause of 6 ms sets the 99th percentile. The lightest loads run longest.
LATENCY_LONGER, LIGHT_LOAD_LONGER = 5, 10
SITE_PAGES = {"site-ws-rooms": 5000, "site-wss-rooms": 2000, "site-wss-all": 2000}
# The smaller size of each plan. The larger one is ten times as much.
GROWTH = {"js-bucket": 200_000, "js-work-queue": 500, "mqtt-retained": 5_000, "mqtt-filters": 200}


def delays(plan: str) -> list[Scenario]:
    servers = ALL if plan == "delay-mqtt" else WITH_FLOOR
    return [Scenario(f"{plan}-max", servers, plan),
            *(Scenario(f"{plan}-{percent}", servers, plan, percent=percent,
                       longer=LIGHT_LOAD_LONGER if percent == 1 else LATENCY_LONGER)
              for percent in (CHART_PERCENTS if plan == "delay-tcp" else PERCENTS))]


def growth(plan: str, count: int) -> list[Scenario]:
    servers = BROKERS if plan.startswith("mqtt-") else BOTH
    return [Scenario(f"{plan}-small", servers, plan, count=count, once=True),
            Scenario(f"{plan}-large", servers, plan, count=10 * count, once=True)]


SCENARIOS = [
    *(scenario for plan in DELAY_PLANS for scenario in delays(plan)),
    *(Scenario(f"{plan}-steady", WITH_FLOOR, plan, rate=rate, longer=LATENCY_LONGER)
      for plan, rate in FIXED_RATES.items()),
    *(Scenario(plan, WITH_FLOOR, count=pages, longer=4) for plan, pages in SITE_PAGES.items()),
    *(Scenario(f"{plan}-two", BOTH, plan, count=pages, longer=4, once=True, is_pinned=False, reactors=2)
      for plan, pages in SITE_PAGES.items()),
    *(Scenario(name, WITH_FLOOR) for name in (
        "pubsub-16", "pubsub-128", "pubsub-1k", "pubsub-64k", "fan100-128", "ws-pubsub-128", "wss-pubsub-128",
        "ws-fan1000-128", "rr1-16", "rr64-16")),
    *(Scenario(f"unpinned-{size}", plan=f"pubsub-{size}", is_pinned=False) for size in (16, 128)),
    *(Scenario(f"unpinned-{plan}", plan=plan, is_pinned=False) for plan in ("rr1-16", "rr64-16")),
    Scenario("unpinned-light", plan="delay-tcp", rate=10_000, longer=LIGHT_LOAD_LONGER, is_pinned=False),
    Scenario("unpinned-site", plan="site-ws-rooms", count=SITE_PAGES["site-ws-rooms"], longer=4, is_pinned=False),
    Scenario("unpinned-ws-idle", plan="ws-idle", once=True, is_pinned=False),
    *(Scenario(f"unpinned-{plan}", plan=plan, sync_interval="", is_pinned=False)
      for plan in ("js-pub1-128", "js-pub256-128")),
    *(Scenario(name) for name in ("queue4-128", "subs-100k-mix", "wsz-fan100-1k", "wsz-pubsub-b64-128")),
    *(Scenario(name, once=True) for name in ("pub-16", "nn4-16", "nn4-128")),
    # With --own-ids each page numbers its subscriptions in another way, so that no two are sent the same text.
    Scenario("pages-12x130-ids", pages="--pages 12 --size 130 --burst 50 --own-ids", once=True),
    Scenario("pages-12x16k-ids", pages="--pages 12 --size 16384 --burst 2 --own-ids", once=True),
    Scenario("pages-1x1k", pages="--pages 1 --size 1024 --burst 50", once=True),
    Scenario("mqtt-pubsub-128", ALL, floor_plan="pubsub-128", sync_interval=""),
    Scenario("mqtt-fan100-128", ALL, floor_plan="fan100-128"),
    Scenario("mqtt-single-128", BROKERS),
    Scenario("mqtt-qos1-128", BROKERS),
    Scenario("mqtt-fleet-128", BROKERS, once=True),
    Scenario("mqtt-return", (PIPIT, MOSQUITTO)),  # nats-server takes 30 s
    Scenario("js-synced1-128", WITH_FLOOR, "js-pub1-128", sync_interval="always"),
    Scenario("js-synced256-128", WITH_FLOOR, "js-pub256-128", sync_interval="always"),
    *(Scenario(name) for name in ("js-pub1-128", "js-pub256-128", "js-kv-put", "js-direct-get")),
    Scenario("js-catchup-1M", once=True),
    Scenario(SCHEDULES, count=100_000, once=True),
    *(scenario for plan, count in GROWTH.items() for scenario in growth(plan, count)),
    *growth(SOURCES, 20),
    *(Scenario(name, count=300_000, once=True) for name in DISK_SHAPES),
    Scenario("js-old-publish", count=1000, once=True),
    Scenario("js-old-info", count=400_000, once=True),
    Scenario("js-old-info-4M", (PIPIT,), "js-old-info", count=4_000_000, once=True),
    Scenario("js-old-start", count=500, once=True),
    Scenario("quiet", once=True, longer=5),
    *(Scenario(name, once=True) for name in ("idle", "ws-idle", "subs-1M-mix", "startup")),
    *(Scenario(name, BROKERS, once=True) for name in ("mqtt-idle", "mqtt-idle-qos1")),
]
BY_NAME = {scenario.name: scenario for scenario in SCENARIOS}

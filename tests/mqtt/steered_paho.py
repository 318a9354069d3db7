"""A client of paho that a test steers by lines of JSON: see library.py.

steered_paho.py SETTINGS
"""

import json
import sys
import threading
from typing import Any

from paho.mqtt import client as paho  # type: ignore[import-untyped,import-not-found,unused-ignore]

output = threading.Lock()


def tell(**event: object) -> None:
    with output:
        print(json.dumps(event), flush=True)


def on_connect(_client: Any, _data: Any, _flags: Any, code: Any, properties: Any = None) -> None:
    tell(done={"code": getattr(code, "value", code), **(properties.json() if properties else {})})


def on_message(_client: Any, _data: Any, message: Any) -> None:
    ids = getattr(getattr(message, "properties", None), "SubscriptionIdentifier", [])
    tell(message=[message.topic, message.payload.decode(), message.qos, bool(message.retain), ids])


def run(command: dict[str, Any]) -> None:
    if "filters" in command:
        properties = None
        if command["id"]:
            properties = paho.Properties(paho.SUBSCRIBE >> 4)
            properties.SubscriptionIdentifier = command["id"]
        qos = paho.SubscribeOptions(command["qos"]) if settings["version"] == 5 else command["qos"]
        client.subscribe([(name, qos) for name in command["filters"]], properties=properties)
    else:
        client.publish(command["topic"], command["payload"], command["qos"], command["retain"])


settings = json.loads(sys.argv[1])
first = [paho.CallbackAPIVersion.VERSION2] if hasattr(paho, "CallbackAPIVersion") else []
client = paho.Client(*first, client_id=settings["client_id"], protocol=settings["version"], reconnect_on_failure=False)
client.on_connect, client.on_message = on_connect, on_message
client.on_subscribe = lambda _client, _data, _id, codes, *_: tell(done=[getattr(code, "value", code) for code in codes])
client.on_publish = lambda *_: tell(done=[])
client.on_disconnect = lambda *_: tell(lost=True)
if "will" in settings:
    client.will_set(*settings["will"])
if "user" in settings:
    client.username_pw_set(settings["user"], settings.get("password"))
client.connect("127.0.0.1", settings["port"], settings["keep_alive"])
client.loop_start()
for line in sys.stdin:
    run(json.loads(line))

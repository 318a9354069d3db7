"""paho with its default settings: publishes to itself with each QoS, and prints what comes.

paho_client.py PORT VERSION
"""

import sys

from paho.mqtt import client as paho  # type: ignore[import-untyped,import-not-found,unused-ignore]

got = []
first = [paho.CallbackAPIVersion.VERSION2] if hasattr(paho, "CallbackAPIVersion") else []
client = paho.Client(*first, client_id="paho", protocol=int(sys.argv[2]))
client.on_message = lambda _client, _data, message: got.append(f"{message.topic} {message.payload.decode()}")
client.on_connect = lambda *_: client.subscribe([("paho/#", 2)])
client.on_subscribe = lambda *_: [client.publish("paho/x", str(qos), qos) for qos in (0, 1, 2)]
client.connect("127.0.0.1", int(sys.argv[1]))
while len(got) < 3:
    if client.loop() != 0:
        sys.exit("the connection has ended")
client.disconnect()
print(*sorted(got), sep="\n")

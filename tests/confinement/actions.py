"""What a user does, whatever its way in, and what it gets."""

from typing import NamedTuple


class Publish(NamedTuple):
    subject: str
    data: bytes = b"from the user"
    reply: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    retain: bool = False  # only MQTT has it
    is_answer: bool = False  # it has to use the connection that got the request


class Subscribe(NamedTuple):
    subject: str
    queue: str = ""
    stream: str = ""  # events from this stream


class Will(NamedTuple):
    """Another MQTT connection with this will is lost."""

    message: Publish


class Resume(NamedTuple):
    """Another MQTT connection uses this client id."""

    client_id: str
    is_clean: bool


Action = Publish | Subscribe | Will | Resume


class Delivery(NamedTuple):
    subject: str
    data: bytes | None  # with the headers; None if the client shows only subjects
    reply: str = ""
    label: str = ""  # of the subscription, if the protocol tells

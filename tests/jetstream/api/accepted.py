"""Where Pipit's JetStream answers otherwise than the genuine server. Each entry is also a row of
docs/DIFFERENCES.md or tests/differences.md, which accepted_test.py checks.
"""
import re
from collections import Counter
from dataclasses import dataclass
from typing import Callable

from tests.jetstream.api.normal import expanded


@dataclass(frozen=True)
class Accepted:
    what: str          # the cells of that row: the situation,
    genuine: str       # what nats-server does,
    pipit: str         # and what Pipit does
    applies: Callable  # (operation, answers of nats-server, answers of pipit) -> bool


def _call(operation, *calls):
    return operation.subject.startswith(tuple(prefix + call for prefix in (b"$JS.API.", b"$JS.hub.API.")
                                              for call in calls))


def _refused(answers, code):
    return bool(answers) and f'"err_code":{code},' in answers[0]


def _succeeded(answers):
    return bool(answers) and '"error":' not in answers[0]


# Words that may be said by one of both, or otherwise; an answer may have several of them.
NO_DELETED = r'"num_deleted":1,"deleted":\[0\],'
UNUSED_FIRST = r'"first_seq":[01](?=,"first_ts":"0001-01-01T00:00:00Z","last_seq":0,)'
MISSED = (r'(?<="active":-1)(,"error":\{"code":404,"err_code":10059,"description":"stream not found"\})?'
          r'(,"filter_subject":"[^"]*")?')


MIRROR_WINDOW = r'"duplicate_window":\d+,(?="mirror":)'
REFUSED_LAG = r'(?<="lag":)\d+'


def _same_but(pattern, genuine, pipit):
    """Equal without such words, and these are among them."""
    if not genuine or not pipit:
        return False
    texts = [expanded(genuine[0]), expanded(pipit[0])]
    words = [pattern, NO_DELETED, UNUSED_FIRST, MISSED]
    bare = [re.sub("|".join(words), "", text) for text in texts]
    found = [re.findall(pattern, text) for text in texts]
    return bare[0] == bare[1] and found[0] != found[1]


def _lacks_deletion(genuine, pipit):
    """Pipit has said one advisory of a deletion, nats-server none, and all else is the same."""
    deletions = [line for line in pipit.elements() if line.startswith("$JS.EVENT.ADVISORY.STREAM.DELETED.")]
    return len(deletions) == 1 and genuine + Counter(deletions) == pipit


# Applies not to answers but to the counted lines of besides.py. nats-server queues this advisory for the goroutine of
# the stream and then ends that goroutine, which may see its end first.
LOST_ADVISORY = Accepted("the advisory that a stream was deleted",
                         "is sometimes lost",
                         "is always sent",
                         lambda operation, genuine, pipit: _call(operation, b"STREAM.DELETE")
                         and _lacks_deletion(genuine, pipit))

ACCEPTED = (
    Accepted("a request that no endpoint of the API handles",
             "does not answer",
             'answers with "no responders"',
             lambda operation, genuine, pipit: not genuine and pipit[0].startswith("NATS/1.0 503")),
    Accepted("a stream that never held a message reports deleted messages",
             "names sequence 0 before 2.15.4",
             "reports none",
             lambda operation, genuine, pipit: _same_but(NO_DELETED, genuine, pipit)),
    Accepted("`first_seq` of a stream that never had a message, after a purge",
             "1",
             "0",
             lambda operation, genuine, pipit: _same_but(UNUSED_FIRST, genuine, pipit)),
    Accepted("the origin of a mirror or source does not exist",
             "is reported after up to two seconds",
             "is reported at once",
             lambda operation, genuine, pipit: _same_but(MISSED, genuine, pipit)),
    Accepted("`lag` of a mirror or source that is refused by its own limits",
             "leaves out the refused message and the one before it",
             "counts all missing messages",
             lambda operation, genuine, pipit: _same_but(REFUSED_LAG, genuine, pipit)
             and bool(re.search('"max_msg_size":[1-9]|"discard":"new"|"allow_msg_counter":true',
                                expanded(pipit[0])))),
    Accepted("`seq` of a source in an interest stream that has kept none of its copies",
             "is missing",
             "is the last one that was read",
             lambda operation, genuine, pipit: _same_but(r'(?<="lag":0),"seq":\d+', genuine, pipit)
             and '"retention":"interest"' in pipit[0]),
    Accepted("`consumers` of an account",
             "includes those by which mirrors and sources copy",
             "counts only consumers that clients created",
             lambda operation, genuine, pipit: _call(operation, b"INFO") and bool(genuine)
             and re.sub(r'"consumers":\d+', '"consumers":0', genuine[0]) == "".join(pipit)),
    Accepted("the order of sources in an answer",
             "is different each time",
             "is that of the configuration",
             lambda operation, genuine, pipit: bool(genuine) and bool(pipit)
             and genuine[0].count('"sources":[{') > 1
             and sorted(genuine[0]) == sorted(pipit[0])),
    Accepted("a full stream gets a roll-up that does not enlarge it",
             "refuses it",
             "stores it, so objects can be deleted",
             lambda operation, genuine, pipit: b"Nats-Rollup" in operation.headers
             and bool(re.search("maximum (bytes|messages) exceeded", "".join(genuine)))
             and bool(pipit) and '"error":' not in "".join(pipit)),
    Accepted("a message with the last 64-bit sequence",
             "the sequences begin again at 0",
             "is refused, err_code 10077",
             lambda operation, genuine, pipit: _refused(pipit, 10077)
             and "no sequence left" in pipit[0]),
    Accepted("messages with sequences from 2^63 on, after a restart",
             "are lost",
             "are there",
             lambda operation, genuine, pipit: operation.restart
             and re.search(r'"last_seq":9223372036854775[89]\d\d', pipit[0]) is not None),
    Accepted("`duplicate_window` of a mirror, after a restart",
             "is lost",
             "is kept",
             lambda operation, genuine, pipit: (operation.restart or operation.later)
             and _same_but(MIRROR_WINDOW, genuine, pipit)),
    Accepted("the `Nats-Msg-Id` of a deleted message, after a restart",
             "is forgotten, so a duplicate is accepted",
             "is known",
             lambda operation, genuine, pipit: operation.later and _succeeded(genuine)
             and '"duplicate": true' in "".join(pipit) and '"duplicate": true' not in genuine[0]),
    Accepted("a retried publish to a stream with `sources` and no `duplicate_window`",
             "is stored again",
             "is a duplicate for two minutes; copies are not compared",
             lambda operation, genuine, pipit: operation.has_sources and '"duplicate": true' not in "".join(genuine)
             and ('"duplicate": true' in "".join(pipit) or _refused(pipit, 10201))),
    Accepted("an update with a `republish` that has no `dest`",
             "republishes to `>`, and may refuse it with err_code 10069",
             "accepts it and republishes nothing",
             lambda operation, genuine, pipit: _call(operation, b"STREAM.UPDATE") and _succeeded(pipit)
             and _refused(genuine, 10069) and r"to '\u003e': invalid subject" in genuine[0]),
    Accepted("an update to more than one replica",
             "accepts it and does nothing",
             "refuses it, err_code 10074",
             lambda operation, genuine, pipit: _call(operation, b"STREAM.UPDATE")
             and _succeeded(genuine) and _refused(pipit, 10074)),
    Accepted("an update to sources that a create request would refuse",
             "accepts it and never copies anything",
             "refuses it",
             lambda operation, genuine, pipit: _call(operation, b"STREAM.UPDATE")
             and _succeeded(genuine) and "sources" in operation.settings and not _succeeded(pipit)),
    Accepted("a NUL character in a stream's name",
             "fails with err_code 10049",
             "fails with err_code 10052",
             lambda operation, genuine, pipit: (b"\0" in operation.subject or b"\\u0000" in operation.body)
             and not _succeeded(genuine) and _refused(pipit, 10052)),
    Accepted("a stream is deleted and created again",
             "sometimes fails with err_code 10049; contains the old messages if the name has 255 bytes",
             "is empty",
             lambda operation, genuine, pipit: _call(operation, b"STREAM.CREATE") and _succeeded(pipit)
             and '"last_seq":0,' in expanded(pipit[0])
             and (_refused(genuine, 10049) or "n" * 255 in str(genuine) and _succeeded(genuine))),
    Accepted("a check whether invalid subjects overlap",
             "compares them",
             "reports no overlap",
             lambda operation, genuine, pipit: _call(operation, b"STREAM.CREATE", b"STREAM.UPDATE")
             and _refused(genuine, 10052) and "overlaps with" in genuine[0]
             and _refused(pipit, 10052)),
    Accepted("a filter of `NAMES` or `LIST` that is not a valid subject",
             "compares it with the streams' subjects",
             "matches nothing",
             lambda operation, genuine, pipit: _call(operation, b"STREAM.NAMES", b"STREAM.LIST")
             and b"subject" in operation.body and _succeeded(genuine) and bool(pipit)
             and '"total":0' in pipit[0]),
)

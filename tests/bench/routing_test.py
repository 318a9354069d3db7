#!/usr/bin/env python3
"""bench_routing on lists as people save them.

    routing_test.py BENCH_ROUTING
"""
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.support.server_process import check, equal, tap

BENCH = Path(sys.argv[1]).resolve()


def run(subjects, subscriptions, *options, env=None):
    """A list that is None has no file."""
    with tempfile.TemporaryDirectory() as folder:
        for name, content in (("a.txt", subjects), ("b.txt", subscriptions)):
            if content is not None:
                Path(folder, name).write_bytes(content)
        return subprocess.run([BENCH, *options, "a.txt", "b.txt"], cwd=folder, env=env, capture_output=True, text=True,
                              check=False)


def saved_lists_are_read():
    done = run(b"\xef\xbb\xbforders.new\r\n\r\n  orders.k\xc3\xb6ln \t\r\nnobody\rorders.new",
               b"\xef\xbb\xbforders.new\r\norders.* workers\n \norders.>\tworkers\n\n")
    equal((done.returncode, done.stderr), (0, ""))
    # Subscriptions, different subjects, and the average of 2, 1, 0 and 2 receivers.
    equal(done.stdout.splitlines()[-1].split()[:5], ["your", "lists", "3", "3", "1.25"])


def bad_lists_are_named():
    for subjects, subscriptions, fault in [
        (b"a\r\n\r\na..b\r\n", b"a", "a.txt: line 3: a subject must not have an empty token"),
        (b"a\na.*\n", b"a", "a.txt: line 2: a published subject must not have wildcards"),
        (b"a b", b"a", "a.txt: line 1: a subject must not contain spaces"),
        (b"a\0b", b"a", "a.txt: line 1: the line has a control character"),
        (b"a" * 4097, b"a", "a.txt: line 1: the line is longer than 4,096 bytes"),
        (b"a", b"a\n\na.>.b", "b.txt: line 3: a subject must not have an empty token, or a token after '>'"),
        (b"a", b"a workers 1", "b.txt: line 1: a subscription is a subject, and at most the name of a queue group"),
        (b"a", "a\r\n".encode("utf-16"), "b.txt: the file is in UTF-16"),
        (b"a", b"\xef\xbb\xbf\r\n", "b.txt: the list is empty"),
        (None, b"a", "a.txt: No such file"),
    ]:
        done = run(subjects, subscriptions)
        equal((done.returncode, done.stdout), (1, ""))
        check(done.stderr.startswith(fault), fault, done.stderr)


def threads_and_cache_sizes():
    subjects = b"".join(b"a.%d\n" % number for number in range(20_000))
    hits = [int(run(subjects, subjects, "--reactors", count).stdout.splitlines()[-1].split()[8].rstrip("%"))
            for count in ("1", "64")]
    check(hits[0] > 90 and hits[1] < 50, hits)
    done = run(b"a", b"a q", "--readers", "2", "--writer")
    check(done.returncode == 0 and int(done.stdout.split()[-1]) > 0, done)
    for options in (["--readers", "0"], ["--reactors", "65"], ["--runs"], ["--inboxes", "0"], ["--unknown"]):
        done = run(b"a", b"a", *options)
        check(done.returncode == 64 and options[0] in done.stderr.splitlines()[0], done)


def inboxes_change():
    subjects = b"".join(b"_INBOX.%d\n" % number for number in range(5000))
    for first_token, are_kept in ((b"_INBOX", False), (b"orders", True)):
        listed = subjects.replace(b"_INBOX", first_token)
        done = run(listed, listed, "--reactors", "2", "--inboxes", "1", "--runs", "1")
        hits = int(done.stdout.splitlines()[-1].split()[8].rstrip("%"))
        check((hits > 95) == are_kept, first_token, done)


def a_differing_sublist_fails():
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder, "sublist")
        for script, status in (("echo 2 100", 0), ("echo 3 100", 1), ("exit 1", 1)):
            program.write_text(f"#!/bin/sh\n{script}\n")
            program.chmod(0o755)
            equal(run(b"a", b"a q\n* q", "--sublist", "--runs", "1", env={"SUBLIST_BENCH": program}).returncode, status)


if __name__ == "__main__":
    tap([("line ends, a byte order mark and blank lines are accepted", saved_lists_are_read),
         ("a bad list is refused with its name and line", bad_lists_are_named),
         ("the options choose threads and the size of the cache", threads_and_cache_sizes),
         ("changing inboxes cost cache hits only under their own first token", inboxes_change),
         ("another number of subscribers in the Sublist is an error", a_differing_sublist_fails)])

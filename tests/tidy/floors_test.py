#!/usr/bin/env python3
"""Proves that floors.py finds what it is there to find: in a small house each fault is planted alone
and must be named, and the house without it must be clean."""
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from floors import MAX_LINES, faults

CLEAN = {
    "README.md": "",
    "server/include/pipit/result.h": "#include <string>\n",
    "server/include/pipit/server.h": "#include <pipit/result.h>\n",
    "protocol/subject.h": '#include <sha2.h>\n#include "pipit/result.h"\n#include <span>\n',
    "protocol/parser.cc": '#include "protocol/parser.h"\n#include "protocol/subject.h"\n',
    "protocol/parser.h": "",
    "transport/loop.h": '#include <uv.h>\n#include <atomic>\n#include "transport/platform/socket.h"\n',
    "transport/platform/socket.h": "",
    "transport/platform/posix_socket.h": "#include <sys/socket.h>\n#include <uv.h>\n",
    "server/process/platform/linux.cc": '#include <signal.h>\n#include "transport/platform/posix_socket.h"\n',
    "jetstream/store/platform/linux.cc": '#include <fcntl.h>\n#include "jetstream/store/block.cc"\n',
    "server/router/trie.cc": '#include "protocol/subject.h"\n#include <xxhash.h>\n#include <mutex>\n',
    "jetstream/store/block.cc": "#include <xxhash.h>\n",
    "jetstream/stream/stream.cc": '#include "jetstream/runtime/host.h"\n#include "protocol/parser.h"\n',
    "jetstream/runtime/host.h": "",
    "server/parts/mqtt/service.h": '#include "jetstream/stream/stream.cc"\n#include "server/server.cc"\n',
    "server/parts/leaf/link.h": '#include "jetstream/runtime/host.h"\n',
    "server/parts/mqtt/part.cc": '#include "server/parts/mqtt/service.h"\n',
    "server/process/export_backup.cc": '#include "server/parts/mqtt/service.h"\n#include "server/parts/leaf/link.h"\n',
    "server/server.cc": '#include "transport/loop.h"\n'
                        '#include "pipit_config.h"\n#include <crypt.h>\n#include <chrono>\n',
    "tests/loop_test.cc": '#include <doctest/doctest.h>\n#include "transport/loop.h"\n',
    "build/utils.cc": '#include "nowhere.h"\n',
}


def house(planted, rows=None):
    """The faults of CLEAN with the files of `planted` added to it."""
    with tempfile.TemporaryDirectory() as folder:
        for path, text in {**CLEAN, **planted}.items():
            file = Path(folder, path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
        subprocess.run("git init --quiet && git add --all -- . :!build", shell=True, cwd=folder, check=True)
        return list(faults(Path(folder), rows or {}))


class Floors(unittest.TestCase):
    def test_a_clean_house_has_no_faults(self):
        self.assertEqual(house({}), [])

    def test_a_long_file_is_a_fault_only_past_the_limit(self):
        self.assertEqual(house({"server/long.cc": "\n" * MAX_LINES}), [])
        self.assertEqual(len(house({"server/long.cc": "\n" * (MAX_LINES + 1)})), 1)

    def test_an_assertion_may_stand_in_either_file(self):
        header = {"server/x.h": "// Requires: not empty.\nint first();\n"}
        self.assertEqual(house({**header, "server/x.cc": "int first() { PIPIT_ASSERT(true); }\n"}), [])


class Rows(unittest.TestCase):
    ROWS = {"bench/": (". tool", "left right", "base")}

    def include(self, source, target):
        """The faults of a tree in which one file of bench/ includes another."""
        return house({f"bench/{target}": "", f"bench/{source}": f'#include "bench/{target}"\n'}, self.ROWS)

    def test_a_folder_includes_itself_and_every_lower_row(self):
        for source, target in (("left/a.h", "left/b.h"), ("left/a.h", "left/deep/b.h"), ("a.h", "b.h"),
                               ("left/a.h", "base/b.h"), ("a.h", "base/b.h"), ("tool/deep/a.h", "right/b.h")):
            self.assertEqual(self.include(source, target), [], (source, target))

    def test_a_higher_row_is_a_fault(self):
        self.assertEqual(self.include("base/a.h", "left/b.h"),
                         ["bench/base/a.h: includes bench/left/b.h: bench/left is not in a row below bench/base"])
        self.assertEqual(len(self.include("left/deep/a.h", "b.h")), 1)

    def test_the_same_row_is_a_fault(self):
        for source, target in (("left/a.h", "right/b.h"), ("right/a.h", "left/b.h"), ("tool/a.h", "b.h")):
            self.assertEqual(len(self.include(source, target)), 1, (source, target))

    def test_a_folder_without_a_row_is_a_fault(self):
        for source, target in (("new/a.h", "base/b.h"), ("a.h", "new/b.h"), ("new/a.h", "new/b.h")):
            self.assertEqual(self.include(source, target),
                             [f"bench/{source}: includes bench/{target}: bench/new is in no row"])

    def test_rows_apply_only_inside_their_folder(self):
        planted = {"bench/base/a.h": '#include "transport/loop.h"\n', "tests/a.cc": '#include "bench/base/a.h"\n'}
        self.assertEqual(house(planted, self.ROWS), [])


PLANTED = {
    "protocol knows no sockets": ("protocol/x.cc", "#include <sys/socket.h>\n"),
    "protocol knows no libuv": ("protocol/x.cc", "#include <uv.h>\n"),
    "protocol knows no libuv headers": ("protocol/x.cc", "#include <uv/unix.h>\n"),
    "protocol has no threads": ("protocol/x.cc", "#include <thread>\n"),
    "protocol reads no clock": ("protocol/x.cc", "#include <chrono>\n"),
    "protocol knows no transport": ("protocol/x.cc", '#include "transport/loop.h"\n'),
    "protocol knows no server": ("protocol/x.cc", '#include "server/router/trie.cc"\n'),
    "protocol knows no public server": ("protocol/x.cc", "#include <pipit/server.h>\n"),
    "transport knows no protocol": ("transport/x.h", '#include "protocol/subject.h"\n'),
    "transport parses no JSON": ("transport/x.h", "#include <simdjson.h>\n"),
    "the router knows only subjects": ("server/router/x.h", '#include "protocol/parser.h"\n'),
    "the router knows no server": ("server/router/x.h", '#include "server/server.cc"\n'),
    "the router knows no sockets": ("server/router/x.h", "#include <sys/socket.h>\n"),
    "transport has no system header": ("transport/x.cc", "#include <sys/socket.h>\n"),
    "the server has no system header": ("server/x.cc", "#include <unistd.h>\n"),
    "the process has no system header": ("server/process/x.cc", "#include <signal.h>\n"),
    "the store has no system header": ("jetstream/store/x.cc", "#include <fcntl.h>\n"),
    "not any folder is a platform folder": ("server/parts/leaf/platform/x.cc", "#include <unistd.h>\n"),
    "the server sees no system type": ("server/x.cc", '#include "transport/platform/posix_socket.h"\n'),
    "the platform knows no loop": ("transport/platform/x.cc", '#include "transport/loop.h"\n'),
    "the platform of the store has no libuv": ("jetstream/store/platform/x.cc", "#include <uv.h>\n"),
    "the store knows no protocol": ("jetstream/store/x.cc", '#include "protocol/subject.h"\n'),
    "the store reads no wall clock": ("jetstream/store/x.cc", "#include <chrono>\n"),
    "JetStream knows no server": ("jetstream/x.cc", '#include "server/server.cc"\n'),
    "JetStream knows no transport": ("jetstream/x.cc", '#include "transport/loop.h"\n'),
    "the core knows no part": ("server/broker/x.cc", '#include "server/parts/mqtt/service.h"\n'),
    "the core knows no interface of a part": ("server/x.cc", '#include "jetstream/runtime/host.h"\n'),
    "a part knows only those that it brings": ("server/parts/leaf/x.cc", '#include "server/parts/mqtt/service.h"\n'),
    "so does its file in parts": ("server/parts/leaf/part.cc", '#include "jetstream/stream/stream.cc"\n'),
    "public headers know no third party": ("server/include/pipit/x.h", "#include <uv.h>\n"),
    "public headers know no floor": ("server/include/pipit/x.h", '#include "protocol/parser.h"\n'),
    "an include with blanks counts": ("protocol/x.cc", "  #  include  <uv.h>\n"),
    "paths begin at the root": ("server/x.cc", '#include "server.cc"\n'),
    "code has a floor": ("docs/x.cc", "#include <string>\n"),
    "no file is called utils": ("server/utils.cc", ""),
    "no file is called string_helpers": ("server/string_helpers.h", ""),
    "nothing new at the top": ("notes.md", ""),
    "what is required is asserted": ("server/x.h", "// Requires: not empty.\nint first();\n"),
}


def planted_case(path, text):
    def case(self):
        self.assertEqual([fault.split(":")[0] for fault in house({path: text})], [path])
    return case


for name, (path, text) in PLANTED.items():
    setattr(Floors, "test " + name, planted_case(path, text))

if __name__ == "__main__":
    unittest.main(argv=sys.argv)

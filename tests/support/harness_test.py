#!/usr/bin/env python3
"""Proves that a test fails if its server ends badly, and that a test program's exit status shows a failure."""
import os
import signal
import subprocess
import sys
import unittest

from tests.support.server_process import ServerProcess

SERVER = """
import signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
signal.signal(signal.SIGINT, signal.SIG_DFL)
print("Server is ready", file=sys.stderr)
signal.sigwait([signal.SIGINT])
print(sys.argv[2], file=sys.stderr)
sys.exit(int(sys.argv[1]))
"""
REPORTS = ("==1==ERROR: LeakSanitizer: detected memory leaks", "WARNING: ThreadSanitizer: data race",
           "store.cc:1:2: runtime error: signed integer overflow")


def server(status=0, last_line=""):
    return ServerProcess(sys.executable, args=["-c", SERVER, status, last_line]).ready()


def crash(process):
    os.kill(process.pid, signal.SIGKILL)  # as the OOM killer does
    process.process.wait()


class ServerExit(unittest.TestCase):
    def test_a_normal_stop_and_an_announced_kill_pass(self):
        with server() as process:
            process.stop(signal.SIGKILL)
            process.launch()
            process.ready().allow_status(-signal.SIGKILL)
            crash(process)
            process.launch()
            process.ready()
        self.assertEqual(process.process.returncode, 0)

    def test_an_error_status_fails(self):
        for action in (ServerProcess.ready, ServerProcess.stop, lambda it: (it.send(signal.SIGINT), it.end())):
            with self.assertRaisesRegex(AssertionError, "status 1"), server(1) as process:
                action(process)

    def test_a_sanitizer_report_fails(self):
        for report in REPORTS:
            with self.assertRaisesRegex(AssertionError, report), server(0, report):
                pass

    def test_a_crash_fails(self):
        for action in (ServerProcess.ready, ServerProcess.end, ServerProcess.launch, lambda it: it.stop(signal.SIGKILL)):
            with self.assertRaisesRegex(AssertionError, "status -9"), server() as process:
                crash(process)
                action(process)


class ExitStatus(unittest.TestCase):
    def test_tap(self):
        for cases, status in (("('a', int)", 0), ("('a', lambda: 1 / 0), ('b', int)", 1), ("", 1)):
            program = f"from tests.support.server_process import tap; tap([{cases}])"
            self.assertEqual(subprocess.run([sys.executable, "-c", program], capture_output=True, check=False).returncode,
                             status)


if __name__ == "__main__":
    unittest.main()

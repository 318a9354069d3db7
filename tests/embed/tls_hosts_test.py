#!/usr/bin/env python3
"""Proves which TLS library Pipit chooses in each kind of program, that TLS then works, and that the program exits cleanly.

    tls_hosts_test.py LIBPIPIT_SO LIBPIPIT_A PIPIT
"""
import os
import re
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
from contextlib import chdir
from functools import partial
from pathlib import Path

from tests.install.commands import CXX, run
from tests.support.server_process import ServerProcess, Skipped, check, tap

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
SHARED, STATIC, BROKER = (Path(each).resolve() for each in sys.argv[1:4])
WITH_SHARED = (SHARED, f"-Wl,-rpath,{SHARED.parent}", "-pthread")
CHOOSE_OPENSSL, CHOOSE_MBEDTLS = {"CHOICE": "1"}, {"CHOICE": "2"}
OPENSSL = r"OpenSSL 3\S*, because this process can load it safely"
CHOSEN_OPENSSL = r"OpenSSL \S+, because the program has chosen it"
IN_USE = r"mbed TLS \S+, because the program has loaded OpenSSL itself"
CONFLICT = r"mbed TLS \S+, because the program has its own OpenSSL or BoringSSL"
ISOLATED = r"OpenSSL 3\S*, because the program has its own mbed TLS"
BORINGSSL = next(Path("/usr/lib").glob("*/android/libssl.so.0"), None)  # Debian's android-libboringssl


def with_static() -> list[object]:
    flags = re.search(r"^Libs\.private:(.*)", (STATIC.parents[2] / "meson-private/pipit.pc").read_text(), re.MULTILINE)
    assert flags
    return [STATIC, *flags[1].split()]


def link(name: str, *more: object) -> str:
    run(*CXX, "-o", name, "host.o", "guest.o", *more)
    return f"./{name}"


def uses(library: str, *command: object, env: dict[str, str] | None = None) -> str:
    """Runs a program, which must succeed, and whose server must log `library`."""
    done = subprocess.run([str(word) for word in command], env=os.environ | (env or {}), capture_output=True, text=True,
                          timeout=100, check=False)
    check(done.returncode == 0, command, "ends with", done.returncode, done.stdout[-1000:], done.stderr[-1000:])
    check(re.search(f"^log: The TLS library is {library}", done.stdout, re.MULTILINE), done.stdout)
    return done.stdout


def plain_program() -> None:
    uses(OPENSSL, "./host", "round_trip")


def own_choice() -> None:
    uses(r"mbed TLS \S+, because the program has chosen it", "./host", "round_trip", env=CHOOSE_MBEDTLS)
    uses(CHOSEN_OPENSSL, "./host", "round_trip", env=CHOOSE_OPENSSL)


def unusable_openssl() -> None:
    Path("broken").mkdir()
    Path("broken/libssl.so.3").touch()
    uses(r"mbed TLS \S+, because OpenSSL cannot be loaded: .*libssl", "./host", "round_trip", env={"LD_LIBRARY_PATH": "broken"})
    Path("no_algorithms.cnf").write_text("openssl_conf = a\n[a]\nalg_section = b\n[b]\ndefault_properties = provider=none\n")
    uses(r"mbed TLS \S+, because OpenSSL \S+ does not work as it is configured", "./host", "round_trip",
         env={"OPENSSL_CONF": "no_algorithms.cnf"})
    said = uses(IN_USE, "./host", "init_openssl", "clean_up_openssl", "round_trip", env=CHOOSE_OPENSSL)
    check("refused: pipit_use_tls_library: OpenSSL cannot be initialised" in said, said)


def shared_openssl() -> None:
    host = link("with_openssl", *WITH_SHARED, "-Wl,--no-as-needed", "-lssl", "-lcrypto")
    uses(IN_USE, host, "init_openssl", "round_trip")
    uses(CHOSEN_OPENSSL, host, "init_openssl", "round_trip", env=CHOOSE_OPENSSL)


def older_openssl() -> None:
    """Its symbols have another version, so they do not replace those of OpenSSL 3."""
    Path("old.c").write_text("void BIO_new(void) { __builtin_trap(); }\n")
    Path("old.map").write_text("OPENSSL_1_1_0 { global: BIO_new; };\n")
    run("cc", "-shared", "-fPIC", "old.c", "-Wl,--version-script=old.map", "-o", "old.so")
    uses(OPENSSL, "./host", "round_trip", env={"LD_PRELOAD": "./old.so"})


def exported_openssl() -> None:
    uses(CONFLICT, link("exporting", *WITH_SHARED, "-rdynamic", "-Wl,-u,BIO_new", "-l:libcrypto.a"), "round_trip")


def boringssl() -> None:
    if not BORINGSSL:
        raise Skipped("android-libboringssl is not installed")
    host = link("with_boringssl", *WITH_SHARED, "-Wl,--no-as-needed", BORINGSSL, BORINGSSL.with_name("libcrypto.so.0"),
                f"-Wl,-rpath,{BORINGSSL.parent}")
    uses(CONFLICT, host, "round_trip")
    uses(CHOSEN_OPENSSL, host, "round_trip", env=CHOOSE_OPENSSL)
    said = uses(CONFLICT, host, "load_openssl", "round_trip", env=CHOOSE_OPENSSL)
    check("refused: pipit_use_tls_library: the program has its own" in said, said)


def both_exported() -> None:
    Path("own.c").write_text("void BIO_new(void) { __builtin_trap(); }\nvoid mbedtls_mpi_init(void) { __builtin_trap(); }\n")
    run("cc", "-shared", "-fPIC", "own.c", "-o", "own.so")
    said = uses(ISOLATED, "./host", "round_trip", env={"LD_PRELOAD": "./own.so"} | CHOOSE_MBEDTLS)
    check("refused: pipit_use_tls_library: the program has its own mbed TLS" in said, said)


def node() -> None:
    if not shutil.which("node"):
        raise Skipped("Node is not installed")
    exports = run("nm", "-D", "--defined-only", run("node", "-p", "process.execPath").strip())
    expected = ISOLATED if " mbedtls_mpi_init\n" in exports else CONFLICT if " BIO_new\n" in exports else IN_USE
    uses(expected, "node", "-e", "require('tls').createSecureContext(); process.dlopen({exports: {}}, './guest.so')")


def python() -> None:
    program = "import ssl, ctypes, sys; ssl.create_default_context(); sys.exit(ctypes.CDLL('./guest.so').%s())"
    shares_openssl = "/libcrypto.so.3" in Path("/proc/self/maps").read_text()  # some builds hide a static one
    uses(IN_USE if shares_openssl else OPENSSL, sys.executable, "-c", program % "guest_round_trip")
    for _ in range(10):
        uses(CHOSEN_OPENSSL, sys.executable, "-c", program % "guest_begin_handshakes", env=CHOOSE_OPENSSL)


def static_program() -> None:
    # Debian has no static wslay or simdjson, and this program calls neither.
    libraries = ["-luv_a" if flag == "-luv" and Path(run("cc", "-print-file-name=libuv_a.a").strip()).exists() else flag
                 for flag in with_static() if flag not in ("-lwslay", "-lsimdjson")]
    host = link("static", "-static", "-Wl,-S,--unresolved-symbols=ignore-all", *libraries)
    uses(r"mbed TLS \S+, because a statically linked program cannot load OpenSSL", host, "round_trip")


def unloaded_plugin() -> None:
    Path("plugin.map").write_text("{ global: guest_round_trip; local: *; };\n")
    run(*CXX, "-shared", "guest.o", "-Wl,-S,--version-script=plugin.map", *with_static(), "-o", "plugin.so")
    run("cc", "-DWITHOUT_GUEST", "-I", ROOT, HERE / "tls_host.c", "-o", "loader")
    for plugin in ("./plugin.so", "./guest.so"):
        uses(CHOSEN_OPENSSL, "./loader", "init_openssl", plugin, plugin, "fork", env=CHOOSE_OPENSSL)
        uses(IN_USE, "./loader", "init_openssl", plugin, plugin, "fork")
        uses(OPENSSL, "./loader", plugin, plugin, "fork")
    # With mbed TLS, dlclose() removes the plugin's code, even if the plugin exports all of its symbols.
    run(*CXX, "-shared", "guest.o", "-Wl,-S", *with_static(), "-o", "replaceable.so")
    uses("mbed TLS", "./loader", "./replaceable.so", "unloaded=./replaceable.so", env=CHOOSE_MBEDTLS)


def exits_during_handshakes() -> None:
    for _ in range(50):
        uses(CHOSEN_OPENSSL, "./host", "init_openssl", "handshakes", env=CHOOSE_OPENSSL)
        uses(CHOSEN_OPENSSL, "./host", "stop_at_exit", "init_openssl", "handshakes", env=CHOOSE_OPENSSL)


def other_ends_during_handshakes() -> None:
    uses(OPENSSL, "./host", "stop_at_exit", "handshakes")
    uses(OPENSSL, "./host", "stop_at_exit", "handshakes", "clean_up_openssl")
    uses(CHOSEN_OPENSSL, "./host", "init_openssl", "handshakes", "fork", env=CHOOSE_OPENSSL)


def tls_in_fork_handler() -> None:
    """The handler is older than Pipit's, so it runs while Pipit keeps its threads out of OpenSSL."""
    uses(OPENSSL, "./host", "round_trip_at_fork", "round_trip", "fork")


def last_message() -> None:
    folder = Path.cwd()
    config = f'listen: "127.0.0.1:-1"\ntls {{ cert_file: "{folder}/cert.pem", key_file: "{folder}/key.pem" }}'
    with ServerProcess(BROKER, config=config) as server, socket.create_connection(("127.0.0.1", server.port()), 60) as plain:
        plain.makefile("rb", buffering=0).readline()
        with ssl.create_default_context(cafile="cert.pem").wrap_socket(plain, server_hostname="127.0.0.1") as reader:
            reader.sendall(b'CONNECT {"verbose":false}\r\nSUB last 1\r\nPING\r\n')
            lines = reader.makefile("rb")
            check(b"PONG\r\n" in lines)
            url = f"tls://127.0.0.1:{server.port()}"
            for steps in (("stop_at_exit", url), ("init_openssl", "stop_at_exit", url), ("stop_at_exit", "init_openssl", url),
                          ("stop_at_exit", url, "init_openssl")):
                run("./host", *steps, timeout=100)
                check(b"words\r\n" in lines)


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="pipit-tls-hosts-") as folder, chdir(folder):
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
            "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "key.pem", "-out", "cert.pem")
        compile_c = partial(run, "cc", "-Wall", "-Wextra", "-Werror", "-fPIC", "-I", ROOT, "-I", ROOT / "server/include", "-c")
        compile_c(HERE / "tls_host.c", "-o", "host.o")
        compile_c(HERE / "tls_guest.c", "-o", "guest.o")
        link("host", *WITH_SHARED)
        run("cc", "-shared", "guest.o", *WITH_SHARED, "-o", "guest.so")
        tap([("a plain program gets OpenSSL, and TLS 1.3", plain_program),
             ("a program may choose, once", own_choice),
             ("without a working OpenSSL it gets mbed TLS", unusable_openssl),
             ("a program that has the shared OpenSSL gets it only by choice", shared_openssl),
             ("OpenSSL 1.1 is no obstacle", older_openssl),
             ("a program that exports its own OpenSSL keeps mbed TLS", exported_openssl),
             ("a program with BoringSSL keeps mbed TLS", boringssl),
             ("a program that also exports its own mbed TLS gets an isolated OpenSSL", both_exported),
             ("Node", node),
             ("Python, also with exits during handshakes", python),
             ("a static program keeps mbed TLS", static_program),
             ("a program unloads a plugin, forks and exits", unloaded_plugin),
             ("100 exits during handshakes", exits_during_handshakes),
             ("a fork and OPENSSL_cleanup() during handshakes", other_ends_during_handshakes),
             ("a fork handler of the program uses TLS", tls_in_fork_handler),
             ("a global client sends its last message at exit", last_message)])


if __name__ == "__main__":
    main()

"""Compiles the libraries that Pipit needs from Debian's patched sources, for a system that Debian has no packages for.

Their headers come from Debian's packages, which have the generated ones too. Of OpenSSL only the headers are needed.
"""
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from server.package.dist import debian_archive, sysroot
from server.package.dist.commands import output_of
from server.package.dist.debian_archive import Package
from server.package.dist.toolchain import Toolchain


@dataclass(frozen=True)
class Library:
    name: str  # for the linker
    pkg_config: str
    headers: str  # Debian's package
    files: str = ""  # patterns in the source of that package
    flags: str = ""  # {source} stands for the folder of the source
    needs: str = ""  # libraries of the system, as flags


LIBUV_ON_POSIX = ("async core dl fs getaddrinfo getnameinfo loop-watcher loop pipe poll process random-devurandom "
                  "signal stream tcp thread tty udp")
LIBUV_BY_SYSTEM = {
    "linux": "linux procfs-exepath proctitle random-getrandom random-sysctl-linux",
    "darwin": "bsd-ifaddrs darwin darwin-proctitle fsevents kqueue proctitle random-getentropy",
    "freebsd": "bsd-ifaddrs bsd-proctitle freebsd kqueue posix-hrtime random-getrandom",
}


def libuv(system: str) -> Library:
    if system == "windows":
        return Library("uv", "libuv", "libuv1-dev", "src/*.c src/win/*.c",
                       "-DWIN32_LEAN_AND_MEAN -I{source}/src", "-lpsapi -liphlpapi -luserenv -lws2_32 -ldbghelp -lole32")
    files = " ".join(f"src/unix/{name}.c" for name in f"{LIBUV_ON_POSIX} {LIBUV_BY_SYSTEM[system]}".split())
    return Library("uv", "libuv", "libuv1-dev", f"src/*.c {files}", "-D_GNU_SOURCE -I{source}/src")


# Debian's libz-mingw-w64 is a separate copy, which can lack the security updates of this package.
ZLIB = Library("z", "zlib", "zlib1g-dev", "*.c")
# Only the bcrypt part of libxcrypt. The flags stand for what its configure script would find.
LIBXCRYPT = Library("crypt", "libcrypt", "libcrypt-dev", "lib/crypt.c lib/crypt-bcrypt.c lib/util-*.c",
                    "-DHAVE_CONFIG_H -DIN_LIBCRYPT -DHAVE_MAX_ALIGN_T -DENDIANNESS_IS_LITTLE -include stdalign.h")


def generate_libxcrypt_headers(source: Path, include: Path) -> None:
    """Runs libxcrypt's own scripts, because Debian's crypt.h needs glibc."""
    version = re.findall(r"AC_INIT\(\[\w+\],\s*\[(.*?)\]", (source / "configure.ac").read_text())[0]
    config = include / "crypt-config.h"
    config.write_text(f'#define PACKAGE_VERSION "{version}"\n')
    hashes = [f"{source}/lib/hashes.conf", ",bcrypt,bcrypt_a,bcrypt_x,bcrypt_y,"]
    unversioned = ["no", "SYMVER_MIN=XCRYPT_2.0", "SYMVER_FLOOR=XCRYPT_2.0", "COMPAT_ABI=no"]
    for name, arguments in {"crypt": [f"{source}/lib/crypt.h.in", str(config), *hashes], "crypt-hashes": hashes,
                            "crypt-symbol-vers": [*unversioned, f"{source}/lib/libcrypt.map.in"]}.items():
        (include / f"{name}.h").write_text(output_of("perl", source / f"build-aux/scripts/gen-{name}-h", *arguments))


def for_system(system: str) -> list[Library]:
    windows = system == "windows"
    return [
        libuv(system),
        Library("simdjson", "simdjson", "libsimdjson-dev", "singleheader/simdjson.cpp",
                "-std=c++17 -DSIMDJSON_IMPLEMENTATION_ICELAKE=0"),
        Library("lz4", "liblz4", "liblz4-dev", "lib/lz4.c"),
        Library("snappy", "snappy", "libsnappy-dev", "snappy.cc snappy-c.cc snappy-s*.cc"),
        Library("wslay", "libwslay", "libwslay-dev", "lib/*.c",
                "-DHAVE_WINSOCK2_H" if windows else "-DHAVE_ARPA_INET_H"),
        Library("md", "libmd", "libmd-dev", "src/sha1.c src/sha2.c"),
        Library("sodium", "libsodium", "libsodium-dev", "src/libsodium/**/*.c",
                "-DCONFIGURED -DNATIVE_LITTLE_ENDIAN -D_GNU_SOURCE -Wno-implicit-function-declaration "
                "-I{source}/src/libsodium/include/sodium -I{root}/usr/include/sodium"),
        # Its three parts as one.
        Library("mbedtls", "mbedtls mbedx509 mbedcrypto", "libmbedtls-dev", "library/*.c",
                needs="-lbcrypt" if windows else ""),
        Library("", "libxxhash", "libxxhash-dev"),
        Library("", "doctest", "doctest-dev"),
        *([ZLIB, LIBXCRYPT] if windows else [Library("", "openssl", "libssl-dev")]),
    ]


def adapt_headers(tools: Toolchain) -> None:
    include = tools.root / "usr/include"
    (include / "config.h").touch()  # libmd includes it
    if tools.system == "windows":
        generate_libxcrypt_headers(debian_archive.source(sysroot.packages(tools)[LIBXCRYPT.headers]), include)
        generated = include / "snappy-stubs-public.h"  # says that there is a sys/uio.h
        generated.write_text(generated.read_text().replace("#if 1 ", "#if 0 ").replace("#if !1 ", "#if !0 "))


def build(tools: Toolchain, flags: Sequence[str] = (), installed: Sequence[Package] = ()) -> None:
    """Puts the current headers, libraries and pkg-config files into the root. See sysroot.update() for `installed`."""
    needed = for_system(tools.system)
    current = debian_archive.versions("amd64", [library.headers for library in needed])
    sysroot.update(tools, "amd64", {library.headers: current[library.headers] for library in needed}, installed)
    descriptions = tools.root / tools.libdir / "pkgconfig"
    if not all((descriptions / f"{library.pkg_config.split()[0]}.pc").exists() for library in needed):
        adapt_headers(tools)
        descriptions.mkdir(exist_ok=True)
    packages = sysroot.packages(tools)
    for library in needed:
        if library.files:
            source = debian_archive.source(packages[library.headers])
            files = sorted(path for pattern in library.files.split() for path in source.glob(pattern))
            own_flags = library.flags.format(source=source, root=tools.root).split()
            tools.add_library(library.name, files, [*flags, *own_flags])
        version = packages[library.headers].version.partition("-")[0]
        for package in library.pkg_config.split():
            (descriptions / f"{package}.pc").write_text(
                f"Name: {package}\nDescription:\nVersion: {version}\n"
                + (f"Libs: -L/{tools.libdir} -l{library.name} {library.needs}\n" if library.name else ""))

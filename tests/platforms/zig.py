"""Builds Pipit, unoptimised, for a system whose C library comes with zig. The other libraries are compiled first.

Their headers come from Debian's packages, which have the generated ones too. Of OpenSSL only the headers are needed.
"""
from dataclasses import dataclass

from server.package.dist import debian_archive
from server.package.dist.commands import ROOT, output_of
from server.package.dist.toolchain import Toolchain

TOOLS = ROOT / "build/platforms/tools/bin"  # `./dev platforms` installs tools.txt there
LEFT_OUT = ("bcrypt", "deflate")


@dataclass(frozen=True)
class Library:
    name: str  # for the linker
    pkg_config: str
    headers: str  # Debian's package
    source: str = ""  # Debian's source package
    files: str = ""  # patterns
    flags: str = ""  # {source} stands for the folder of the source


LIBUV_EVERYWHERE = ("async core dl fs getaddrinfo getnameinfo loop-watcher loop pipe poll process random-devurandom "
                    "signal stream tcp thread tty udp")
LIBUV_BY_SYSTEM = {
    "linux": "epoll linux-* procfs-exepath proctitle random-getrandom random-sysctl-linux",
    "darwin": "bsd-ifaddrs darwin darwin-proctitle fsevents kqueue proctitle random-getentropy",
    "freebsd": "bsd-ifaddrs bsd-proctitle freebsd kqueue posix-hrtime random-getrandom",
}


def libraries(system: str) -> list[Library]:
    libuv = " ".join(f"src/unix/{name}.c" for name in f"{LIBUV_EVERYWHERE} {LIBUV_BY_SYSTEM[system]}".split())
    return [
        Library("uv", "libuv", "libuv1-dev", "libuv1", f"src/*.c {libuv}", "-D_GNU_SOURCE -I{source}/src"),
        Library("simdjson", "simdjson", "libsimdjson-dev", "simdjson", "singleheader/simdjson.cpp",
                "-std=c++17 -DSIMDJSON_IMPLEMENTATION_ICELAKE=0"),
        Library("lz4", "liblz4", "liblz4-dev", "lz4", "lib/lz4.c"),
        Library("snappy", "snappy", "libsnappy-dev", "snappy", "snappy.cc snappy-c.cc snappy-s*.cc"),
        Library("wslay", "libwslay", "libwslay-dev", "wslay", "lib/*.c", "-DHAVE_ARPA_INET_H"),
        # Without its header for aliases, which macOS does not have.
        Library("md", "libmd", "libmd-dev", "libmd", "src/sha1.c src/sha2.c", "-DLIBMD_LOCAL_LINK_H"),
        Library("sodium", "libsodium", "libsodium-dev", "libsodium", "src/libsodium/**/*.c",
                "-DCONFIGURED -DNATIVE_LITTLE_ENDIAN -D_GNU_SOURCE -Wno-implicit-function-declaration "
                "-I{source}/src/libsodium/include/sodium -I{root}/usr/include/sodium"),
        # Its three parts as one.
        Library("mbedtls", "mbedtls mbedx509 mbedcrypto", "libmbedtls-dev", "mbedtls", "library/*.c"),
        Library("", "libxxhash", "libxxhash-dev"),
        Library("", "openssl", "libssl-dev"),
    ]


def toolchain(name: str, target: str, system: str) -> Toolchain:
    """`target` is zig's name, such as aarch64-macos; `system` is meson's."""
    folder = ROOT / "build/platforms" / name
    zig = output_of(TOOLS / "python3", "-c", "import ziglang; print(ziglang.__path__[0])").strip() + "/zig"
    include = folder / "root/usr/include"
    flags = ["-target", target, "-fno-sanitize=undefined", "-g0",
             "-isystem", str(include), "-isystem", str(include / "x86_64-linux-gnu")]
    tools = Toolchain(folder, system, target.split("-")[0], [zig, "cc", *flags], [zig, "c++", *flags], [zig, "ar"],
                      meson=str(TOOLS / "meson"))
    needed = libraries(system)
    descriptions = tools.root / tools.libdir / "pkgconfig"
    if not descriptions.exists():
        debian_archive.unpack("amd64", [library.headers for library in needed], tools.root)
        (include / "config.h").touch()  # libmd includes it
        descriptions.mkdir()
    versions = debian_archive.versions("amd64", [library.headers for library in needed])
    for library in needed:
        if library.source:
            source = debian_archive.source(library.source)
            files = sorted(path for pattern in library.files.split() for path in source.glob(pattern))
            tools.add_library(library.name, files, library.flags.format(source=source, root=tools.root).split())
        for package in library.pkg_config.split():
            (descriptions / f"{package}.pc").write_text(
                f"Name: {package}\nDescription:\nVersion: {versions[library.headers].partition('-')[0]}\n"
                + (f"Libs: -L/{tools.libdir} -l{library.name}\n" if library.name else ""))
    return tools


def build(name: str, target: str, system: str, *options: str) -> Toolchain:
    """Builds the library and the broker."""
    tools = toolchain(name, target, system)
    tools.set_up("-Doptimization=0", "-Ddebug=false", "-Dtests=false", "-Dnkeys=enabled",
                 *(f"-D{feature}=disabled" for feature in LEFT_OUT), *options)
    tools.compile()
    return tools

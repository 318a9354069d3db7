"""Builds Pipit, unoptimised, for a system whose C library comes with zig."""
from server.package.dist import libraries
from server.package.dist.commands import ROOT, output_of
from server.package.dist.toolchain import Toolchain

TOOLS = ROOT / "build/platforms/tools/bin"  # `./dev platforms` installs zig and meson there
LEFT_OUT = ("bcrypt", "deflate")


def toolchain(name: str, target: str, system: str) -> Toolchain:
    """`target` is zig's name, such as aarch64-macos; `system` is meson's."""
    folder = ROOT / "build/platforms" / name
    zig = output_of(TOOLS / "python3", "-c", "import ziglang; print(ziglang.__path__[0])").strip() + "/zig"
    include = folder / "root/usr/include"
    flags = ["-target", target, "-fno-sanitize=undefined", "-g0",
             "-isystem", str(include), "-isystem", str(include / "x86_64-linux-gnu")]
    tools = Toolchain(folder, system, target.split("-")[0], [zig, "cc", *flags], [zig, "c++", *flags], [zig, "ar"],
                      meson=str(TOOLS / "meson"))
    libraries.build(tools)
    return tools


def build(name: str, target: str, system: str, *options: str) -> Toolchain:
    """Builds the library and the broker."""
    tools = toolchain(name, target, system)
    tools.set_up("-Doptimization=0", "-Ddebug=false", "-Dtests=false", "-Dnkeys=enabled",
                 *(f"-D{feature}=disabled" for feature in LEFT_OUT), *options)
    tools.compile()
    return tools

"""The QEMU commands that run the static brokers."""

# The oldest CPUs of each kind: no vector instructions beyond those that all have.
EMULATORS = {
    "x86_64": ("qemu-x86_64", "-cpu", "qemu64"),
    "aarch64": ("qemu-aarch64", "-cpu", "cortex-a53"),
    "armv7": ("qemu-arm", "-cpu", "cortex-a9,neon=off"),
}

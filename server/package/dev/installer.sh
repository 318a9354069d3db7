# The installer of ./dev, which sources this file. Each `need...` function installs what is missing, or fails. Debian's
# packages go into the system, and all else into the checkout. versions.sh has the versions.

# ---- Debian packages ----

# With ":command", the command will do wherever it comes from.
build_packages=(meson:meson ninja-build:ninja pkg-config:pkg-config python3:python3
                libuv1-dev libsimdjson-dev libxxhash-dev liblz4-dev libsnappy-dev libwslay-dev zlib1g-dev libcrypt-dev
                libmd-dev libmbedtls-dev libssl-dev libsodium-dev)
clang_packages=("clang-$clang_version" "lld-$clang_version")
test_packages=("${build_packages[@]}" doctest-dev)
check_packages=("${test_packages[@]}" "${clang_packages[@]}" git:git g++ libbenchmark-dev libnats-dev libzmq3-dev ccache:ccache
                abigail-tools:abidiff cmake:cmake man-db:man chromium:chromium nodejs:node npm:npm
                openssl:openssl curl:curl ca-certificates "libclang-rt-$clang_version-dev"
                "llvm-$clang_version"  # the sanitizers' symbolizer, without which no suppression matches
                python3-venv systemd adduser:adduser iproute2:ip
                xfsprogs:mkfs.xfs btrfs-progs:mkfs.btrfs mosquitto-clients:mosquitto_pub python3-paho-mqtt
                "libstdc++-$debian_gcc_version-dev-armhf-cross" libasio-dev libboost1.81-dev buildah:buildah
                busybox-static tzdata valgrind:valgrind dpkg-dev:dpkg-source gpg:gpg gpg-agent:gpg-agent
                strace:strace paho.mqtt.c-examples:paho_cs_sub android-libboringssl)
# Each has a command and a service of its own name.
server_packages=(nats-server nginx haproxy caddy mosquitto)
dist_packages=("${clang_packages[@]}" "llvm-$clang_version" g++:g++ meson:meson ninja-build:ninja pkg-config:pkg-config python3:python3
               xz-utils:xz bzip2:bzip2 perl dpkg-dev:dpkg-source g++-mingw-w64-x86-64-posix)
fuzz_packages=("${build_packages[@]}" "${clang_packages[@]}" "libclang-rt-$clang_version-dev" doctest-dev)

as_root() {
  if [ "$(id -u)" = 0 ]; then say "$@"; else say sudo "$@"; fi
}

can_install() {
  has dpkg-query && has apt-get && { [ "$(id -u)" = 0 ] || has sudo; }
}

# need PACKAGE[:COMMAND]...: installs those that are missing, or fails.
need() {
  local entry package missing=()
  for entry; do
    package=${entry%%:*}
    if [ "$entry" != "$package" ] && has "${entry#*:}"; then continue; fi
    if [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ]; then continue; fi
    missing+=("$package")
  done
  [ ${#missing[@]} = 0 ] && return
  if ! can_install; then
    echo "Install the missing Debian packages: apt-get install ${missing[*]}" >&2
    return 1
  fi
  as_root apt-get update -q &&
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "${missing[@]}" || return
  mark_builds_stale
}

# try_to_install PACKAGE[:COMMAND]...: others may do in their place, so meson decides whether something is missing.
try_to_install() {
  if can_install; then need "$@" || :; fi
}

# Meson has to look for programs and libraries again.
mark_builds_stale() {
  local marker
  for marker in build/*/dev-options; do [ ! -f "$marker" ] || : >"${marker%/*}/dev-stale"; done
}

# Debian starts and enables a server when it is installed, and nats-server would take port 4222. A masked service cannot
# start. Servers that were there before are left as they are.
need_servers() {
  local name missing=() status=0
  for name in "${server_packages[@]}"; do has "$name" || missing+=("$name"); done
  [ ${#missing[@]} = 0 ] && return
  as_root systemctl mask --quiet "${missing[@]}"
  need "${missing[@]}" || status=$?
  as_root systemctl unmask --quiet "${missing[@]}"
  [ $status = 0 ] && as_root systemctl disable --quiet "${missing[@]}"
}

# Prints the command that installs what `build` and `test` need on this system. Meson has just said what it misses.
name_packages() {
  echo "Pipit needs GCC $gcc_version or clang $clang_version, meson $meson_version or newer, and the libraries in docs/HACKING.md."
  if has apt-get; then
    echo "  apt-get install ${clang_packages[*]} ${test_packages[*]%%:*}"
  elif has dnf; then
    echo "  dnf install gcc-c++ meson pkgconf libuv-devel simdjson-devel xxhash-devel lz4-devel snappy-devel" \
      "wslay-devel zlib-devel libxcrypt-devel libmd-devel openssl-devel libsodium-devel doctest-devel"
  elif has pacman; then
    echo "  pacman -S --needed gcc meson pkgconf libuv simdjson xxhash lz4 snappy libwslay zlib libxcrypt libmd openssl" \
      "libsodium doctest"
  elif has apk; then
    echo "  apk add g++ meson pkgconf linux-headers libuv-dev simdjson-dev xxhash-dev lz4-dev snappy-dev wslay-dev" \
      "zlib-dev libmd-dev openssl-dev libsodium-dev doctest-dev"
  elif has brew; then
    echo "  brew install meson pkgconf libuv simdjson xxhash lz4 snappy wslay libmd openssl@3 libsodium doctest"
  fi
}

# ---- Languages and build tools ----

# is_older VERSION MINIMUM
is_older() { ! printf '%s\n' "$2" "$1" | sort --check=quiet --version-sort; }

# find_compiler MINIMUM COMMAND...: prints the first of these commands that is new enough, or fails.
find_compiler() {
  local name version
  for name in "${@:2}"; do
    has "$name" && version=$("$name" -dumpversion) && [ "${version%%.*}" -ge "$1" ] && echo "$name" && return
  done
  return 1
}

find_gcc() { find_compiler "$gcc_version" g++ "g++-$gcc_version"; }
find_clang() { find_compiler "$clang_version" "clang++-$clang_version" clang++; }

# These two print the system's compiler if there is no better one. Meson accepts Apple's clang, and rejects old ones.
release_compiler() { find_gcc || find_clang || echo c++; }
quick_compiler() { find_clang || find_gcc || echo c++; }  # without optimisation, GCC takes twice as long

# Separate from the libraries, because apt-get installs nothing if a system lacks one of the packages.
try_to_install_clang() {
  [ -n "${CXX:-}" ] || find_clang >/dev/null || try_to_install "${clang_packages[@]}"
}

# A Python that is too old would fail in the middle of a run, with an error that does not name the cause. If there is
# none, meson or `need` reports that.
check_python() {
  local found
  found=$(python3 --version 2>&1) || return 0
  [[ $found = "Python "[0-9]* ]] && is_older "${found#Python }" "$python_version" || return 0
  echo "This command needs Python $python_version or newer, but $(command -v python3) is $found." \
    "Put a newer python3 first in PATH. ./dev run and ./dev build do not need it." >&2
  return 1
}

# pip_install FOLDER PINS ARGUMENT...: installs into an environment of its own, and again once the file PINS has changed.
pip_install() {
  local folder=$1 pins=$2
  [ "$folder/installed" -nt "$pins" ] && return
  say python3 -m venv "$folder"
  say "$folder/bin/pip" install --quiet "${@:3}"
  touch "$folder/installed"
}

# need_python FOLDER LIST: the Python packages that this file lists.
need_python() {
  pip_install "$1" "$2" --requirement "$2"
}

# need_python_tools FOLDER PACKAGE==VERSION...
need_python_tools() {
  pip_install "$1" server/package/dev/versions.sh "${@:2}"
}

# Debian's Node and CMake are too old. Newer ones go into build/.
need_node() {
  local folder=$PWD/build/node
  is_older "$(node -p process.versions.node)" "$node_version" || return 0
  say npm install --prefix "$folder" --no-audit --no-fund "node-linux-$(node -p process.arch)@$node_version"
  PATH=$folder/node_modules/.bin:$PATH
  mark_builds_stale
}

need_cmake() {
  is_older "$(cmake --version | sed -n 's/^cmake version //p')" "$cmake_version" || return 0
  need_python_tools build/cmake "cmake==$cmake_version.*"
  mkdir -p build/cmake/only  # without the environment's Python, which lacks Debian's packages
  ln -sf ../bin/cmake build/cmake/only/
  PATH=$PWD/build/cmake/only:$PATH
}

# Go 1.21 and later fetch the toolchain that a program needs, but Debian 12's Go can only download it as a module.
need_go() {
  local module
  need golang-go:go
  [ -z "$(go env GOTOOLCHAIN)" ] || return 0
  if [ ! -x build/go/bin/go ]; then
    module=golang.org/toolchain@v0.0.1-go$go_version.$(go env GOOS)-$(go env GOARCH)
    say go mod download "$module"
    mkdir -p build
    cp -rT --no-preserve=mode "$(go env GOMODCACHE)/$module" build/go
    find build/go -name _go.mod -execdir cp _go.mod go.mod ';'
    chmod -R +x build/go/pkg/tool build/go/bin
  fi
  PATH=$PWD/build/go/bin:$PATH
}

# ---- Clients and servers for the tests ----

# The clients that tests/interop talks with.
need_clients() {
  local folder=tests/interop
  need_node
  [ "$folder/node_modules/.package-lock.json" -nt "$folder/package-lock.json" ] ||
    say npm ci --prefix "$folder" --no-audit --no-fund
  need_python build/clients "$folder/requirements.txt"
}

# The newest official client that the browser SDK accepts.
need_newest_client() {
  local folder=$PWD/build/newest client=@nats-io/nats-core range
  [ ! "$folder/installed" -nt server/package/page/package.json ] || return 0
  range=$(node -p "require('./server/package/page/package.json').peerDependencies['$client']")
  say npm install --prefix "$folder" --no-audit --no-fund "$client@$range"
  touch "$folder/installed"
}

# The nats command line, which Debian does not have.
need_nats() {
  PATH=$PATH:$PWD/build/manual/bin
  has nats && return
  GOBIN=$PWD/build/manual/bin say go install "github.com/nats-io/natscli/nats@$nats_command_version"
}

# need_nats_server VERSION: builds build/nats-server-VERSION/nats-server.
need_nats_server() {
  [ ! -x "build/nats-server-$1/nats-server" ] || return 0
  need_go
  GOBIN=$PWD/build/nats-server-$1 say go install "github.com/nats-io/nats-server/v2@$1" ||
    { echo "Go cannot build nats-server $1, which the tests need." >&2; return 1; }
}

# The nats-server that the tests compare Pipit with.
need_genuine() {
  [ -z "${NATS_SERVER:-}" ] || return 0
  need_nats_server "$genuine_version"
  export NATS_SERVER=$PWD/build/nats-server-$genuine_version/nats-server
}

# The versions of nats-server that edges are tested with.
need_hubs() {
  local version
  export HUB_SERVERS=
  for version in "${hub_versions[@]}"; do
    need_nats_server "$version"
    HUB_SERVERS+=${HUB_SERVERS:+:}$PWD/build/nats-server-$version/nats-server
  done
}

# need_release VARIABLE VERSION COMMIT: builds that release's broker, unless VARIABLE already names it.
need_release() {
  local variable=$1 version=$2 commit=$3
  local folder=build/pipit-$version
  if [ -z "${!variable:-}" ] && [ ! -x "$folder/build/release/pipit" ]; then
    git cat-file -e "$commit" 2>/dev/null ||
      { echo "This clone lacks Pipit $version ($commit). Fetch its history, or set $variable to that binary." >&2; return 1; }
    mkdir -p "$folder"
    git archive "$commit" | tar -x -C "$folder"
    say "$folder/dev" build
  fi
  export "$variable=${!variable:-$PWD/$folder/build/release/pipit}"
  say "${!variable}" --version
}

# For the tests of upgrades and of mixed versions.
need_previous_release() {
  need_release OLD_PIPIT "${previous_release[@]}"
}

# For the tests of old edges, and of a store in which that release has reported a torn write as a loss.
need_release_0_4() {
  need_release PIPIT_0_4 "${release_0_4[@]}"
}

# All that the tests of `./dev check` use.
need_for_check() {
  need "${check_packages[@]}"
  need_servers
  need_cmake
  need_clients
  need_newest_client
  need_go
  need_genuine
  need_nats
  [ -f build/libuv/libuv.so.1 ] || say python3 -m tests.platforms.newer_libuv build/libuv
  export PIPIT_TEST_GO=yes
  export TOOLS_INSTALLED=yes  # from here on, a test that skips for a missing tool fails
}

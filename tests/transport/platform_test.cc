// The platform layer. tests/portable/ runs these with the portable variant, too.
#include <doctest/doctest.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/resource.h>

#include <cerrno>
#include <filesystem>
#include <span>
#include <string>
#include <thread>

#include "tests/support/temp_dir.h"
#include "transport/platform/address.h"
#include "transport/platform/clock.h"
#include "transport/platform/file.h"
#include "transport/platform/socket.h"
#include "transport/platform/thread.h"
#include "transport/platform/wake.h"

namespace platform_test {

using namespace pipit::net;

constexpr int kPatienceMs = 30'000;

bool becomes_readable(int fd, int timeout_ms = kPatienceMs) {
  return wait_for_socket(fd, Ready::to_read, -1, timeout_ms) == 0;
}

// Both ends of a connection over the loopback interface.
struct Connection {
  Connection() {
    const char* where = "";
    const int listener = listen_on({parse_ip("127.0.0.1"), 0}, where);
    REQUIRE(listener >= 0);
    CHECK(accept_connection(listener, peer) == -EAGAIN);
    client = begin_connect({parse_ip("127.0.0.1"), local_port(listener)});
    REQUIRE(becomes_readable(listener));
    server = accept_connection(listener, peer);
    close_socket(listener);
    REQUIRE(server >= 0);
  }
  ~Connection() {
    for (const int fd : {client, server})
      if (fd >= 0) close_socket(fd);
  }
  Connection(const Connection&) = delete;

  int client = -1, server = -1;
  PeerAddress peer;
};

TEST_CASE("new sockets do not block, are closed by exec, and know their peer") {
  const Connection pair;
  for (const int fd : {pair.client, pair.server}) {
    CHECK((fcntl(fd, F_GETFL) & O_NONBLOCK) != 0);
    CHECK((fcntl(fd, F_GETFD) & FD_CLOEXEC) != 0);
  }
  CHECK(pair.peer.host == "127.0.0.1");
  CHECK(pair.peer.port == local_port(pair.client));
  CHECK(peer_of(pair.client).port == local_port(pair.server));
}

TEST_CASE("a closed peer is seen, and a send to it fails without a signal") {
  Connection pair;
  CHECK_FALSE(has_hung_up(pair.server));
  close_socket(pair.client);
  pair.client = -1;
  REQUIRE(becomes_readable(pair.server));
  CHECK(has_hung_up(pair.server));
  const auto before = signal(SIGPIPE, SIG_DFL);
  char byte = 'x';
  const iovec parts[] = {{&byte, 1}, {&byte, 1}};
  // The first sends only bring the reset.
  while (send_parts(pair.server, parts) != -EPIPE) std::this_thread::yield();
  CHECK(send_parts(pair.server, std::span(parts).first(1)) == -EPIPE);
  signal(SIGPIPE, before);
}

TEST_CASE("a wake stays readable until it is cleared, however often it was set") {
  const Wake wake;
  CHECK_FALSE(becomes_readable(wake.descriptor(), 0));
  for (int i = 0; i < 70'000; ++i) wake.set();  // more than a pipe holds
  CHECK(becomes_readable(wake.descriptor(), 0));
  CHECK(wait_for_socket(-1, Ready::to_read, wake.descriptor(), kPatienceMs) == -ECANCELED);
  wake.clear();
  CHECK_FALSE(becomes_readable(wake.descriptor(), 0));
}

TEST_CASE("a thread that lowers its priority leaves that of the others") {
  const int before = getpriority(PRIO_PROCESS, 0);
  std::thread([before] { lower_thread_priority(before + 1); }).join();
  CHECK(getpriority(PRIO_PROCESS, 0) == before);
}

TEST_CASE("addresses are read strictly, and mapped ones are written as IPv4") {
  CHECK(ip_text(parse_ip("192.0.2.1")) == "192.0.2.1");
  CHECK(ip_text(parse_ip("2001:DB8:0::1")) == "2001:db8::1");
  CHECK(ip_text(parse_ip("::ffff:192.0.2.1")) == "192.0.2.1");
  for (const char* text : {"", "localhost", "192.0.2", "192.0.2.01", "fe80::1%lo", "1::2::3"})
    CHECK(parse_ip(text).empty());
  CHECK(parse_ip(std::string("192.0.2.1") + '\0' + "x").empty());
}

TEST_CASE("dates after 2038 are converted in both directions") {
  CHECK(unix_seconds_of(1970, 1, 1, 0, 0, 0) == 0);
  CHECK(unix_seconds_of(2046, 2, 28, 12, 30, 15) == 2'403'433'815);
  CHECK(unix_seconds_of(9999, 12, 31, 23, 59, 59) == 253'402'300'799);
  CHECK(format_time(2'403'433'815'000'000'000, Zone::utc, "%F %T") == "2046-02-28 12:30:15");
}

TEST_CASE("a file is replaced whole, and a failure leaves nothing behind") {
  const pipit::test::TempDir dir;
  const std::string path = dir.write("file", "old").string();
  REQUIRE(replace_file(path, "new text", 0600, Sync::yes).ok());
  CHECK(read_file(path, 8).value() == "new text");
  CHECK(read_file(path, SIZE_MAX).value() == "new text");
  CHECK(read_file(path, 7).error().code == pipit::Errc::exhausted);

  const std::string folder = (dir.path() / "folder").string();
  std::filesystem::create_directory(folder);
  CHECK(replace_file(folder, "text", 0600, Sync::no).error().sys_errno == EISDIR);
  CHECK_FALSE(file_status(folder + ".new").has_value());
}

}  // namespace platform_test

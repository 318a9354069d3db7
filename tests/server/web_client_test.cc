// Proves what addresses a WebClient takes. Whole requests: openid_test.py, keys_test.py.
#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/dial/timed_socket.h"
#include "server/parts/tokens/https/web_address.h"

namespace web_client_test {

using pipit::web::parse_web_address;
using pipit::web::WebAddress;

namespace {

std::string fault_of_address(std::string_view text) {
  const auto parsed = parse_web_address(text);
  return parsed.ok() ? "" : parsed.error().text;
}

}  // namespace

TEST_CASE("an address may be relative to that of its page") {
  const WebAddress base = parse_web_address("https://id.example.org/realm/a/keys?x=/y").value();
  const auto at = [&base](std::string_view text) {
    const auto found = pipit::web::resolve_web_address(base, text);
    return found.ok() ? found.value().origin() + found.value().path : "";
  };
  const std::string host = "https://id.example.org";
  CHECK(at("/k") == host + "/k");
  CHECK(at("k?a=../b") == host + "/realm/a/k?a=../b");
  CHECK(at("./k") == host + "/realm/a/k");
  CHECK(at("../k/") == host + "/realm/k/");
  CHECK(at("../../../k") == host + "/k");
  CHECK(at("..") == host + "/realm/");
  CHECK(at("?page=2") == host + "/realm/a/keys?page=2");
  CHECK(at("//other.example.org/k") == "https://other.example.org/k");
  CHECK(at("http://other.example.org:81/k") == "http://other.example.org:81/k");
  CHECK(at("ftp://other.example.org/") == "");
  CHECK(at("a b") == "");
}

TEST_CASE("an address is taken apart") {
  const WebAddress plain = parse_web_address("http://Id.example.org?a#b").value();
  CHECK(plain.origin() == "http://id.example.org");
  CHECK(plain.path == "/?a");
  CHECK(plain.shown() == "http://id.example.org/");
  const WebAddress secure = parse_web_address("HTTPS://[::1]:8443/keys/a").value();
  CHECK(secure.host == "::1");
  CHECK(secure.shown() == "https://[::1]:8443/keys/a");
  CHECK(parse_web_address("https://[::1]/").value().origin() == "https://[::1]");
  CHECK(parse_web_address("https://a:443/x")
            .value()
            .same_origin(parse_web_address("https://A/y").value()));
  CHECK_FALSE(secure.same_origin(plain));
  for (const char* wrong :
       {"", "id.example.org", "ftp://a/", "https://", "https:///keys", "https://a:0/",
        "https://a:x/", "https://a b/", "https://a/\r\nb: c", "https://a:-1/"})
    CHECK(fault_of_address(wrong) != "");
  CHECK(fault_of_address("https://joe:s3cret@a/").find("s3cret") == std::string::npos);
}

// Sockets of one port on both loopback addresses. That of IPv6 takes no more connections.
struct DeadFirstAddress {
  std::vector<int> open;
  uint16_t port = 0;

  DeadFirstAddress() {
    sockaddr_in6 six{};
    six.sin6_family = AF_INET6;
    six.sin6_addr = in6addr_loopback;
    socklen_t size = sizeof six;
    const int silent = add(AF_INET6);
    if (bind(silent, reinterpret_cast<sockaddr*>(&six), sizeof six) != 0) return;
    listen(silent, 0);
    getsockname(silent, reinterpret_cast<sockaddr*>(&six), &size);
    for (int i = 0; i < 4; ++i)
      (void)connect(add(AF_INET6), reinterpret_cast<sockaddr*>(&six), sizeof six);
    sockaddr_in four{};
    four.sin_family = AF_INET;
    four.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    four.sin_port = six.sin6_port;
    const int answers = add(AF_INET);
    if (bind(answers, reinterpret_cast<sockaddr*>(&four), sizeof four) == 0 &&
        listen(answers, 8) == 0)
      port = ntohs(six.sin6_port);
  }
  ~DeadFirstAddress() {
    for (const int fd : open) close(fd);
  }
  int add(int family) {
    open.push_back(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    return open.back();
  }
};

TEST_CASE("an address at which nothing answers leaves time for the next") {
  const DeadFirstAddress host;
  if (host.port == 0) return;  // there is no IPv6 here
  pipit::web::FailedAddresses failed;
  pipit::web::TimedSocket socket(std::chrono::steady_clock::now() + std::chrono::seconds(2), -1,
                                 failed);
  REQUIRE(socket.find_host("localhost", host.port) == "");
  CHECK(socket.connect_to_host() == "");
}

}  // namespace web_client_test

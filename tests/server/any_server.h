// AnyServer: the server of a test of the client, which runs three times. $PIPIT_TEST_SERVER chooses it:
//
//   (not set)  Pipit, and clients in its process
//   pipit      Pipit, and clients on a socket
//   genuine    $NATS_SERVER, else nats-server on the PATH; of the Options it gets only those of genuine_config()
//
// Over a socket, $PIPIT_TEST_WAY adds a hardship:
//
//   least      a test that names no user has only the rights that nats.go needs for its buckets and object stores
//   line       clients reach the server through a DelayLine, which cuts the first connection of each
#pragma once
#include <doctest/doctest.h>

#include <chrono>
#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/connect.h"
#include "tests/server/embedded.h"
#include "tests/support/temp_dir.h"
#ifndef _WIN32
#include "tests/support/delay_line.h"
#include "tests/support/server_process.h"
#endif

namespace pipit::test {

inline std::string_view chosen_server() {
  const char* const name = std::getenv("PIPIT_TEST_SERVER");  // NOLINT(concurrency-mt-unsafe)
  return name == nullptr ? "" : name;
}
inline std::string_view chosen_way() {
  const char* const name = std::getenv("PIPIT_TEST_WAY");  // NOLINT(concurrency-mt-unsafe)
  return name == nullptr ? "" : name;
}
inline bool by_socket() { return !chosen_server().empty(); }
inline bool is_genuine() { return chosen_server() == "genuine"; }
// Debian's nats-server, which lacks many settings.
inline bool is_version_2_9() {
#ifdef _WIN32
  return false;
#else
  static const bool is_old = is_genuine() && version_of(genuine_server()).starts_with("2.9.");
  return is_old;
#endif
}

// TEST_CASE("..." * in_process()): a case about the server's threads or its end, or about what only a client in the process
// is promised.
inline doctest::skip in_process() { return {by_socket()}; }
inline doctest::skip needs_version_2_11() { return {is_version_2_9()}; }

// A case about pull requests of a watch or get, or about the small windows that only they have.
inline doctest::skip needs_right_to_pull() { return {chosen_way() == "least"}; }

// The requests that nats.go never sends, for the buckets and stores of these tests.
inline std::vector<std::string> needless_rights() {
  std::vector<std::string> subjects{"$JS.API.CONSUMER.CREATE.*"};
  for (const std::string stream :
       {"KV_B", "KV_colours", "KV_lamps", "OBJ_shelf", "OBJ_other", "OBJ_files"}) {
    subjects.push_back("$JS.API.STREAM.MSG.GET." + stream);
    subjects.push_back("$JS.API.CONSUMER.MSG.NEXT." + stream + ".*");
    if (stream.starts_with("OBJ_")) subjects.push_back("$JS.API.DIRECT.GET." + stream);
  }
  return subjects;
}

inline std::string genuine_config(const Options& options, const std::string& store_dir) {
  const auto list = [](const char* key, const std::vector<std::string>& subjects) {
    std::string text;
    for (const std::string& subject : subjects) text += '"' + subject + "\"\n";
    return subjects.empty() ? text : key + (": [" + text + "]\n");
  };
  std::string text = "host: 127.0.0.1, port: " + std::to_string(options.port) +
                     ", max_payload: " + std::to_string(options.max_payload) + "\n";
  if (options.jetstream.enabled) {
    const std::string& domain = options.jetstream.domain;
    text += "jetstream { store_dir: \"" + store_dir + '"' +
            (domain.empty() ? "" : ", domain: " + domain) + " }\n";
  }
  if (options.leafnodes.port != 0)
    text += "leafnodes { host: 127.0.0.1, port: " + std::to_string(options.leafnodes.port) + " }\n";
  if (options.authorization.users.empty()) return text;
  text += "authorization { users: [\n";
  for (const User& user : options.authorization.users) {
    const SubjectPermissions& rights = user.permissions.publish;
    text += "{ user: " + user.name + ", password: " + user.password +
            ", permissions { publish {\n" + list("allow", rights.allow) +
            list("deny", rights.deny) + "} } }\n";
  }
  return text + "] }\n";
}

class AnyServer {
 public:
  explicit AnyServer(Options options) : options_(std::move(options)) {
    // A client in the process may do everything if it names no user.
    if (by_socket() && !options_.authorization.users.empty())
      options_.authorization.users.push_back({"owner", "secret", {}, {}});
    if (chosen_way() == "least" && options_.authorization.users.empty()) {
      options_.authorization.users.push_back({"owner", "secret", {}, {}});
      options_.authorization.users.back().permissions.publish.deny = needless_rights();
    }
    start();
  }

  // Also after stop(). The port stays only if the Options have named it.
  void start() {
    if (!is_genuine()) {
      server = started(options_);
      port_ = server->client_port();
      return;
    }
#ifndef _WIN32
    const std::string config = genuine_config(options_, store_.path().string());
    const std::string fault = genuine_.start(genuine_server(), config, Deadline(kPatience));
    REQUIRE_MESSAGE(fault.empty(), fault);
    port_ = genuine_.client_port();
#endif
  }
  void stop() {
    server.reset();
#ifndef _WIN32
    constexpr int kInterrupt =
        2;  // the signal after which nats-server 2.9, too, ends with status 0
    CHECK(genuine_.stop(kInterrupt, Deadline(kPatience)) == "");
#endif
  }

  std::unique_ptr<Client> client(const ClientOptions& as = {}) {
    auto made = by_socket() ? connect_by_socket(as) : server->connect(as);
    REQUIRE_MESSAGE(made.ok(), made.error().text);
    return std::move(made).value();
  }

  std::unique_ptr<Server> server;  // null: it is the genuine one

 private:
  Result<std::unique_ptr<Client>> connect_by_socket(const ClientOptions& as) {
    ConnectOptions options{
        .name = as.name, .echo = as.echo, .user = as.user, .password = as.password};
    if (as.user.empty() && !options_.authorization.users.empty()) {
      options.user = "owner";
      options.password = "secret";
    }
    options.timeout = kPatience;
    options.max_pending = static_cast<size_t>(options_.max_pending);
#ifndef _WIN32
    if (chosen_way() == "line") {
      DelayLine& line =
          *lines_.emplace_back(std::make_unique<DelayLine>(port_, std::chrono::milliseconds(1)));
      auto made = pipit::connect(line.url(), options);
      line.cut_after(0);
      for (const Deadline deadline(kPatience); made.ok() && made->status().reconnects == 0;) {
        REQUIRE_FALSE(deadline.passed());
        std::this_thread::sleep_for(std::chrono::milliseconds(1));
      }
      return made;
    }
#endif
    return pipit::connect("nats://127.0.0.1:" + std::to_string(port_), options);
  }

  Options options_;
  int port_ = 0;
#ifndef _WIN32
  const TempDir store_;
  ServerProcess genuine_;
  std::vector<std::unique_ptr<DelayLine>> lines_;
#endif
};

}  // namespace pipit::test

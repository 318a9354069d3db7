// Proves that a blocking call of a suspended program takes what has reached its socket in time.
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "tests/embed/host.h"
#include "tests/support/deadline.h"

namespace suspended_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kTimeout = 1s;

// Sends its pid to "service", and waits for the reply with request() or next().
bool gets_reply(int port, bool by_next) {
  const auto client =
      pipit::connect("127.0.0.1:" + std::to_string(port), {.timeout = kHostPatience}).value();
  const std::string pid = std::to_string(::getpid()), inbox = client->new_inbox();
  if (!by_next) return client->request("service", pid, kTimeout).ok();
  SyncSubscription replies = client->subscribe_sync(inbox).value();
  return client->publish("service", pid, inbox).ok() && replies.next(kTimeout).ok();
}

TEST_CASE("a program that was suspended beyond its timeout takes the reply in its socket") {
  constexpr size_t kPrograms = 8;
  Host host(Mode::poll, host_options());
  const auto service = host.client();
  std::vector<pid_t> in_time;
  size_t answered = 0;
  const Deadline first_timeout(kTimeout);
  const Subscription requests = must(service->subscribe("service", [&](const MessageView& request) {
    const pid_t pid = std::stoi(std::string(request.payload));
    ::kill(pid, SIGSTOP);
    siginfo_t how{};
    ::waitid(P_PID, static_cast<id_t>(pid), &how, WSTOPPED | WEXITED | WNOWAIT);
    // On a busy machine, the others may have timed out before.
    if (!first_timeout.passed()) in_time.push_back(pid);
    CHECK(service->respond(request, "").ok());
    ++answered;
  }));
  std::vector<pid_t> programs;
  while (programs.size() < kPrograms) {
    const pid_t pid = ::fork();
    REQUIRE(pid >= 0);
    if (pid == 0) ::_exit(gets_reply(host.server->client_port(), programs.size() % 2 == 0) ? 0 : 1);
    programs.push_back(pid);
  }
  CHECK(host.until([&] { return answered == kPrograms; }));
  const Deadline suspension(2 * kTimeout);
  CHECK(host.until([&] { return suspension.passed(); }));
  for (const pid_t pid : programs) {
    ::kill(pid, SIGCONT);
    int status = -1;
    CHECK(host.until([&] { return ::waitpid(pid, &status, WNOHANG) == pid; }));
    if (std::ranges::count(in_time, pid) > 0) CHECK(status == 0);
  }
}

}  // namespace suspended_test

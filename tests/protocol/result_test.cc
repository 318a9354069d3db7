// Proves what pipit/result.h promises.
#include "pipit/result.h"

#include <doctest/doctest.h>

#include <array>
#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#ifndef _WIN32
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#endif

namespace result_test {

using namespace pipit;

Error too_late() { return {Errc::timeout, 0, "Client::request", "no reply in time"}; }

TEST_CASE("Result: -> reaches the value, or the object behind a pointer") {
  Result<std::string> text = std::string("a");
  text->append("b");
  CHECK(*text == "ab");
  const Result<std::unique_ptr<std::string>> owned = std::make_unique<std::string>("a");
  owned->append("c");
  CHECK(**owned == "ac");
  CHECK(Result<std::string*>(&*text)->size() == 2);
  CHECK_FALSE(Result<std::optional<int>>(std::nullopt)->has_value());
  CHECK(**Result<std::unique_ptr<int>>(std::make_unique<int>(7)) == 7);
}

TEST_CASE("Result: defaults") {
  CHECK(Result<int>().error().code == Errc::invalid_argument);
  CHECK(Result<void>().has_value());
  CHECK(Result<int>(1).value_or(2) == 1);
  const Result<std::string> failed = too_late();
  CHECK(failed.value_or("none") == "none");
  CHECK(Result<std::unique_ptr<int>>().value_or(nullptr) == nullptr);
}

TEST_CASE("Result: error codes compare with Errc and std::errc") {
  CHECK_FALSE(Result<int>(1).error_code());
  CHECK_FALSE(Result<void>().error_code());
  const std::error_code code = Result<void>(too_late()).error_code();
  CHECK(code == Errc::timeout);
  CHECK((code == std::errc::timed_out));
  CHECK(code == make_error_code(Errc::timeout));
  CHECK((code.category() == errc_category() && std::string(code.category().name()) == "pipit"));
  CHECK(code.message() == "timed out");
  Error closed{Errc::closed, 0, "", ""};
  CHECK((closed.error_code() != std::errc::operation_canceled));
  closed.cancelled = true;
  CHECK((closed.error_code() == std::errc::operation_canceled));
}

#ifndef _WIN32
TEST_CASE("Result: value() of an error prints it and aborts") {
  std::array<int, 2> ends{};
  REQUIRE(pipe(ends.data()) == 0);
  const pid_t child = fork();
  if (child == 0) {
    const rlimit no_core{0, 0};
    setrlimit(RLIMIT_CORE, &no_core);
    (void)std::signal(SIGABRT, SIG_DFL);
    dup2(ends[1], STDERR_FILENO);
    _exit(Result<int>(too_late()).value());
  }
  close(ends[1]);
  std::string said;
  for (char next = 0; read(ends[0], &next, 1) == 1;) said += next;
  close(ends[0]);
  int status = 0;
  REQUIRE(waitpid(child, &status, 0) == child);
  CHECK((WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT));
  CHECK(said.find("Client::request: no reply in time") != std::string::npos);
}
#endif

}  // namespace result_test

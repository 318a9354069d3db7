// Under overload, TLS handshakes finish: the order of their steps, and which steps are skipped.
#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/latch.h"
#include "tests/transport/tls_pair.h"

namespace pipit::net::tls_overload_test {
namespace {

using Clock = TlsHandshakes::Clock;
using Place = TlsHandshakes::Place;
using Stage = TlsHandshakes::Stage;

// Occupies the only thread until release(), so that steps queue up.
class Blocker {
 public:
  explicit Blocker(TlsHandshakes& handshakes) {
    const auto block = [gate = gate_](Place) {
      gate->entered.count_down();
      gate->released.wait();
    };
    REQUIRE(handshakes.run(Stage::after_signature, block));
    gate_->entered.wait();
  }
  void release() { gate_->released.count_down(); }

 private:
  struct Gate {
    test::Latch entered, released;
  };
  std::shared_ptr<Gate> gate_ = std::make_shared<Gate>();
};

// Steps with one letter each. Their ages do not depend on the speed of the machine.
class Steps {
 public:
  Steps(size_t places, std::ptrdiff_t count) : done_(count), handshakes_(1, places) {}

  TlsHandshakes& handshakes() { return handshakes_; }
  TlsHandshakes::Ticket add(char name, Stage stage, bool is_old) {
    const auto step = [this, name, stage](Place place) {
      order_ += static_cast<bool>(place) == (stage == Stage::first) ? name : '?';
      done_.count_down();
    };
    const auto age = is_old ? TlsHandshakes::kOverloaded * 2 : -std::chrono::hours(1);
    return handshakes_.run(stage, step, Clock::now() - age).value_or(TlsHandshakes::Ticket());
  }
  std::string order() {
    done_.wait();
    return order_;
  }

 private:
  std::string order_;
  test::Latch done_;
  TlsHandshakes handshakes_;
};

void say_hello(TlsPair& pair) {
  pair.client.handshake();
  pair.pass();
}

// Runs the pair's step, and lets its client answer. The next step is then queued.
void finish_step(TlsPair& pair) {
  while (pair.stream->is_working()) REQUIRE(pair.loop.posted.run_next());
  pair.pass();
}

}  // namespace

TEST_CASE("steps after a signature run first, and the others in the order of their arrival") {
  Steps steps(8, 5);
  Blocker blocker(steps.handshakes());
  steps.add('a', Stage::first, false);
  steps.add('b', Stage::before_signature, false);
  steps.add('X', Stage::after_signature, true);
  steps.add('c', Stage::first, false);
  steps.add('Y', Stage::after_signature, false);
  blocker.release();
  CHECK(steps.order() == "XYabc");
}

TEST_CASE("while the oldest step is overdue, the newest runs first") {
  Steps steps(8, 4);
  Blocker blocker(steps.handshakes());
  steps.add('a', Stage::first, true);
  steps.add('b', Stage::first, false);
  steps.add('c', Stage::before_signature, false);
  steps.add('d', Stage::first, false);
  blocker.release();
  CHECK(steps.order() == "dcba");
}

TEST_CASE("a cancelled step does not run, and does not count as the oldest") {
  Steps steps(8, 2);
  Blocker blocker(steps.handshakes());
  const TlsHandshakes::Ticket gone = steps.add('a', Stage::first, true);
  steps.add('b', Stage::first, false);
  steps.add('c', Stage::first, false);
  steps.handshakes().cancel(gone);
  blocker.release();
  CHECK(steps.order() == "bc");
}

TEST_CASE("steps that wait for a place follow the same order, and hold up no others") {
  for (const bool is_overloaded : {false, true}) {
    Steps steps(1, 4);
    Place held;
    test::Latch taken, passed;
    REQUIRE(steps.handshakes().run(Stage::first, [&](Place place) {
      held = std::move(place);
      taken.count_down();
    }));
    taken.wait();
    steps.add('a', Stage::first, is_overloaded);
    steps.add('b', Stage::first, false);
    steps.add('c', Stage::first, false);
    steps.add('R', Stage::before_signature, false);
    REQUIRE(steps.handshakes().run(
        Stage::before_signature, [&](Place) { passed.count_down(); },
        Clock::now() + std::chrono::hours(1)));
    passed.wait();
    held = Place();
    CHECK(steps.order() == (is_overloaded ? "Rcba" : "Rabc"));
  }
}

TEST_CASE("a peer that has hung up, or whose deadline has closed it, costs no signature") {
  TlsFiles files;
  const auto context = load(files.options());
  TlsLoop loop(TlsHandshakes::kMaxPending, 1);
  Blocker blocker(loop.handshakes);
  TlsPair hung_up(loop, context), late(loop, context);
  say_hello(hung_up);
  say_hello(late);
  hung_up.below->end();
  late.stream->close(0, {});
  CHECK(hung_up.handler.ends == 1);
  blocker.release();
  test::Latch reached;
  REQUIRE(loop.handshakes.run(
      Stage::first, [&](Place) { reached.count_down(); }, Clock::now() + std::chrono::hours(1)));
  reached.wait();
  loop.handshakes.stop();
  CHECK(loop.posted.empty());
}

TEST_CASE("a signed handshake overtakes a new one, and keeps a message from before a hang-up") {
  TlsFiles files;
  const auto context = load(files.options());
  TlsLoop loop(TlsHandshakes::kMaxPending, 1);
  TlsPair first(loop, context), second(loop, context), third(loop, context);
  say_hello(first);
  finish_step(first);
  Blocker blocker(loop.handshakes);
  say_hello(second);
  // In TLS 1.3, the client's end is open before the server's.
  const bool is_open = first.client.handshake();
  if (is_open) first.client.write("ping");
  first.pass();
  first.below->end();
  say_hello(third);
  blocker.release();
  REQUIRE(loop.posted.run_next());
  CHECK(first.opens == 1);
  CHECK(first.handler.received == (is_open ? "ping" : ""));
}

TEST_CASE("the step after a HelloRetryRequest is still skipped if the peer hangs up") {
  if (!tls_library().starts_with("OpenSSL")) return;  // only TLS 1.3 has such requests
  TlsFiles files;
  TlsOptions options = files.options();
  options.curve_preferences = {"CurveP256"};
  const auto context = load(options);
  TlsLoop loop(TlsHandshakes::kMaxPending, 1);
  const test::TlsClient::Settings settings{.groups = "X25519:P-256"};
  TlsPair patient(loop, context, settings), hung_up(loop, context, settings);
  for (TlsPair* const pair : {&patient, &hung_up}) {
    say_hello(*pair);
    finish_step(*pair);
  }
  Blocker blocker(loop.handshakes);
  for (TlsPair* const pair : {&patient, &hung_up}) {
    say_hello(*pair);
    CHECK(pair->stream->is_working());
  }
  hung_up.below->end();
  CHECK(hung_up.handler.ends == 1);
  blocker.release();
  patient.exchange();
  CHECK(patient.opens == 1);
}

TEST_CASE("input that arrives while a step waits is bounded") {
  TlsFiles files;
  TlsLoop loop(TlsHandshakes::kMaxPending, 1);
  Blocker blocker(loop.handshakes);
  TlsPair pair(loop, load(files.options()));
  say_hello(pair);
  pair.below->feed(std::string(4 * TlsScratch::kRead, 'x'));
  CHECK_FALSE(pair.below->reading());
  CHECK(pair.stream->buffer_bytes() <= 2 * TlsScratch::kRead);
  blocker.release();
}

}  // namespace pipit::net::tls_overload_test

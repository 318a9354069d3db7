// Proves that messages put together as one come out as they went in, oldest last.
#include "server/parts/jetstream/message_run.h"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <doctest/doctest.h>

namespace pipit::message_run_test {
namespace {

TEST_CASE("a run holds copies of its messages until it is full, and its reader may keep them") {
  net::SlabPool pool;
  MessageRun run;
  const std::string payload(100, 'p');
  constexpr std::string_view headers = "NATS/1.0\r\nA: b\r\n\r\n";
  const auto add = [&](size_t i) {
    const std::string subject = "s." + std::to_string(i);
    Outgoing out;
    out.subject = subject;
    out.reply = i % 3 == 0 ? "" : "reply";
    out.headers = i % 2 == 0 ? "" : headers;
    out.bytes = std::string_view(payload).substr(i % 7);
    return run.add(out, pool);
  };
  size_t count = 0;
  while (add(count)) ++count;
  CHECK(count > 200);
  const net::SlabRef kept = run.slab().share();
  const auto messages = run.messages();
  run.clear();
  CHECK(run.empty());
  REQUIRE(add(7));
  CHECK(run.messages().size() == 1);
  CHECK(run.slab().get() != kept.get());
  REQUIRE(messages.size() == count);
  for (size_t i = 0; i < count; ++i) {
    CAPTURE(i);
    const proto::Message& m = messages[count - 1 - i];
    const std::string_view body = std::string_view(payload).substr(i % 7);
    CHECK(m.subject == "s." + std::to_string(i));
    CHECK(m.reply == (i % 3 == 0 ? "" : "reply"));
    CHECK(m.headers() == (i % 2 == 0 ? "" : headers));
    CHECK(m.header_size_text == (i % 2 == 0 ? "" : std::to_string(headers.size())));
    CHECK(m.body() == body);
    CHECK(m.size_text == std::to_string(body.size() + m.header_size));
  }
}

TEST_CASE("short runs share a slab, and their readers may keep them") {
  net::SlabPool pool;
  MessageRun run;
  std::vector<std::pair<net::SlabRef, const proto::Message*>> kept;
  const auto payload_of = [](size_t i) { return std::string(i % 100 == 0 ? 7000 : 100, 'p'); };
  for (size_t i = 0; i < 1000; ++i) {
    const std::string subject = std::to_string(i), payload = payload_of(i);
    Outgoing out;
    out.subject = subject;
    out.bytes = payload;
    REQUIRE(run.add(out, pool));
    REQUIRE(run.messages().size() == 1);
    kept.emplace_back(run.slab().share(), run.messages().data());
    run.clear();
  }
  CHECK(pool.bytes() < size_t{10} * MessageRun::kCapacity);
  for (size_t i = 0; i < kept.size(); ++i) {
    CHECK(kept[i].second->subject == std::to_string(i));
    CHECK(kept[i].second->body() == payload_of(i));
  }
}

TEST_CASE("a run that nobody keeps uses its memory again, and large messages go alone") {
  net::SlabPool pool;
  MessageRun run;
  Outgoing out;
  out.subject = "s";
  REQUIRE(run.add(out, pool));
  const net::Slab* const slab = run.slab().get();
  run.clear();
  REQUIRE(run.add(out, pool));
  CHECK(run.slab().get() == slab);
  CHECK(MessageRun::fits(out));
  const std::string large(MessageRun::kCapacity / 4, 'x');
  out.bytes = large;
  CHECK(!MessageRun::fits(out));
}

}  // namespace
}  // namespace pipit::message_run_test

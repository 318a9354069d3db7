// Proves that the less common fields of the client's options reach the server.
#include <atomic>
#include <chrono>
#include <future>
#include <memory>

#include "pipit/key_value.h"
#include "tests/embed/host.h"

namespace client_fields_test {

using namespace pipit;
using namespace pipit::test;
using namespace std::chrono_literals;

struct Streams {
  Streams() { must(js.create_stream({.name = "S", .subjects = {"s.*"}})); }

  Host host{Mode::one_reactor, host_options(":memory:")};
  const std::unique_ptr<Client> client = host.client();
  const JetStream js{*client, kHostPatience};
};

TEST_CASE_FIXTURE(Streams,
                  "a publish can expect the last id, and the last sequence of its subject") {
  must(js.publish("s.a", "1", {.id = "one", .expect_last_subject_seq = 0}));
  must(js.publish("s.b", "2", {.id = "two", .expect_last_subject_seq = 0}));
  CHECK_FALSE(js.publish("s.a", "no", {.expect_last_subject_seq = 2}).ok());
  CHECK_FALSE(js.publish("s.a", "no", {.expect_last_id = "one"}).ok());
  const PublishOptions both{.expect_last_subject_seq = 1, .expect_last_id = "two"};
  CHECK(must(js.publish("s.a", "3", both)).seq == 3);
}

TEST_CASE_FIXTURE(Streams, "consumers and ordered readers can omit the payloads") {
  must(js.publish("s.a", "text"));
  must(js.create_consumer("S", {.name = "C", .headers_only = true}));
  const Message job = must(js.next("S", "C", kHostPatience));
  CHECK((job->payload.empty() && job->header("Nats-Msg-Size") == "4"));

  std::atomic<bool> has_read{false};
  const Subscription reader =
      must(js.read_ordered("S", {.headers_only = true}, [&](const MessageView& message) {
        CHECK((message.payload.empty() && message.header("Nats-Msg-Size") == "4"));
        has_read = true;
      }));
  CHECK(host.until([&] { return has_read.load(); }));
}

TEST_CASE_FIXTURE(Streams, "with AckPolicy::all_before, one acknowledgement covers earlier ones") {
  for (const char* text : {"1", "2"}) must(js.publish("s.a", text));
  must(js.create_consumer("S", {.name = "C", .ack = AckPolicy::all_before}));
  must(js.next("S", "C", kHostPatience));
  const Message second = must(js.next("S", "C", kHostPatience));
  CHECK(must(JetStream::delivery(*second)).consumer_seq == 2);
  must(js.ack_and_wait(*second));
  CHECK(must(js.consumer("S", "C")).ack_pending == 0);
}

TEST_CASE_FIXTURE(Streams, "without keep_alive, a long job is delivered again") {
  must(js.create_consumer("S", {.name = "C", .ack_wait = 100ms}));
  must(js.publish("s.a", "job"));
  std::promise<void> begun, may_end;
  std::atomic<int> calls{0};
  const Subscription worker =
      must(js.work("S", "C", {.keep_alive = false}, [&](const MessageView&) {
        if (++calls > 1) return;
        begun.set_value();
        may_end.get_future().wait();
      }));
  begun.get_future().wait();
  CHECK(js.next("S", "C", kHostPatience).ok());
  may_end.set_value();
}

TEST_CASE_FIXTURE(Streams, "a bucket limits its values, and a watch can omit them") {
  const KeyValue bucket = must(KeyValue::create_bucket(js, {.bucket = "B", .max_value_size = 4}));
  CHECK_FALSE(bucket.put("key", "longer").ok());
  must(bucket.put("key", "text"));
  std::atomic<bool> has_seen{false};
  const Subscription watch =
      must(bucket.watch({.without_values = true}, [&](const KeyValueEntry& entry) {
        CHECK((entry.key == "key" && entry.value.empty()));
        has_seen = true;
      }));
  CHECK(host.until([&] { return has_seen.load(); }));
}

}  // namespace client_fields_test

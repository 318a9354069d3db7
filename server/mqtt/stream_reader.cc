#include "server/mqtt/stream_reader.h"

#include <chrono>
#include <memory>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"
#include "server/js_client/stream_records.h"

namespace pipit::mqtt {
namespace {

struct Reading {
  StreamPort& port;
  std::string stream, consumer;
  int64_t timeout_ns;
  std::function<void(const StreamPort::Answer& message)> take;
  std::function<void(const std::string& error)> done;
  uint64_t question = 0;
  bool over = false;
};

void read_all(const std::shared_ptr<Reading>& reading) {
  // The last message says that none follows, and then the end of the request is told.
  const auto take_one = [reading](const StreamPort::Answer* message) {
    if (reading->over) return;
    const bool is_status = message == nullptr || message->headers.starts_with("NATS/1.0 ");
    if (!is_status) reading->take(*message);
    if (!is_status && !message->reply.ends_with(".0")) return;
    reading->over = true;
    std::string error = message == nullptr ? error_in(message) : std::string();
    if (is_status && message != nullptr && !message->headers.starts_with("NATS/1.0 404") &&
        !message->headers.starts_with("NATS/1.0 408"))
      error = message->headers.substr(0, message->headers.find('\r'));
    reading->port.later([reading, error] {
      reading->port.stop(reading->question);
      reading->port.call(js::api::delete_consumer(reading->stream, reading->consumer), nullptr);
      reading->done(error);
    });
  };
  reading->question = reading->port.pull(
      js::api::pull(reading->stream, reading->consumer, {.batch = 1'000'000'000, .no_wait = true}),
      reading->timeout_ns, take_one);
}

}  // namespace

void read_stream(StreamPort& port, const StreamRead& what,
                 std::function<void(const StreamPort::Answer& message)> take,
                 std::function<void(const std::string& error)> done) {
  ConsumerConfig config;
  config.name = "read_" + make_unique_id().substr(0, 22);
  config.durable = false;
  config.ack = AckPolicy::none;
  config.deliver = what.last_of_subject      ? DeliverFrom::last_per_subject
                   : what.since_unix_ns != 0 ? DeliverFrom::time
                                             : DeliverFrom::all;
  config.start_time = StoredTime(std::chrono::nanoseconds(what.since_unix_ns));
  if (!what.filter.empty()) config.filter_subjects = {what.filter};
  config.inactive_threshold = std::chrono::minutes(1);
  config.more = R"("mem_storage":true)";
  const int64_t timeout_ns = port.reactor().broker().options.mqtt.js_api_timeout_ns;
  const auto reading = std::make_shared<Reading>(
      Reading{port, what.stream, config.name, timeout_ns, std::move(take), std::move(done)});
  port.call(
      js::api::create_consumer(
          {.stream = what.stream, .name = config.name, .config = write_consumer_config(config)}),
      [reading](const std::string& error) {
        if (!error.empty()) return reading->done(error);
        read_all(reading);
      });
}

}  // namespace pipit::mqtt

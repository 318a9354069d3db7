#include "server/client/js_api/stream_reader.h"

#include <chrono>
#include <memory>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "server/client/js_api/stream_records.h"
#include "server/crypto/identity.h"

namespace pipit {
namespace {

struct Reading {
  JsApiClient& api;
  std::string stream, consumer;
  std::function<void(const JsApiClient::Answer& message)> take;
  std::function<void(const std::string& error)> done;
  decltype(StreamRead::pause) pause;
  int64_t asked = 0;
  uint64_t question = 0;
  bool over = false;
};

void read_all(const std::shared_ptr<Reading>& reading) {
  // The last message says that none follows, and then the end of the request is told.
  const auto take_one = [reading](const JsApiClient::Answer* message) {
    if (reading->over) return;
    const bool is_status = message == nullptr || message->headers.starts_with("NATS/1.0 ");
    if (!is_status) reading->take(*message);
    if (!is_status && !message->reply.ends_with(".0")) {
      if (--reading->asked > 0) return;
      return reading->api.later([reading] {
        reading->api.stop(reading->question);
        reading->pause([reading] { read_all(reading); });
      });
    }
    reading->over = true;
    std::string error = message == nullptr ? error_in(message) : std::string();
    if (is_status && message != nullptr && !message->headers.starts_with("NATS/1.0 404") &&
        !message->headers.starts_with("NATS/1.0 408"))
      error = message->headers.substr(0, message->headers.find('\r'));
    reading->api.later([reading, error] {
      reading->api.stop(reading->question);
      reading->api.call(js::api::delete_consumer(reading->stream, reading->consumer), nullptr);
      reading->done(error);
    });
  };
  constexpr int64_t kFew = 8;
  reading->asked = reading->pause ? kFew : 1'000'000'000;
  reading->question = reading->api.pull(
      js::api::pull(reading->stream, reading->consumer, {.batch = reading->asked, .no_wait = true}),
      reading->api.timeout_ns(), take_one);
}

}  // namespace

void read_stream(JsApiClient& api, const StreamRead& what,
                 std::function<void(const JsApiClient::Answer& message)> take,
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
  const auto reading = std::make_shared<Reading>(
      Reading{api, what.stream, config.name, std::move(take), std::move(done), what.pause});
  api.call(
      js::api::create_consumer(
          {.stream = what.stream, .name = config.name, .config = write_consumer_config(config)}),
      [reading](const std::string& error) {
        if (!error.empty()) return reading->done(error);
        read_all(reading);
      });
}

}  // namespace pipit

#include "server/mqtt/stream_reader.h"

#include <memory>
#include <utility>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/crypto/identity.h"

namespace pipit::mqtt {
namespace {

constexpr std::string_view kConsumerApi = "$JS.API.CONSUMER.";

struct Reading {
  StreamPort& port;
  std::string place;  // "<stream>.<consumer>"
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
      reading->port.call_api("CONSUMER.DELETE." + reading->place, {}, nullptr);
      reading->done(error);
    });
  };
  reading->question =
      reading->port.listen(std::string(kConsumerApi) + "MSG.NEXT." + reading->place,
                           R"({"batch":1000000000,"no_wait":true})", reading->timeout_ns, take_one);
}

}  // namespace

void read_stream(StreamPort& port, const StreamRead& what,
                 std::function<void(const StreamPort::Answer& message)> take,
                 std::function<void(const std::string& error)> done) {
  const std::string consumer = "read_" + make_unique_id().substr(0, 22);
  std::string body;
  proto::JsonWriter json(body);
  json.begin_object().field("stream_name", what.stream).key("config").begin_object();
  json.field("name", consumer).field("ack_policy", "none");
  json.field("deliver_policy", what.last_of_subject      ? "last_per_subject"
                               : what.since_unix_ns != 0 ? "by_start_time"
                                                         : "all");
  if (what.since_unix_ns != 0)
    json.field("opt_start_time", proto::format_unix_ns(what.since_unix_ns));
  if (!what.filter.empty()) json.field("filter_subject", what.filter);
  json.field("mem_storage", true).field("inactive_threshold", 60 * kNsPerSecond);
  json.end_object().end_object();
  const int64_t timeout_ns = port.reactor().broker().options.mqtt.js_api_timeout_ns;
  const auto reading = std::make_shared<Reading>(
      Reading{port, what.stream + "." + consumer, timeout_ns, std::move(take), std::move(done)});
  port.call_api("CONSUMER.CREATE." + reading->place, std::move(body),
                [reading](const std::string& error) {
                  if (!error.empty()) return reading->done(error);
                  read_all(reading);
                });
}

}  // namespace pipit::mqtt

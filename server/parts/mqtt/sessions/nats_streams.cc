#include "server/parts/mqtt/sessions/nats_streams.h"

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pipit_config.h"
#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/js_api_client.h"
#if PIPIT_JETSTREAM
#include "jetstream/config/stream_config_json.h"
#include "jetstream/jetstream.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/json_writer.h"
#include "protocol/subject.h"
#include "server/client/js_api/ordered_reader.h"
#include "server/parts/mqtt/own_copy.h"
#include "server/parts/mqtt/records.h"
#include "server/parts/mqtt/sessions/nats_records.h"
#include "server/parts/mqtt/stream_queries.h"
#endif

namespace pipit::mqtt {
namespace {

void warn_of_store(const JsApiClient& api, const std::string& text) {
  api.reactor().broker().log.line(LogLevel::warning,
                                  "MQTT: in account " + api.account().name + ", " + text);
}

}  // namespace

void log_unknown_record(const JsApiClient& api, std::string_view subject, uint64_t seq) {
  warn_of_store(api, "the stored record " + std::to_string(seq) + " under " +
                         proto::quoted(subject) + " has an unknown format, and is ignored");
}

#if PIPIT_JETSTREAM
namespace {

constexpr std::string_view kUndivided = "$MQTT.rmsgs";

class Conversion : public std::enable_shared_from_this<Conversion> {
 public:
  Conversion(JsApiClient& api, const Records& records, std::function<void()> done)
      : api_(api), records_(records), done_(std::move(done)) {}

  void run() {
    if (const js::Manager* const manager =
            api_.reactor().broker().jetstream->find(api_.account().name))
      for (const auto& [name, root] : {std::pair(kSessionStream, "$MQTT.sess"),
                                       {kRetainedStream, "$MQTT.rmsgs"},
                                       {"$MQTT_qos2in", "$MQTT.qos2.in"},
                                       {kQueueStream, "$MQTT.msgs"},
                                       {kPubrelStream, "$MQTT.out"}})
        if (const js::SetupRef stream = manager->catalogue().find(name)) convert(*stream, root);
    then(&Conversion::read_undivided);
  }

 private:
  using Step = void (Conversion::*)();

  // `root`: the tokens with which the stream's subjects begin.
  void convert(const js::StreamSetup& stream, const std::string& root) {
    js::StreamConfig config = stream.config;
    const std::string all = root + ".>";
    const bool is_known = std::erase_if(config.subjects, [&](const std::string& subject) {
                            return subject == root || proto::is_subset(subject, all);
                          }) > 0;
    if (!is_known)
      return warn_of_store(
          api_, stream.name() +
                    " has an unknown format, and is used unchanged: its subjects are not " + all);
    config.subjects.push_back(all);
    if (std::ranges::is_permutation(config.subjects, stream.config.subjects))
      config.subjects = stream.config.subjects;
    config.discard_new_per_subject = false;
    if (config.retention == js::Retention::interest && config.max_consumers <= 0)
      config.max_consumers = kMaxSessionConsumers;
    if (config != stream.config) update(config);
    if (stream.name() != kRetainedStream) return;
    for (const js::ConsumerRef& consumer : stream.consumers->all())
      if (consumer->name().starts_with(stream.name() + '_'))
        api_.call(js::api::delete_consumer(kRetainedStream, consumer->name()), nullptr);
    if (config.max_msgs_per_subject == 1) return;
    // Set this limit last: it would delete 2.9's records, and its absence shows that some may
    // remain.
    config.max_msgs_per_subject = 1;
    retained_config_ = std::move(config);
  }

  void update(const js::StreamConfig& config) {
    std::string text;
    proto::JsonWriter json(text);
    js::write_stream_config(json, config);
    api_.call(js::api::update_stream(config.name, text), awaited(config.name));
  }

  void read_undivided() {
    if (retained_config_.name.empty()) return done_();
    const auto take = [self = shared_from_this()](const JsApiClient::Answer& message) {
      self->take_retained(message);
    };
    read_stream(api_, {std::string(kRetainedStream)}, take, awaited(kRetainedStream));
    then(&Conversion::write_divided);
  }

  // Records arrive in stream order, so the latest one for each subject wins.
  void take_retained(const JsApiClient::Answer& message) {
    if (message.subject.starts_with(kMqttRetained)) {
      undivided_.erase(std::string(message.subject.substr(kMqttRetained.size())));
      return;
    }
    if (message.subject != kUndivided) return;
    auto record = read_retained_record(message.headers, message.body);
    if (!record || record->subject.empty())
      return log_unknown_record(api_, message.subject, message.place().stream_seq);
    const std::string subject = record->subject;
    undivided_[subject] = std::move(*record);
  }

  void write_divided() {
    constexpr size_t kWrittenAtOnce = 256;
    if (has_failed_) return done_();
    if (undivided_.empty()) {
      api_.call(js::api::purge_stream(kRetainedStream, kUndivided), awaited(kRetainedStream));
      update(retained_config_);
      return then(&Conversion::finish);
    }
    for (size_t count = 0; count < kWrittenAtOnce && !undivided_.empty(); ++count) {
      const RetainedRecord record = std::move(undivided_.extract(undivided_.begin()).mapped());
      const HeldMessage held = own_copy(record.subject, {}, {}, record.payload);
      api_.write(std::string(kMqttRetained) + record.subject,
                 records_.retained_headers(record.subject, held.message, record.qos),
                 record.payload,
                 [done = awaited(kRetainedStream)](const Result<void>& result, uint64_t) {
                   done(result);
                 });
    }
    then(&Conversion::write_divided);
  }

  void finish() { done_(); }

  // The callback of a request that the next step waits for.
  JsApiClient::Done awaited(std::string_view stream) {
    ++waiting_;
    return [self = shared_from_this(), name = std::string(stream)](const Result<void>& result) {
      // After a failure the old records have to stay.
      const bool is_repeated =
          !result.ok() && name == kRetainedStream && std::exchange(self->has_failed_, true);
      if (!result.ok() && !is_repeated && result.error().code != Errc::closed)
        warn_of_store(self->api_,
                      name +
                          " cannot be converted from nats-server's format until the next start: " +
                          result.error().text);
      if (--self->waiting_ == 0) self->then(self->next_);
    };
  }

  void then(Step step) {
    next_ = step;
    if (waiting_ == 0) (this->*step)();
  }

  JsApiClient& api_;
  const Records& records_;
  const std::function<void()> done_;
  js::StreamConfig retained_config_;  // its last update; without a name: it needs none
  std::map<std::string, RetainedRecord> undivided_;  // by subject
  Step next_ = nullptr;
  size_t waiting_ = 0;
  bool has_failed_ = false;  // with $MQTT_rmsgs
};

}  // namespace

void convert_nats_streams(JsApiClient& api, const Records& records, std::function<void()> done) {
  std::make_shared<Conversion>(api, records, std::move(done))->run();
}
#else
void convert_nats_streams(JsApiClient&, const Records&, std::function<void()> done) { done(); }
#endif

}  // namespace pipit::mqtt

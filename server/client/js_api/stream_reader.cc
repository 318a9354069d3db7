#include "server/client/js_api/stream_reader.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "protocol/jetstream/api_requests.h"
#include "protocol/jetstream/puller.h"
#include "server/client/js_api/stream_records.h"
#include "server/crypto/identity.h"

namespace pipit {
namespace {

struct Reading : ConsumerRead {
  js::Puller puller = {};
  uint64_t question = 0;
};

void read_batch(JsApiClient& api, const std::shared_ptr<Reading>& reading) {
  const auto on_answer = [&api, reading](const JsApiClient::Answer* answer) {
    using Step = js::Puller::Step;
    js::Puller& puller = reading->puller;
    if (puller.is_due()) return;  // the request has ended, and stop() is posted
    std::string error = answer == nullptr ? error_in(answer) : std::string();
    bool wants_more = false;
    if (answer != nullptr && !answer->reply.empty()) {
      puller.on_message();
      wants_more = reading->take(*answer) && --reading->most > 0;
    } else if (answer != nullptr) {
      const Step step = puller.on_status(js::parse_pull_status(answer->headers));
      wants_more = step == Step::ask;
      if (step != Step::drained) error = answer->headers.substr(0, answer->headers.find('\r'));
    }
    if (wants_more && !puller.is_due()) return;
    puller.forget();
    api.later([&api, reading, wants_more, error] {
      api.stop(reading->question);
      if (!wants_more) return reading->done(error);
      if (!reading->pause) return read_batch(api, reading);
      reading->pause([&api, reading] { read_batch(api, reading); });
    });
  };
  constexpr int64_t kFew = 8;
  const js::PullRequest request = reading->puller.next(
      {.batch = reading->pause ? std::min(reading->most, kFew) : reading->most, .no_wait = true});
  reading->question = api.pull(js::api::pull(reading->stream, reading->consumer, request),
                               reading->timeout_ns, on_answer, reading->api_prefix);
}

}  // namespace

void read_consumer(JsApiClient& api, ConsumerRead what) {
  read_batch(api, std::make_shared<Reading>(Reading{std::move(what)}));
}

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
  ConsumerRead read{what.stream, config.name, 1'000'000'000, api.timeout_ns()};
  // The reply subject ends with the number of messages that follow.
  read.take = [take = std::move(take)](const JsApiClient::Answer& message) {
    take(message);
    return !message.reply.ends_with(".0");
  };
  read.done = [&api, done, remove = js::api::delete_consumer(what.stream, config.name)](
                  const std::string& error) {
    api.call(remove, nullptr);
    done(error);
  };
  read.pause = what.pause;
  api.call(
      js::api::create_consumer(
          {.stream = what.stream, .name = config.name, .config = write_consumer_config(config)}),
      [&api, read = std::move(read), done = std::move(done)](const std::string& error) {
        if (!error.empty()) return done(error);
        read_consumer(api, read);
      });
}

}  // namespace pipit

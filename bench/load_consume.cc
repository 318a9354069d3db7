// Consumers of a client that comes late to a stream of very many messages: watches of a bucket of keys,
// and ordered consumers that catch up. Each is timed from its creation to the last message that was
// there, and has to bring all of them, in their order.
#include <charconv>

#include "bench/load_api.h"
#include "bench/load_meter.h"
#include "bench/load_publisher.h"
#include "bench/load_run.h"

namespace pipit::load {
namespace {

constexpr std::string_view kStream = "KV_LOAD", kSubjects = "$KV.LOAD.";
// nats-server begins when somebody subscribes to exactly this, so it is no inbox of ApiPeer.
constexpr std::string_view kDeliver = "_INBOX.watch.tQ5xVn8LkR3mZb";
constexpr uint32_t kBatch = 500;  // of a pull request, as the official client in Go has it

struct Reading {
  std::string_view name;
  std::string_view config;  // of the consumer, but for what all have
  std::string_view filter;  // behind kSubjects
  uint64_t expected = 0;
  bool pull = false;
};

uint64_t token_value(std::string_view digits) {
  uint64_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return number;
}

// Takes the last token from a subject.
std::string_view pop_token(std::string_view& subject) {
  const size_t dot = subject.rfind('.');
  const std::string_view token = subject.substr(dot + 1);
  subject = subject.substr(0, dot);
  return token;
}

class Reader : public ApiPeer {
 public:
  Reader(Loop& loop, const Target& target, const Plan& plan)
      : ApiPeer(loop, target, plan), plan_(plan) {
    say("SUB " + std::string(kDeliver) + " 2\r\n");
    api("STREAM.CREATE." + std::string(kStream),
        R"({"name":"KV_LOAD","subjects":["$KV.LOAD.>"],"allow_direct":true,"discard":"new",)"
        R"("max_msgs_per_subject":)" +
            std::to_string(plan.history) + "}");
  }

  // A stream that an earlier run has filled is taken as it is.
  void fill() {
    const std::string there = api("STREAM.INFO." + std::string(kStream), "");
    if (there.find("\"messages\":" + std::to_string(plan_.count) + ",") != there.npos) return;
    // Servers drop what they have no room for, so some messages ask for an answer.
    constexpr uint32_t kAnswered = 250, kUnderWay = 16;
    const std::string payload = stamped_payload(plan_.payload_bytes, {0, 0}) + "\r\n";
    acknowledged_ = 0;
    uint64_t moved = now_ns(), seen = 0, asked = 0;
    for (uint32_t sent = 0; sent < plan_.count || acknowledged_ < asked;) {
      for (; sent < plan_.count && asked < acknowledged_ + kUnderWay; ++sent) {
        const bool ask = (sent + 1) % kAnswered == 0 || sent + 1 == plan_.count;
        asked += ask ? 1 : 0;
        const uint32_t key = sent % plan_.keys;
        say(publish_line(
            std::string(kSubjects) + std::to_string(key % 10) + '.' + std::to_string(key),
            ask ? std::string(kInbox) + "ack" : std::string(), plan_.payload_bytes));
        say(payload);
      }
      loop_.turn(100);
      if (acknowledged_ != seen) moved = now_ns();
      seen = acknowledged_;
      if (now_ns() - moved > kStallNs) fail("the stream takes no messages");
    }
  }

  // False if messages were missing or out of order.
  bool read(const Reading& reading, int pid, Report& report) {
    received_ = errors_ = open_ = 0;
    at_end_ = false;
    reading_ = &reading;
    const std::string stream(kStream), filter = std::string(kSubjects).append(reading.filter);
    const std::string name(reading.name);
    std::string config =
        R"({"stream_name":"KV_LOAD","config":{"name":")" + name +
        R"(","ack_policy":"none","max_deliver":1,"mem_storage":true,"num_replicas":1,)" +
        R"("inactive_threshold":300000000000,"filter_subject":")" + filter + "\",";
    if (!reading.pull)
      config += R"("flow_control":true,"idle_heartbeat":5000000000,"deliver_subject":")" +
                std::string(kDeliver) + "\",";
    config.append(reading.config) += "}}";
    const Sample from = take_sample(pid);
    api("CONSUMER.CREATE." + stream + '.' + name + '.' + filter, config);
    const uint64_t created = now_ns();
    uint64_t moved = now_ns(), seen = 0;
    while (!at_end_ && now_ns() - moved < kStallNs) {
      if (reading.pull && open_ <= kBatch / 2) pull();
      loop_.turn(100);
      if (received_ != seen) moved = now_ns();
      seen = received_;
    }
    const Sample to = take_sample(pid);
    api("CONSUMER.DELETE." + stream + '.' + name, "");
    report.set(name + "_create_ms", static_cast<double>(created - from.wall_ns) / 1e6);
    report.set(name + "_ms", static_cast<double>(to.wall_ns - from.wall_ns) / 1e6);
    report.set(name + "_cpu_ms", static_cast<double>(to.server_cpu_ns - from.server_cpu_ns) / 1e6);
    return at_end_ && received_ == reading.expected && errors_ == 0;
  }

 private:
  void pull() {
    const std::string body =
        R"({"expires":30000000000,"batch":)" + std::to_string(kBatch - open_) + "}";
    const std::string next = "$JS.API.CONSUMER.MSG.NEXT." + std::string(kStream) + '.';
    say(publish_line(next + std::string(reading_->name), std::string(kInbox) + "read",
                     body.size()));
    say(body + "\r\n");
    open_ = kBatch;
  }

  void on_inbox(std::string_view to, std::string_view reply, std::string_view payload) override {
    if (to == "ack") {
      if (payload.find("\"error\"") != payload.npos) fail(payload);
      ++acknowledged_;
    } else if (reply.starts_with("$JS.FC.")) {
      say(publish_line(reply, "", 0) + "\r\n");
    } else if (reply.starts_with("$JS.ACK.")) {
      // ... deliveries, stream's and consumer's sequence, time, how many are left.
      at_end_ = pop_token(reply) == "0";
      pop_token(reply);
      errors_ += token_value(pop_token(reply)) != ++received_;
      if (reading_->pull) --open_;
    }
  }

  const Plan& plan_;
  const Reading* reading_ = nullptr;
  uint64_t acknowledged_ = 0, received_ = 0, errors_ = 0;
  uint32_t open_ = 0;  // asked for by pull requests
  bool at_end_ = false;
};

}  // namespace

bool run_consumers(const Plan& plan, const Target& target, Report& report) {
  Loop loop;
  Reader client(loop, target, plan);
  client.fill();
  constexpr std::string_view kLasts = R"("deliver_policy":"last_per_subject")";
  constexpr std::string_view kAll = R"("deliver_policy":"all")";
  const std::vector<Reading> readings = {
      {"watch", kLasts, ">", plan.keys},
      {"keys", R"("deliver_policy":"last_per_subject","headers_only":true)", ">", plan.keys},
      {"tenth", kLasts, "3.>", plan.keys / 10},
      {"push", kAll, ">", plan.count},
      {"pull", kAll, ">", plan.count, true}};
  const Sample from = take_sample(target.pid);
  uint64_t expected = 0, faults = 0;
  for (const Reading& reading : readings) {
    faults += client.read(reading, target.pid, report) ? 0 : 1;
    expected += reading.expected;
  }
  report_rate(report, from, take_sample(target.pid), expected);
  report.set("lost", static_cast<double>(faults));
  report.set("order_errors", 0);
  report.set("resident_bytes_peak", static_cast<double>(resident_bytes_peak(target.pid)));
  return faults == 0;
}

}  // namespace pipit::load

#include "server/broker/trace/message_trace.h"

#include <utility>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/broker/server_stamp.h"
#include "server/broker/trace/trace_request.h"
#include "server/buffers/outgoing.h"
#include "transport/loop.h"

namespace pipit {
namespace {

// All events of a trace, with room for 40,000 subscribers. Each tells the name of its client, so one client with many
// subscriptions could fill the memory otherwise.
constexpr size_t kMaxEvents = 8 * 1024 * 1024;

// One trace event in JSON. It omits empty texts.
class TraceEvent {
 public:
  TraceEvent(const Broker& broker, std::string_view type) : json_(text_) {
    json_.begin_object().field("type", type);
    json_.field("ts", proto::format_unix_ns(broker.wall_ns(Instant(net::Loop::now_ns()))));
  }
  // The `kind` 0 means a client.
  TraceEvent& client(uint64_t cid, std::string_view name) {
    json_.field("kind", 0).field("cid", cid);
    return say("name", name);
  }
  TraceEvent& say(std::string_view name, std::string_view value) {
    if (!value.empty()) json_.field(name, value);
    return *this;
  }
  TraceEvent& set(std::string_view name, bool value) {
    if (value) json_.field(name, value);
    return *this;
  }
  std::string end() {
    json_.end_object();
    return std::move(text_);
  }

 private:
  std::string text_;
  proto::JsonWriter json_;
};

}  // namespace

MessageTrace::MessageTrace(Broker& broker, const Ingress& from)
    : broker_(broker),
      account_(*from.account),
      publisher_(from.publisher),
      destination_(from.destination),
      only_(from.only),
      headers_(headers_as_json(from.headers)),
      size_(from.size) {
  add(TraceEvent(broker, "in")
          .client(from.publisher.cid, from.client)
          .say("acc", account_.name)
          .say("subj", from.subject)
          .say("error", from.error)
          .end());
}

MessageTrace::Named MessageTrace::hold(const proto::Message& message, std::string_view headers) {
  const Outgoing out{.subject = message.subject,
                     .reply = message.reply,
                     .headers = headers,
                     .bytes = message.body(),
                     .for_client = message.for_client};
  const auto release = [](void* trace) { delete static_cast<Ref*>(trace); };
  Named held;
  held.slab =
      net::make_slab(static_cast<uint32_t>(out.room()), {release, new Ref(shared_from_this())});
  TextCursor at{reinterpret_cast<char*>(held.slab.bytes())};
  held.message = out.write(at);
  held.message.skips = message.skips;
  return held;
}

void MessageTrace::mapped(std::string_view to) {
  add(TraceEvent(broker_, "sm").say("to", to).end());
}

void MessageTrace::exported(const Account& to, std::string_view subject) {
  add(TraceEvent(broker_, "se").say("acc", to.name).say("to", subject).end());
}

void MessageTrace::imported(const Account& to, std::string_view from, std::string_view subject) {
  add(TraceEvent(broker_, "si").say("acc", to.name).say("from", from).say("to", subject).end());
}

void MessageTrace::delivered(const Account& to, const Egress& egress) {
  add(TraceEvent(broker_, "eg")
          .client(egress.cid, egress.client)
          .say("acc",
               &to == &account_ || egress.cid == 0 ? std::string_view() : std::string_view(to.name))
          .say("sub", egress.subscription)
          .say("queue", egress.queue)
          .say("error", egress.error)
          .end());
}

void MessageTrace::stored(std::string_view stream, std::string_view subject, bool no_interest,
                          std::string_view error) {
  add(TraceEvent(broker_, "js")
          .say("stream", stream)
          .say("subject", subject)
          .set("nointerest", no_interest)
          .say("error", error)
          .end());
}

void MessageTrace::add(const std::string& event) {
  const std::lock_guard lock(mutex_);
  if (events_.size() + event.size() > kMaxEvents) {
    ++left_out_;
    return;
  }
  if (!events_.empty()) events_ += ',';
  events_ += event;
}

void MessageTrace::done() {
  // acq_rel: the last contributor sees the events of all others.
  if (waiting_.fetch_sub(1, std::memory_order_acq_rel) != 1) return;
  broker_.reactors[0]->mailbox().post([trace = shared_from_this()] { trace->send(); });
}

void MessageTrace::send() {
  if (publisher_waits_) {
    Reactor& home = *broker_.reactors[publisher_.reactor];
    home.mailbox().post([&home, publisher = publisher_] {
      if (Endpoint* const waiting = home.find(publisher)) waiting->pauses().resume(Pause::trace);
    });
  }
  // Free the events now, because a slow subscriber can keep the message and this trace alive.
  std::string events = std::exchange(events_, {});
  if (left_out_ > 0)
    events += "," + TraceEvent(broker_, "eg")
                        .say("error", "The trace is too large: " + std::to_string(left_out_) +
                                          " more events are left out")
                        .end();
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object();
  if (broker_.system != nullptr)
    broker_.system->write_stamp(json.key("server"));
  else
    ServerStamp(broker_).write(json.key("server"));
  text += R"(,"request":{)";
  if (headers_ != "{}") text += "\"header\":" + headers_ + ',';
  text += "\"msgsize\":" + std::to_string(size_) + "},\"events\":[" + events + "]}";
  broker_.reactors[0]->delivery().publish_in(account_, destination_, text);
}

}  // namespace pipit

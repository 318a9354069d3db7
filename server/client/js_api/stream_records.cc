#include "server/client/js_api/stream_records.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "protocol/base64.h"
#include "protocol/jetstream/error_cause.h"
#include "protocol/json_reader.h"
#include "protocol/json_syntax.h"
#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"

namespace pipit {
namespace {

using js::JsErr;
using proto::JsonReader;
using proto::JsonText;
using proto::JsonWriter;
using std::chrono::nanoseconds;

constexpr std::string_view kRetentions[] = {"limits", "interest", "workqueue"};
constexpr std::string_view kStorages[] = {"file", "memory"};
constexpr std::string_view kDelivers[] = {
    "all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"};
constexpr std::string_view kAcks[] = {"explicit", "none", "all"};

constexpr uint16_t kNotFound = 404;
// Errors that answer a repeated request, or a change by another client.
constexpr JsErr kConflicts[] = {
    JsErr::consumer_name_exists,
    JsErr::consumer_already_exists,
    JsErr::stream_name_exists,
    JsErr::stream_not_match,
    JsErr::wrong_last_msg_id,
    JsErr::wrong_last_sequence,
    JsErr::wrong_last_sequence_constant,
    JsErr{10105}  // nats-server: a consumer of this name exists and is active
};

// Not all "not found" errors have the code 404.
bool is_missing(const js::ApiError& error) {
  return error.code == kNotFound || error.is(JsErr::sequence_not_found) ||
         error.is(JsErr::consumer_does_not_exist) ||
         js::cause_of(error.err_code, error.description) == js::Cause::no_message;
}

template <size_t N>
std::string_view word_of(auto value, const std::string_view (&words)[N]) {
  return words[std::min(static_cast<size_t>(value), N - 1)];
}

StoredTime time_of(const JsonText& text) {
  std::string fault;
  const std::string_view inner = std::string_view(text.text).substr(1, text.text.size() - 2);
  const auto time = proto::parse_rfc3339(inner, fault);
  return StoredTime(nanoseconds(time && inner != proto::kZeroTime ? time->unix_ns() : 0));
}

bool is_one_json_value(std::string_view text) {
  const proto::JsonScan scan = proto::scan_json(text);
  return scan.end == proto::JsonScan::End::value && scan.size == text.size();
}

// The members of a JSON object. take() reads and removes one; rest() returns the remaining ones.
class Members {
 public:
  explicit Members(std::string_view object) {
    JsonReader reader(object, false);
    reader.read(all_);
  }
  bool has(std::string_view name) const { return all_.contains(name); }
  template <class T>
  void take(std::string_view name, T& out) {
    if (const auto text = text_of(name)) JsonReader(text->text, false).read(out);
  }
  void peek(std::string_view name, int32_t& out) const {
    if (const auto found = all_.find(name); found != all_.end())
      JsonReader(found->second.text, false).read(out);
  }
  void take(std::string_view name, nanoseconds& out) {
    int64_t ns = out.count();
    take(name, ns);
    out = nanoseconds(ns);
  }
  void take(std::string_view name, StoredTime& out) {
    if (const auto text = text_of(name); text && text->text.size() > 2) out = time_of(*text);
  }
  template <class Enum, size_t N>
  void take(std::string_view name, Enum& out, const std::string_view (&words)[N]) {
    std::string word;
    take(name, word);
    const auto* const found = std::ranges::find(words, word);
    if (found != std::end(words)) out = static_cast<Enum>(found - words);
  }
  std::optional<JsonText> text_of(std::string_view name) {
    const auto found = all_.find(name);
    if (found == all_.end()) return std::nullopt;
    JsonText text = std::move(found->second);
    all_.erase(found);
    return text;
  }
  // Takes the members of `other`. One that is null removes the member of its name.
  void apply(const Members& other) {
    for (const auto& [name, value] : other.all_) {
      if (value.text == "null")
        all_.erase(name);
      else
        all_[name] = value;
    }
  }
  std::string rest() const {
    std::string text;
    for (const auto& [name, value] : all_) {
      if (!text.empty()) text += ',';
      JsonWriter(text).value(name);
      text += ':';
      text += value.text;
    }
    return text;
  }

 private:
  std::map<std::string, JsonText, std::less<>> all_;
};

// Reads the part that all answers have in common: JSON, and perhaps an error.
Result<Members> open_answer(std::string_view body, const char* where) {
  const proto::JsonScan scan = proto::scan_json(body);
  if (scan.end != proto::JsonScan::End::value || body.substr(0, scan.size).find('{') > 0)
    return Error{Errc::io, 0, where, "the response is not a valid JetStream API response"};
  if (auto error = js::read_api_error(body)) return to_error(std::move(*error), where);
  return Members(body.substr(0, scan.size));
}

template <class T>
Result<T> read_member(std::string_view body, std::string_view name, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  T value{};
  answer.value().take(name, value);
  return value;
}

// Ends an object with its metadata, and with `more`: the members for which the record has no field.
void end_record(JsonWriter& json, const std::map<std::string, std::string>& metadata,
                const std::string& more) {
  if (!metadata.empty()) {
    json.key("metadata").begin_object();
    for (const auto& [name, value] : metadata) json.field(name, value);
    json.end_object();
  }
  if (!more.empty()) json.raw(more);
  json.end_object();
}

// Returns `more` with the number of replicas that a StreamConfig or ConsumerConfig asks for.
std::string more_with_replicas(const std::string& more, int replicas, int as_read) {
  if (replicas != 0 && replicas != as_read) return merge_members(more, replicas_member(replicas));
  return as_read == 0 ? more : merge_members(replicas_member(as_read), more);
}

// The member stays in `more`, where programs may look for it.
int read_replicas(const Members& members) {
  int32_t replicas = 0;
  members.peek("num_replicas", replicas);
  return replicas;
}

void write_origin(JsonWriter& json, const StreamOrigin& origin) {
  json.begin_object().field("name", origin.name);
  json.field_if_set("filter_subject", origin.filter_subject);
  json.field_if_set("opt_start_seq", origin.start_seq);
  end_record(json, {}, origin.more);
}

StreamOrigin read_origin(const JsonText& text) {
  Members members(text.text);
  StreamOrigin origin;
  members.take("name", origin.name);
  members.take("filter_subject", origin.filter_subject);
  members.take("opt_start_seq", origin.start_seq);
  origin.more = members.rest();
  return origin;
}

StreamConfig read_stream_config(const JsonText& text) {
  Members members(text.text);
  StreamConfig config;
  members.take("name", config.name);
  members.take("subjects", config.subjects);
  members.take("description", config.description);
  members.take("retention", config.retention, kRetentions);
  members.take("storage", config.storage, kStorages);
  members.take("max_msgs", config.max_msgs);
  members.take("max_bytes", config.max_bytes);
  members.take("max_msgs_per_subject", config.max_msgs_per_subject);
  members.take("max_msg_size", config.max_msg_size);
  members.take("max_consumers", config.max_consumers);
  std::string discard, compression;
  members.take("discard", discard);
  config.discard_new = discard == "new";
  members.take("max_age", config.max_age);
  members.take("duplicate_window", config.duplicate_window);
  members.take("compression", compression);
  config.compress = compression == "s2";
  members.take("allow_direct", config.allow_direct);
  members.take("allow_msg_ttl", config.allow_msg_ttl);
  members.take("subject_delete_marker_ttl", config.delete_marker_ttl);
  members.take("allow_rollup_hdrs", config.allow_rollup);
  members.take("deny_delete", config.deny_delete);
  members.take("deny_purge", config.deny_purge);
  if (const auto mirror = members.text_of("mirror")) config.mirror = read_origin(*mirror);
  std::vector<JsonText> sources;
  members.take("sources", sources);
  for (const JsonText& source : sources) config.sources.push_back(read_origin(source));
  members.take("metadata", config.metadata);
  config.more = members.rest();
  config.is_complete = true;
  config.replicas = config.replicas_as_read = read_replicas(members);
  return config;
}

StreamInfo read_stream_members(Members& members) {
  StreamInfo info;
  if (const auto config = members.text_of("config")) info.config = read_stream_config(*config);
  members.take("created", info.created);
  if (const auto text = members.text_of("state")) {
    Members state(text->text);
    state.take("messages", info.messages);
    state.take("bytes", info.bytes);
    state.take("first_seq", info.first_seq);
    state.take("last_seq", info.last_seq);
    state.take("num_subjects", info.subjects);
    state.take("consumer_count", info.consumers);
  }
  return info;
}

ConsumerConfig read_consumer_config(const JsonText& text) {
  Members members(text.text);
  ConsumerConfig config;
  members.take("name", config.name);
  config.durable = members.has("durable_name");
  members.take("durable_name", config.name);
  members.take("description", config.description);
  std::string filter;
  members.take("filter_subject", filter);
  if (!filter.empty()) config.filter_subjects.push_back(std::move(filter));
  members.take("filter_subjects", config.filter_subjects);
  members.take("deliver_policy", config.deliver, kDelivers);
  members.take("opt_start_seq", config.start_seq);
  members.take("opt_start_time", config.start_time);
  members.take("ack_policy", config.ack, kAcks);
  members.take("ack_wait", config.ack_wait);
  std::vector<JsonText> backoff;
  members.take("backoff", backoff);
  for (const JsonText& each : backoff) {
    int64_t ns = 0;
    JsonReader(each.text, false).read(ns);
    config.backoff.emplace_back(ns);
  }
  members.take("max_deliver", config.max_deliver);
  members.take("max_ack_pending", config.max_ack_pending);
  members.take("inactive_threshold", config.inactive_threshold);
  members.take("headers_only", config.headers_only);
  members.take("metadata", config.metadata);
  config.more = members.rest();
  config.is_complete = true;
  config.replicas = config.replicas_as_read = read_replicas(members);
  return config;
}

ConsumerInfo read_consumer_members(Members& members) {
  ConsumerInfo info;
  members.take("stream_name", info.stream);
  members.take("name", info.name);
  if (const auto config = members.text_of("config")) info.config = read_consumer_config(*config);
  members.take("created", info.created);
  const auto sequence = [&](std::string_view name, uint64_t& out) {
    if (const auto text = members.text_of(name)) Members(text->text).take("stream_seq", out);
  };
  sequence("delivered", info.delivered_seq);
  sequence("ack_floor", info.acked_seq);
  members.take("num_pending", info.pending);
  members.take("num_ack_pending", info.ack_pending);
  members.take("num_redelivered", info.redelivered);
  members.take("num_waiting", info.waiting_for_more);
  return info;
}

template <class T>
Result<Page<T>> read_page(std::string_view body, std::string_view list, T (*read)(Members&),
                          const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  Page<T> page;
  answer.value().take("total", page.total);
  std::vector<JsonText> records;
  answer.value().take(list, records);
  for (const JsonText& record : records) {
    Members members(record.text);
    page.records.push_back(read(members));
  }
  std::vector<std::string> missing;
  answer.value().take("missing", missing);
  page.missing = missing.size();
  return page;
}

}  // namespace

Error to_error(js::ApiError error, const char* where) {
  Errc code = Errc::refused;
  if (std::ranges::any_of(kConflicts, [&](JsErr each) { return error.is(each); }))
    code = Errc::conflict;
  else if (is_missing(error))
    code = Errc::not_found;
  else if (error.is(JsErr::not_enabled) || error.is(JsErr::not_enabled_for_account))
    code = Errc::not_built;
  return {code,          0, where, std::move(error.description), static_cast<uint16_t>(error.code),
          error.err_code};
}

std::string write_stream_config(const StreamConfig& config) {
  std::string out;
  JsonWriter json(out);
  json.begin_object().field("name", config.name);
  json.field_if_set("description", config.description);
  json.field_if_set("subjects", config.subjects);
  json.field("retention", word_of(config.retention, kRetentions))
      .field("max_consumers", config.max_consumers)
      .field("max_msgs", config.max_msgs)
      .field("max_bytes", config.max_bytes)
      .field("discard", config.discard_new ? "new" : "old")
      .field("max_age", int64_t{config.max_age.count()})
      .field("max_msgs_per_subject", config.max_msgs_per_subject)
      .field("max_msg_size", int64_t{config.max_msg_size})
      .field("storage", word_of(config.storage, kStorages));
  json.field_if_set("duplicate_window", int64_t{config.duplicate_window.count()});
  if (config.compress) json.field("compression", "s2");
  json.field_if_set("allow_direct", config.allow_direct);
  json.field_if_set("allow_msg_ttl", config.allow_msg_ttl);
  json.field_if_set("subject_delete_marker_ttl", int64_t{config.delete_marker_ttl.count()});
  json.field_if_set("allow_rollup_hdrs", config.allow_rollup);
  json.field_if_set("deny_delete", config.deny_delete);
  json.field_if_set("deny_purge", config.deny_purge);
  if (config.mirror) write_origin(json.key("mirror"), *config.mirror);
  if (!config.sources.empty()) {
    json.key("sources").begin_array();
    for (const StreamOrigin& source : config.sources) write_origin(json, source);
    json.end_array();
  }
  end_record(json, config.metadata,
             more_with_replicas(config.more, config.replicas, config.replicas_as_read));
  return out;
}

std::string write_consumer_config(const ConsumerConfig& config) {
  std::string out;
  JsonWriter json(out);
  json.begin_object()
      .field("ack_policy", word_of(config.ack, kAcks))
      .field("deliver_policy", word_of(config.deliver, kDelivers));
  json.field_if_set(config.durable ? "durable_name" : "name", config.name);
  json.field_if_set("description", config.description);
  if (config.filter_subjects.size() == 1)
    json.field_if_set("filter_subject", config.filter_subjects.front());
  else
    json.field_if_set("filter_subjects", config.filter_subjects);
  if (config.deliver == DeliverFrom::sequence) json.field("opt_start_seq", config.start_seq);
  if (config.deliver == DeliverFrom::time)
    json.field("opt_start_time",
               proto::format_unix_ns(config.start_time.time_since_epoch().count()));
  json.field_if_set("ack_wait", int64_t{config.ack_wait.count()});
  if (!config.backoff.empty()) {
    json.key("backoff").begin_array();
    for (const nanoseconds each : config.backoff) json.value(int64_t{each.count()});
    json.end_array();
  }
  json.field_if_set("max_deliver", config.max_deliver);
  json.field_if_set("max_ack_pending", config.max_ack_pending);
  json.field_if_set("inactive_threshold", int64_t{config.inactive_threshold.count()});
  json.field_if_set("headers_only", config.headers_only);
  // JetStream requires a replay policy. Any other than the default comes from `more`.
  if (!has_member(config.more, "replay_policy")) json.field("replay_policy", "instant");
  end_record(json, config.metadata,
             more_with_replicas(config.more, config.replicas, config.replicas_as_read));
  return out;
}

std::string merge_members(const std::string& kept, const std::string& wanted) {
  const std::string old = "{" + kept + "}", own = "{" + wanted + "}";
  if (!is_one_json_value(old)) return kept;
  if (!is_one_json_value(own)) return wanted;
  Members members(old);
  members.apply(Members(own));
  return members.rest();
}

bool has_member(const std::string& members, std::string_view name) {
  const std::string object = "{" + members + "}";
  return is_one_json_value(object) && Members(object).has(name);
}

std::string replicas_member(int replicas) {
  return replicas == 0 ? "" : "\"num_replicas\":" + std::to_string(replicas);
}

std::string external_api(const StreamOrigin& origin) {
  const auto external = Members("{" + origin.more + "}").text_of("external");
  std::string prefix;
  if (external) Members(external->text).take("api", prefix);
  return prefix;
}

StreamConfig with_unknown_settings(StreamConfig wanted, const StreamConfig& current) {
  wanted.more = merge_members(current.more, wanted.more);
  if (!wanted.mirror)
    wanted.more = merge_members(wanted.more, R"("mirror_direct":null)");
  else if (current.mirror && current.mirror->name == wanted.mirror->name)
    wanted.mirror->more = merge_members(current.mirror->more, wanted.mirror->more);
  // Several sources may have one name. Unchanged ones are paired first, then those with the same filter, then the others.
  std::vector<StreamOrigin> left = current.sources;
  std::vector<bool> paired(wanted.sources.size());
  for (const int differences : {0, 1, 2})
    for (size_t i = 0; i < paired.size(); ++i) {
      StreamOrigin& source = wanted.sources[i];
      const auto old = std::ranges::find_if(left, [&](const StreamOrigin& each) {
        return each.name == source.name && (differences > 0 || each.more == source.more) &&
               (differences > 1 || each.filter_subject == source.filter_subject);
      });
      if (paired[i] || old == left.end()) continue;
      paired[i] = true;
      source.more = merge_members(old->more, source.more);
      left.erase(old);
    }
  return wanted;
}

std::string republished_subjects(const StreamConfig& config) {
  const std::string object = "{" + config.more + "}";
  const auto republish = Members(object).text_of("republish");
  if (!republish) return {};
  std::string source;
  Members(republish->text).take("src", source);
  return source.empty() ? ">" : source;
}

Result<PubAck> read_pub_ack(std::string_view body, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  PubAck ack;
  answer.value().take("stream", ack.stream);
  answer.value().take("seq", ack.seq);
  answer.value().take("duplicate", ack.duplicate);
  if (ack.stream.empty())
    return Error{Errc::io, 0, where, "the response is not a valid JetStream API response"};
  return ack;
}

Result<StreamInfo> read_stream_info(std::string_view body, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  return read_stream_members(answer.value());
}

Result<ConsumerInfo> read_consumer_info(std::string_view body, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  return read_consumer_members(answer.value());
}

Result<void> read_success(std::string_view body, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  return {};
}

Result<uint64_t> read_purged(std::string_view body, const char* where) {
  return read_member<uint64_t>(body, "purged", where);
}
Result<StoredTime> read_answer_time(std::string_view body, const char* where) {
  return read_member<StoredTime>(body, "ts", where);
}
StoredSpan read_stored_span(std::string_view body) {
  StoredSpan span;
  if (const auto text = Members(body).text_of("state")) {
    Members state(text->text);
    state.take("first_ts", span.first);
    state.take("last_ts", span.last);
  }
  return span;
}
bool is_leaderless(std::string_view body) {
  const auto text = Members(body).text_of("cluster");
  if (!text) return false;
  const Members cluster(text->text);
  return cluster.has("replicas") && !cluster.has("leader");
}
Result<std::string> read_deliver_subject(std::string_view body, const char* where) {
  return read_member<std::string>(body, "deliver_subject", where);
}

std::string write_replay_options(const ReplayOptions& options) {
  std::string body;
  JsonWriter json(body);
  json.begin_object().field("from_seq", options.from_seq).field("to_seq", options.to_seq);
  json.field("filter", options.filter);
  if (!options.seqs.empty()) {
    json.key("seqs").begin_array();
    for (const uint64_t seq : options.seqs) json.value(seq);
    json.end_array();
  }
  json.end_object();
  return body;
}

Result<Replayed> read_replayed(std::string_view body, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  Replayed done;
  answer.value().take("replayed", done.replayed);
  answer.value().take("skipped", done.skipped);
  answer.value().take("next_seq", done.next_seq);
  return done;
}

Result<StoredMessage> read_stored_message(std::string_view body, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  const auto text = answer.value().text_of("message");
  if (!text) return Error{Errc::io, 0, where, "the response contains no message"};
  Members members(text->text);
  StoredMessage message;
  members.take("subject", message.subject);
  members.take("seq", message.seq);
  members.take("time", message.time);
  std::string headers, payload;
  members.take("hdrs", headers);
  members.take("data", payload);
  message.headers = proto::base64_decode(headers).value_or("");
  message.payload = proto::base64_decode(payload).value_or("");
  return message;
}

Result<Page<StreamInfo>> read_streams(std::string_view body, const char* where) {
  return read_page<StreamInfo>(body, "streams", read_stream_members, where);
}
Result<Page<std::string>> read_stream_names(std::string_view body, const char* where) {
  auto answer = open_answer(body, where);
  if (!answer.ok()) return answer.take_error();
  Page<std::string> page;
  answer.value().take("total", page.total);
  answer.value().take("streams", page.records);
  return page;
}
Result<Page<ConsumerInfo>> read_consumers(std::string_view body, const char* where) {
  return read_page<ConsumerInfo>(body, "consumers", read_consumer_members, where);
}

}  // namespace pipit

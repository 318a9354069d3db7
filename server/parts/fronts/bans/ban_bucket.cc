#include "server/parts/fronts/bans/ban_bucket.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "protocol/base64.h"
#include "protocol/json_writer.h"
#include "server/broker/broker.h"
#include "server/broker/front_subjects.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/bucket_stream.h"
#include "server/client/js_api/stream_records.h"
#include "server/parts/fronts/history/origin_info.h"

namespace pipit::fronts {
namespace {

constexpr const char* kBucketWhere = "BanBucket";
constexpr std::string_view kBanSubjects = "$KV.PIPIT_BANS.ban.";
constexpr std::string_view kLogoutSubjects = "$KV.PIPIT_BANS.logout.";
constexpr std::string_view kLogoutOfAll = "$KV.PIPIT_BANS.logout";

std::string subject_of_key(const BanKey& key) {
  if (key.identity.empty()) return std::string(kLogoutOfAll);
  return std::string(key.is_logout ? kLogoutSubjects : kBanSubjects) +
         proto::base64url_encode(key.identity);
}

}  // namespace

std::optional<BanEntry> BanBucket::read_entry(std::string_view subject, std::string_view value) {
  BanEntry entry;
  entry.key.is_logout = !subject.starts_with(kBanSubjects);
  if (subject != kLogoutOfAll) {
    entry.key.identity =
        proto::base64url_decode(subject.substr(subject.rfind('.') + 1)).value_or("");
    if (entry.key.identity.size() > BanKey::kMaxIdentityBytes ||
        subject_of_key(entry.key) != subject)
      return std::nullopt;
  }
  if (!entry.ban.read(value)) entry.ban = {};
  if (entry.key.is_logout) entry.ban = {.changed_ns = entry.ban.changed_ns};
  return entry;
}

void BanBucket::send(const std::string& subject, std::string_view headers, std::string_view body,
                     Answered answered) const {
  const auto fail = [&](Errc code, const char* text) {
    front_.later([=] { answered(Error{code, 0, kBucketWhere, text}); });
  };
  if (front_.hub_api().empty()) return fail(Errc::no_responders, "the hub cannot be reached");
  // The hub would close the link.
  if (headers.size() + body.size() > front_.max_payload())
    return fail(Errc::exhausted, "the entry is larger than max_payload");
  front_.api().ask_for_body(subject, headers, body, kAnswerNs, std::move(answered));
}

void BanBucket::ask(const js::api::Request& request, Answered answered) const {
  send(request.subject(front_.hub_api()), {}, request.body, std::move(answered));
}

void BanBucket::get(const BanKey& key, std::function<void(const Result<Stored>&)> answered) const {
  const auto read = [](const Result<std::string>& answer) -> Result<Stored> {
    if (!answer.ok() && answer.error().api_error == kNoMessageFound) return Stored();
    if (!answer.ok()) return answer.error();
    const Result<StoredMessage> message = read_stored_message(answer.value(), kBucketWhere);
    if (!message.ok()) return message.error();
    const StoredMessage& found = message.value();
    return Stored{found.seq, read_entry(found.subject, found.payload).value_or(BanEntry()).ban};
  };
  ask(js::api::get_message(kStream, {.last_by_subject = subject_of_key(key)}),
      [read, answered = std::move(answered)](const Result<std::string>& answer) {
        answered(read(answer));
      });
}

void BanBucket::put(const BanEntry& entry, uint64_t expected_seq, Answered answered) const {
  const std::string headers =
      "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: " + std::to_string(expected_seq) +
      "\r\n\r\n";
  std::string value;
  proto::JsonWriter json(value);
  entry.ban.write(json);
  // Plain subjects of buckets do not cross a link.
  send((front_.is_hub() ? "" : front_.hub_api()) + subject_of_key(entry.key), headers, value,
       std::move(answered));
}

void BanBucket::purge(const BanKey& key, uint64_t seq, Answered answered) const {
  ask(js::api::purge_stream(kStream, subject_of_key(key), seq + 1), std::move(answered));
}

void BanBucket::create(Answered answered) const {
  if (front_.is_hub()) return create_with(1, std::move(answered));
  const std::shared_ptr<const Settings> settings = front_.reactor().broker().settings();
  const AccountOptions* const account = settings->options_of_account(front_.account().name);
  count_replicas(account == nullptr ? std::vector<std::string>() : account->rooms.history, 0,
                 std::move(answered));
}

void BanBucket::count_replicas(std::vector<std::string> streams, int64_t most,
                               Answered answered) const {
  if (!streams.empty()) {
    const js::api::Request request = js::api::stream_info(streams.back());
    streams.pop_back();
    return ask(request, [this, streams, most, answered](const Result<std::string>& info) {
      if (!info.ok() && info.error().code != Errc::not_found) return answered(info);
      const int64_t replicas = OriginInfo::read(info).value_or(OriginInfo()).config.num_replicas;
      count_replicas(streams, std::max(most, replicas), answered);
    });
  }
  if (most > 0) return create_with(most, std::move(answered));
  // Logins cannot wait until such a stream exists. A hub with fewer than three servers rejects the
  // first attempt.
  constexpr int64_t kUsualReplicas = 3;
  create_with(kUsualReplicas, [this, answered](const Result<std::string>& created) {
    if (created.ok() || created.error().api_code == 0) return answered(created);
    create_with(1, answered);
  });
}

void BanBucket::create_with(int64_t replicas, Answered answered) const {
  constexpr int32_t kMaxValueBytes = 4096;
  BucketConfig bucket;
  bucket.bucket = kBansBucket;
  bucket.description = "Bans and logouts. The fronts write them.";
  bucket.max_value_size = kMaxValueBytes;
  StreamConfig stream = bucket_stream(bucket);
  stream.max_msgs = kMaxEntries;
  stream.more = R"("num_replicas":)" + std::to_string(replicas);
  ask(js::api::create_stream(kStream, write_stream_config(stream)), std::move(answered));
}

}  // namespace pipit::fronts

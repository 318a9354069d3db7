#include "server/parts/outbox/reply_filter.h"

#include <algorithm>

#include "protocol/json_reader.h"
#include "protocol/subject.h"

namespace pipit {
namespace {

// `scanned` is a JSON string's raw content within `text`. An escaped quote may have cut it short.
std::string decode_scanned(std::string_view scanned, std::string_view text) {
  if (scanned.find('\\') == scanned.npos) return std::string(scanned);
  text.remove_prefix(static_cast<size_t>(scanned.data() - text.data()) - 1);
  size_t end = 1;
  while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2U : 1U;
  std::string decoded;
  proto::JsonReader(text.substr(0, end + 1), false).read(decoded);
  return decoded;
}

bool is_scanned_name(std::string_view scanned, std::string_view text, std::string_view name) {
  return scanned.find('\\') == scanned.npos ? scanned == name
                                            : decode_scanned(scanned, text) == name;
}

// An error names no domain, and releases no message.
bool is_outside_domain(const js::PubAckText& reply, std::string_view text,
                       const std::optional<std::string>& domain) {
  return domain && !reply.error && !is_scanned_name(js::scan_pub_ack_domain(text), text, *domain);
}

bool is_reply_of(const ReplyFilter::Listed& stream, const js::PubAckText& reply,
                 std::string_view text) {
  return is_scanned_name(reply.stream, text, stream.name) &&
         !is_outside_domain(reply, text, stream.domain);
}

bool stream_covers(const std::vector<std::string>& patterns, std::string_view subject) {
  return std::ranges::any_of(
      patterns, [subject](const std::string& each) { return proto::matches(each, subject); });
}

}  // namespace

ReplyFilter::Replier ReplyFilter::replier_of(const js::PubAckText& reply, std::string_view text) {
  return {decode_scanned(reply.stream, text), decode_scanned(js::scan_pub_ack_domain(text), text)};
}

std::string ReplyFilter::stream_of(const js::PubAckText& reply, std::string_view text) {
  return decode_scanned(reply.stream, text);
}

// A sample on one of the stream's own subjects says nothing about mapped subjects.
bool ReplyFilter::Other::receives_copies() const {
  return is_sample_shared && !stream_covers(subjects, sample_subject);
}

void ReplyFilter::begin_link(const std::string& domain) {
  if (std::exchange(link_domain_, domain) != domain) set_list({});
  others_.clear();
}

void ReplyFilter::set_list(std::vector<Listed> list) {
  list_ = std::move(list);
  moved_.clear();
  is_electing_ = false;
  for (auto& [replier, other] : others_) {
    // A slow query may still succeed. An edge that renames its copies must stay known while the hub's stream is stalled.
    if (other.relation == Relation::unknown)
      other.is_asked = false;
    else if (other.relation != Relation::remote || !other.receives_copies())
      other = {};
  }
}

void ReplyFilter::set_relation(const Replier& replier, Relation relation,
                               std::vector<std::string> subjects) {
  Other& other = others_[replier];
  other.relation = relation;
  other.subjects = std::move(subjects);
}

void ReplyFilter::note_reply(uint64_t seq, const js::PubAckText& reply, std::string_view text) {
  for (auto& [replier, other] : others_)
    if (const Listed* const listed = other.sample_seq == seq ? find(other.sample_subject) : nullptr;
        listed != nullptr && is_reply_of(*listed, reply, text))
      other.is_sample_shared = true;
}

const ReplyFilter::Listed* ReplyFilter::find(std::string_view subject) const {
  for (const Listed& stream : list_)
    if (stream_covers(stream.subjects, subject)) return &stream;
  return nullptr;
}

ReplyFilter::Verdict ReplyFilter::check(const std::string& subject, uint64_t seq,
                                        const js::PubAckText& reply, std::string_view text) {
  constexpr size_t kMaxOthers = 1024, kMaxReplyBytes = 2048;
  const Listed* const listed = find(subject);
  if (listed == nullptr)
    return is_electing_ && is_outside_domain(reply, text, link_domain_) ? Verdict::ignored
                                                                        : Verdict::accepted;
  if (is_reply_of(*listed, reply, text)) return Verdict::accepted;
  if (text.size() > kMaxReplyBytes) return Verdict::ignored;
  if (others_.size() >= kMaxOthers) others_.clear();
  const Replier replier = replier_of(reply, text);
  Other& other = others_[replier];
  const bool is_outside = is_outside_domain(reply, text, listed->domain);
  if (other.relation == Relation::sibling) return is_outside ? Verdict::ignored : Verdict::accepted;
  // A sample on the stream's own subjects proves no mapping, and an update may have added `subject` to them.
  const bool is_sample_stale = stream_covers(other.subjects, other.sample_subject) &&
                               !stream_covers(other.subjects, subject);
  // A refusal by the listed stream arrives during the query, so each sample gets its own query.
  if ((other.sample_seq == 0 || is_sample_stale) && seq != 0) {
    other = {};
    other.sample_seq = seq;
    other.sample_subject = subject;
  }
  if (other.relation == Relation::unknown) {
    if (std::exchange(other.is_asked, true)) return Verdict::pending;
    return is_outside ? Verdict::ask_domain : Verdict::ask_hub;
  }
  const auto is_target = [&](const Other& each) {
    return seq != 0 && (each.relation == Relation::imported || each.relation == Relation::remote) &&
           !each.receives_copies() && !stream_covers(each.subjects, subject);
  };
  if (reply.error)
    for (const auto& [known, each] : others_)
      if (known.name == replier.name && is_target(each)) return Verdict::redirected;
  return is_target(other) ? Verdict::redirected : Verdict::ignored;
}

bool ReplyFilter::check_moved(const js::PubAckText& reply, std::string_view text) {
  constexpr size_t kMaxMoved = 1024, kMaxNameBytes = 2048;
  if (link_domain_.empty() || is_outside_domain(reply, text, link_domain_)) return false;
  const std::string name = decode_scanned(reply.stream, text);
  if (reply.error) return moved_.contains(name);
  if (moved_.size() < kMaxMoved && name.size() <= kMaxNameBytes) moved_.insert(name);
  return true;
}

}  // namespace pipit

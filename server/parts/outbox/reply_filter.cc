#include "server/parts/outbox/reply_filter.h"

#include "protocol/json_reader.h"
#include "protocol/subject.h"

namespace pipit {
namespace {

// `scanned` is a JSON string's raw content within `text`. An escaped quote may have cut it short.
bool is_scanned_name(std::string_view scanned, std::string_view text, std::string_view name) {
  if (scanned.find('\\') == scanned.npos) return scanned == name;
  text.remove_prefix(static_cast<size_t>(scanned.data() - text.data()) - 1);
  size_t end = 1;
  while (end < text.size() && text[end] != '"') end += text[end] == '\\' ? 2U : 1U;
  std::string decoded;
  proto::JsonReader(text.substr(0, end + 1), false).read(decoded);
  return decoded == name;
}

// An error names no domain, and releases no message.
bool is_outside_domain(const js::PubAckText& reply, std::string_view text,
                       const std::optional<std::string>& domain) {
  return domain && !reply.error && !is_scanned_name(js::scan_pub_ack_domain(text), text, *domain);
}

}  // namespace

void ReplyFilter::begin_link(const std::string& domain) {
  if (std::exchange(link_domain_, domain) != domain) {
    set_list({});
    silences_.clear();
  }
  forget_silences();
  others_.clear();
}

void ReplyFilter::set_list(std::vector<Listed> list) {
  list_ = std::move(list);
  is_electing_ = false;
}

void ReplyFilter::set_verdict(std::string_view stream, Verdict verdict) {
  constexpr size_t kMaxOthers = 1024;
  if (others_.size() >= kMaxOthers) others_.clear();
  others_[std::string(stream)] = verdict;
}

bool ReplyFilter::note_silence(const std::string& subject, bool is_standalone, int64_t now_ns) {
  // A leader that has lost its quorum ignores messages, and still answers queries until it steps down.
  constexpr int64_t kStaleLeaderNs = 60'000'000'000;
  constexpr size_t kMaxSubjects = 16'384;
  if (silences_.size() >= kMaxSubjects && !silences_.contains(subject))
    silences_.erase(silences_.begin());
  Silence& silence = silences_.try_emplace(subject, Silence{now_ns}).first->second;
  silence.is_redirected = is_standalone || now_ns - silence.since_ns > kStaleLeaderNs;
  return silence.is_redirected;
}

void ReplyFilter::note_late_reply(const js::PubAckText& reply, std::string_view text) {
  for (const Listed& stream : list_)
    if (is_scanned_name(reply.stream, text, stream.name) &&
        !is_outside_domain(reply, text, stream.domain))
      silences_.clear();
}

void ReplyFilter::forget_silences() {
  std::erase_if(silences_, [](const auto& each) { return !each.second.is_redirected; });
}

const ReplyFilter::Listed* ReplyFilter::find(std::string_view subject) const {
  for (const Listed& stream : list_)
    for (const std::string& pattern : stream.subjects)
      if (proto::matches(pattern, subject)) return &stream;
  return nullptr;
}

ReplyFilter::Verdict ReplyFilter::check(const std::string& subject, const js::PubAckText& reply,
                                        std::string_view text) {
  const Listed* const listed = find(subject);
  if (listed == nullptr)
    return is_electing_ && is_outside_domain(reply, text, link_domain_) ? Verdict::other_domain
                                                                        : Verdict::accepted;
  const bool is_outside = is_outside_domain(reply, text, listed->domain);
  if (!is_outside && is_scanned_name(reply.stream, text, listed->name)) {
    silences_.erase(subject);
    return Verdict::accepted;
  }
  if (const auto silence = silences_.find(subject);
      silence != silences_.end() && silence->second.is_redirected)
    return Verdict::redirected;
  if (is_outside) return Verdict::other_domain;
  const auto other = others_.find(reply.stream);
  return other == others_.end() ? Verdict::other_name : other->second;
}

}  // namespace pipit

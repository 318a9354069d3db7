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

}  // namespace

void ReplyFilter::begin_link(const std::string& domain) {
  if (std::exchange(link_domain_, domain) != domain) set_list({});
  others_.clear();
}

void ReplyFilter::set_list(std::vector<Listed> list) {
  list_ = std::move(list);
  is_electing_ = false;
}

void ReplyFilter::set_verdict(std::string_view stream, Verdict verdict) {
  constexpr size_t kMaxOthers = 1024;
  if (others_.size() >= kMaxOthers) others_.clear();
  others_[std::string(stream)] = {verdict};
}

void ReplyFilter::accept_in_place_of_listed(std::string_view stream, const std::string& subject) {
  // Without a domain, the stream may belong to another edge, so each subject needs its own evidence.
  const std::string key = std::string(stream) + (link_domain_.empty() ? ' ' + subject : "");
  set_verdict(key, Verdict::accepted);
  others_[key].redirected_subject = subject;
}

const ReplyFilter::Listed* ReplyFilter::find(std::string_view subject) const {
  for (const Listed& stream : list_)
    for (const std::string& pattern : stream.subjects)
      if (proto::matches(pattern, subject)) return &stream;
  return nullptr;
}

ReplyFilter::Verdict ReplyFilter::check(const std::string& subject, const js::PubAckText& reply,
                                        std::string_view text) {
  // An error names no domain, and releases no message.
  const auto is_outside = [&](std::string_view domain) {
    return !reply.error && !is_scanned_name(js::scan_pub_ack_domain(text), text, domain);
  };
  const Listed* const listed = find(subject);
  if (listed == nullptr)
    return is_electing_ && is_outside(link_domain_) ? Verdict::other_domain : Verdict::accepted;
  if (listed->domain && is_outside(*listed->domain)) return Verdict::other_domain;
  if (is_scanned_name(reply.stream, text, listed->name)) {
    for (auto& [name, other] : others_)
      if (other.redirected_subject == subject) other = {Verdict::other_account};
    return Verdict::accepted;
  }
  auto other = others_.find(std::string(reply.stream) + ' ' + subject);
  if (other == others_.end()) other = others_.find(reply.stream);
  return other == others_.end() ? Verdict::other_name : other->second.verdict;
}

}  // namespace pipit

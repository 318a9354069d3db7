#include "jetstream/config/standing_streams.h"

#include <algorithm>
#include <functional>

#include "protocol/subject.h"

namespace pipit::js {
namespace {

// Takes the first token off.
std::string_view next_token(std::string_view& rest) {
  const size_t dot = rest.find('.');
  const std::string_view token = rest.substr(0, dot);
  rest = dot == std::string_view::npos ? std::string_view() : rest.substr(dot + 1);
  return token;
}

}  // namespace

struct StandingStreams::Question {
  std::string_view subject;
  const std::function<bool(const StreamConfig&)>&
      ends;  // the search, at a stream that takes the subject
  uint64_t& compared;

  // `rest` is what `node` has not seen of the subject.
  bool taken_in(const Node& node, std::string_view rest) const {
    ++compared;
    for (const auto& [other, stream] : node.subjects) {
      ++compared;
      if (proto::collide(other, subject) && ends(*stream)) return true;
    }
    if (rest.empty()) return false;
    const std::string_view whole = rest, token = next_token(rest);
    if (token == ">" || token == "*")
      return std::ranges::any_of(node.next, [&](const auto& each) {
        return taken_in(*each.second, token == ">" ? whole : rest);
      });
    const auto taken_below = [&](std::string_view each) {
      const auto found = node.next.find(each);
      return found != node.next.end() && taken_in(*found->second, rest);
    };
    return taken_below(token) || taken_below("*") || taken_below(">");
  }
};

void StandingStreams::put(const Config& stream) {
  remove(stream->name);
  streams_.emplace(stream->name, stream);
  count_in(*stream, 1);
  list(*stream);
}

void StandingStreams::remove(std::string_view name) {
  const auto found = streams_.find(name);
  if (found == streams_.end()) return;
  const Config stream = found->second;
  streams_.erase(found);
  count_in(*stream, -1);
  for (const std::string& subject : stream->subjects) unlist(root_, subject, 0, *stream);
}

const StreamConfig* StandingStreams::find(std::string_view name) const {
  const auto found = streams_.find(name);
  return found == streams_.end() ? nullptr : found->second.get();
}

int64_t StandingStreams::reserved(StorageKind storage) const {
  const auto found = reserved_.find(storage);
  return found == reserved_.end() ? 0 : found->second;
}

int64_t StandingStreams::reserved_by_all(StorageKind storage) const {
  return all_ == nullptr ? reserved(storage) : all_->of(storage).load(std::memory_order_relaxed);
}

bool StandingStreams::is_taken(std::string_view subject, std::string_view except,
                               uint64_t& compared) const {
  return Question{subject, [except](const StreamConfig& stream) { return stream.name != except; },
                  compared}
      .taken_in(root_, subject);
}

std::set<std::string_view> StandingStreams::takers(std::string_view subject) const {
  std::set<std::string_view> names;
  uint64_t compared = 0;
  const auto add = [&names](const StreamConfig& stream) {
    names.insert(stream.name);
    return false;
  };
  Question{subject, add, compared}.taken_in(root_, subject);
  return names;
}

void StandingStreams::count_in(const StreamConfig& stream, int64_t sign) {
  const int64_t more = sign * std::max<int64_t>(stream.max_bytes, 0);
  reserved_[stream.storage] += more;
  if (all_ != nullptr) all_->of(stream.storage).fetch_add(more, std::memory_order_relaxed);
}

void StandingStreams::list(const StreamConfig& stream) {
  for (const std::string& subject : stream.subjects) {
    Node* node = &root_;
    std::string_view rest = subject;
    for (size_t depth = 0; depth < kDepth && !rest.empty(); ++depth) {
      std::unique_ptr<Node>& next = node->next[std::string(next_token(rest))];
      if (!next) next = std::make_unique<Node>();
      node = next.get();
    }
    node->subjects.emplace_back(subject, &stream);
  }
}

// Whether nothing is left below `node`, which may go then.
bool StandingStreams::unlist(Node& node, std::string_view rest, size_t depth,
                             const StreamConfig& stream) {
  if (depth == kDepth || rest.empty()) {
    std::erase_if(node.subjects, [&](const auto& each) { return each.second == &stream; });
  } else if (const auto next = node.next.find(next_token(rest)); next != node.next.end()) {
    if (unlist(*next->second, rest, depth + 1, stream)) node.next.erase(next);
  }
  return node.subjects.empty() && node.next.empty();
}

}  // namespace pipit::js

#include "server/parts/mqtt/sessions/copy_progress.h"

#include <algorithm>
#include <charconv>

#include "server/broker/reactor.h"
#include "transport/loop.h"

namespace pipit::mqtt {
namespace {

std::string_view cut_field(std::string_view& text, char separator) {
  const std::string_view field = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), field.size() + 1));
  return field;
}

void read_field(std::string_view field, auto& number) {
  std::from_chars(field.data(), field.data() + field.size(), number);
}

}  // namespace

CopyProgress CopyProgress::now(Reactor& reactor, const Account& account) {
  // A stream on another reactor may date its next message a little earlier than this turn.
  constexpr int64_t kMarginNs = kNsPerSecond / 2;
  const int64_t since_ns =
      net::Loop::unix_ns() - (net::Loop::now_ns() - reactor.now_ns()) - kMarginNs;
  return {since_ns, stream_positions(reactor.broker(), account, since_ns)};
}

CopyProgress CopyProgress::read(std::string_view record) {
  CopyProgress progress;
  read_field(cut_field(record, '\n'), progress.unix_ns);
  while (!record.empty()) {
    std::string_view line = cut_field(record, '\n');
    StreamPosition& position = progress.positions.emplace_back();
    read_field(cut_field(line, ' '), position.life_ns);
    read_field(cut_field(line, ' '), position.last_seq);
    position.stream = line;
  }
  return progress;
}

std::string CopyProgress::record() const {
  std::string text = std::to_string(unix_ns);
  for (const StreamPosition& position : positions) {
    text.append("\n").append(std::to_string(position.life_ns)).append(" ");
    text.append(std::to_string(position.last_seq)).append(" ").append(position.stream);
  }
  return text;
}

}  // namespace pipit::mqtt

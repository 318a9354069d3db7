// EventTexts: what all event streams of a reactor share, because most of them send the same messages at the same time.
// One thread.
#pragma once
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/server_text.h"
#include "server/web/http/event_format.h"
#include "transport/free_text.h"
#include "transport/platform/iovec.h"

namespace pipit::http_api {

class EventTexts {
 public:
  // Of text of NATS that remember() takes. More than a connection collects before it writes.
  static constexpr size_t kMaxRun = 96 * 1024;

  // As append_event(). Costs a copy if another stream has sent the message a moment ago.
  void append(std::string& out, const proto::ServerText& message, EventFormat format);

  // `events` were made of `run`, which has whole messages and nothing else.
  void remember(std::span<const iovec> run, EventFormat format, std::string_view events);
  // The events if `run` is the one that was remembered last, else nothing. Valid until remember().
  std::string_view find(std::span<const iovec> run, EventFormat format) const;

  // Memory for the bytes that a stream sends at once. `out` is empty.
  void lend(std::string& out) { out.swap(buffer_); }
  void take_back(std::string& out) {
    if (out.capacity() > buffer_.capacity() && out.capacity() <= kMaxBuffer) out.swap(buffer_);
    net::free_text(out);
    buffer_.clear();
  }

 private:
  static constexpr size_t kMaxBuffer = 256 * 1024, kMaxShared = 64 * 1024;
  static constexpr size_t kSmall = 1024, kSmallOnes = 256;

  struct Known {
    std::string subject, reply, headers, body;
    EventFormat format;
    std::string event;  // empty: there was no message
  };

  std::string buffer_;
  std::vector<Known> small_;  // messages of up to kSmall bytes, by their hash
  Known large_;
  std::string run_, run_events_;
  EventFormat run_format_;
};

}  // namespace pipit::http_api

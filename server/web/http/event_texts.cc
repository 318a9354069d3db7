#include "server/web/http/event_texts.h"

#include <functional>

namespace pipit::http_api {
namespace {

std::string_view bytes_in(const iovec& part) {
  return {static_cast<const char*>(part.iov_base), part.iov_len};
}

}  // namespace

void EventTexts::append(std::string& out, const proto::ServerText& message, EventFormat format) {
  const size_t size = message.subject().size() + message.reply().size() + message.headers().size() +
                      message.body().size();
  if (size > kMaxShared) return append_event(out, message, format);
  if (small_.empty()) small_.resize(kSmallOnes);
  const std::hash<std::string_view> hash;
  Known& known = size > kSmall
                     ? large_
                     : small_[(hash(message.subject()) * 31 + hash(message.body())) % kSmallOnes];
  if (known.event.empty() || known.format != format || known.body != message.body() ||
      known.subject != message.subject() || known.reply != message.reply() ||
      known.headers != message.headers()) {
    known.subject = message.subject();
    known.reply = message.reply();
    known.headers = message.headers();
    known.body = message.body();
    known.event.clear();
    known.format = format;
    append_event(known.event, message, format);
  }
  out += known.event;
}

void EventTexts::remember(std::span<const iovec> run, EventFormat format, std::string_view events) {
  if (events.size() > kMaxBuffer) return;
  run_.clear();
  for (const iovec& part : run) run_ += bytes_in(part);
  run_events_ = events;
  run_format_ = format;
}

std::string_view EventTexts::find(std::span<const iovec> run, EventFormat format) const {
  if (format != run_format_) return {};
  std::string_view rest = run_;
  for (const iovec& part : run) {
    if (!rest.starts_with(bytes_in(part))) return {};
    rest.remove_prefix(part.iov_len);
  }
  return rest.empty() ? std::string_view(run_events_) : std::string_view();
}

}  // namespace pipit::http_api

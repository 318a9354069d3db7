#include "server/buffers/shared_text.h"

#include <cstring>
#include <functional>

#include "protocol/writer.h"

namespace pipit {

bool SharedText::begin(const proto::Message& message) {
  // Headers are stored separately only for large payloads.
  if (message.payload.size() > kMaxPayload || message.block_apart != nullptr) return false;
  pause_ = &pauses_[std::hash<std::string_view>()(message.subject) % pauses_.size()];
  if (*pause_ > 0) {
    --*pause_;
    return false;
  }
  message_ = &message;
  return true;
}

void SharedText::end() {
  for (Sheet& sheet : sheets_) sheet.written = false;
  message_ = nullptr;
  if (saved_ < asked_ / 2) *pause_ = kPause;
  asked_ = saved_ = 0;
}

const SharedText::Text* SharedText::find(std::string_view sid, bool with_headers,
                                         const char* tail) {
  Sheet* const sheet = sheet_for(with_headers ? kHmsg : kMsg, sid, tail);
  if (sheet == nullptr) return nullptr;
  return sheet->written ? &sheet->text : write(*sheet, sid, with_headers);
}

SharedText::Sheet* SharedText::sheet_for(Kind kind, std::string_view sid, const char* tail) {
  ++asked_;
  Sheet* alike = nullptr;
  Sheet* next = nullptr;  // the sheet that continues this subscriber's text
  Sheet* free = nullptr;
  for (Sheet& sheet : sheets_) {
    if (sheet.written) {
      if (sheet.kind != kind || sheet.sid != sid) continue;
      if (tail == nullptr || sheet.text.bytes.data() == tail) {
        ++saved_;
        return &sheet;
      }
      alike = &sheet;
    } else if (tail != nullptr && sheet.slab && sheet.tail() == tail) {
      next = &sheet;
    } else if (free == nullptr) {
      free = &sheet;
    }
  }
  if (next != nullptr) return next;
  if (alike == nullptr) return free;
  ++saved_;
  return alike;
}

char* SharedText::room(Sheet& sheet, size_t size) {
  if (sheet.slab && sheet.slab.unique()) sheet.used = 0;
  if (!sheet.slab || sheet.slab.capacity() - sheet.used < size) {
    sheet.slab = slabs_.make();
    sheet.used = 0;
    if (sheet.slab.capacity() < size) return nullptr;  // a control line may be that long
  }
  return reinterpret_cast<char*>(sheet.slab.bytes()) + sheet.used;
}

const SharedText::Text* SharedText::copy(Sheet& sheet, Kind kind, std::string_view text) {
  char* const begin = room(sheet, text.size());
  if (begin == nullptr) return nullptr;
  std::memcpy(begin, text.data(), text.size());
  sheet.used += static_cast<uint32_t>(text.size());
  sheet.written = true;
  sheet.kind = kind;
  sheet.sid = {};
  sheet.text = {{begin, text.size()}, message_->payload.size(), &sheet.slab};
  return &sheet.text;
}

const SharedText::Text* SharedText::write(Sheet& sheet, std::string_view sid, bool with_headers) {
  const proto::Message& m = *message_;
  const std::string_view payload = with_headers ? m.payload : m.body();
  char digits[20];
  std::string_view size_text = m.size_text;
  if (m.header_size > 0 && !with_headers)
    size_text = {digits, static_cast<size_t>(proto::write_uint(digits, payload.size()) - digits)};
  const size_t bound =
      payload.size() + 2 +
      (with_headers ? proto::hmsg_line_size(m.subject, sid, m.reply, m.header_size_text, size_text)
                    : proto::msg_line_size(m.subject, sid, m.reply, size_text));
  char* const begin = room(sheet, bound);
  if (begin == nullptr) return nullptr;
  char* out = with_headers ? proto::write_hmsg_line(begin, m.subject, sid, m.reply,
                                                    m.header_size_text, size_text)
                           : proto::write_msg_line(begin, m.subject, sid, m.reply, size_text);
  std::memcpy(out, payload.data(), payload.size());
  out += payload.size();
  *out++ = '\r';
  *out++ = '\n';
  const auto size = static_cast<size_t>(out - begin);
  sheet.used += static_cast<uint32_t>(size);
  sheet.written = true;
  sheet.kind = with_headers ? kHmsg : kMsg;
  // The sid follows "MSG " or "HMSG ", the subject and a space.
  sheet.sid = {begin + (with_headers ? 5 : 4) + m.subject.size() + 1, sid.size()};
  sheet.text = {{begin, size}, payload.size(), &sheet.slab};
  return &sheet.text;
}

}  // namespace pipit

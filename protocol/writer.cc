#include "protocol/writer.h"

#include <charconv>
#include <cstring>

#include "protocol/put_text.h"

namespace pipit::proto {
namespace {

constexpr std::string_view kStatusLine = "NATS/1.0 503\r\n";
constexpr std::string_view kSubjectKey = "Nats-Subject: ";

size_t no_responders_block_size(std::string_view subject) {
  return kStatusLine.size() + kSubjectKey.size() + subject.size() + 2 * kCrlf.size();
}

}  // namespace

char* write_hmsg_line(char* out, std::string_view subject, std::string_view sid,
                      std::string_view reply, std::string_view header_size_text,
                      std::string_view size_text) {
  out = put_route(put_literal(out, "HMSG "), subject, sid, reply);
  out = put_short(out, header_size_text);
  *out++ = ' ';
  return put_literal(put_short(out, size_text), "\r\n");
}

char* write_err(char* out, std::string_view text) {
  return put_literal(put_short(put_literal(out, "-ERR '"), text), "'\r\n");
}

size_t no_responders_size(std::string_view reply, std::string_view sid, std::string_view subject) {
  constexpr std::string_view kMostDigits = "18446744073709551615";
  return hmsg_line_size(reply, sid, {}, kMostDigits, kMostDigits) +
         no_responders_block_size(subject) + kCrlf.size();
}

char* write_no_responders(char* out, std::string_view reply, std::string_view sid,
                          std::string_view subject) {
  char digits[20];
  const char* const end = write_uint(digits, no_responders_block_size(subject));
  const std::string_view size_text(digits, static_cast<size_t>(end - digits));
  out = write_hmsg_line(out, reply, sid, {}, size_text, size_text);
  out = put_short(put_short(out, kStatusLine), kSubjectKey);
  return put_literal(put_short(out, subject), "\r\n\r\n\r\n");
}

std::string no_responders_block(std::string_view subject) {
  std::string block(no_responders_block_size(subject), '\0');
  put_literal(put_short(put_short(put_short(block.data(), kStatusLine), kSubjectKey), subject),
              "\r\n\r\n");
  return block;
}

// Flattened, because the linker may otherwise choose a copy of to_chars() that was built for size, and divides.
[[gnu::flatten]] char* write_uint(char* out, uint64_t value) {
  return std::to_chars(out, out + 20, value).ptr;
}

}  // namespace pipit::proto

#include "protocol/leaf/leaf_writer.h"

#include "protocol/put_text.h"
#include "protocol/writer.h"

namespace pipit::proto {

char* write_interest(char* out, std::string_view subject, std::string_view queue, uint64_t weight) {
  out = put_short(out, weight > 0 ? "LS+ " : "LS- ");
  out = put_short(out, subject);
  if (!queue.empty()) {
    *out++ = ' ';
    out = put_short(out, queue);
    if (weight > 0) {
      *out++ = ' ';
      out = write_uint(out, weight);
    }
  }
  return put_short(out, kCrlf);
}

char* write_leaf_message(char* out, std::string_view subject, std::string_view reply,
                         std::string_view groups, std::string_view header_size_text,
                         std::string_view size_text) {
  const auto put_word = [&out](std::string_view word) {
    if (word.empty()) return;
    *out++ = ' ';
    out = put_short(out, word);
  };
  *out++ = header_size_text.empty() ? 'L' : 'H';
  out = put_short(put_literal(out, "MSG "), subject);
  if (!groups.empty()) put_word(reply.empty() ? "|" : "+");
  put_word(reply);
  put_word(groups);
  put_word(header_size_text);
  put_word(size_text);
  return put_short(out, kCrlf);
}

}  // namespace pipit::proto

// Writes lines of the leaf node protocol (see leaf_parser.h) into the caller's buffer.
//
// Each function appends at `out` and returns the new end. The matching *_size() function is an upper bound of
// what it writes. No allocation, no terminator.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace pipit::proto {

// LS+ and LS-. An empty `queue` stands for plain subscribers. `weight`: members of the queue group; 0: LS-.
inline size_t interest_size(std::string_view subject, std::string_view queue) {
  return 4 + subject.size() + 1 + queue.size() + 1 + 20 + 2;
}
char* write_interest(char* out, std::string_view subject, std::string_view queue, uint64_t weight);

// The line of an LMSG, or of an HMSG if `header_size_text` is not empty, without the payload.
// `groups`: queue group names, separated by spaces; empty: the message is for plain subscribers
// only.
inline size_t leaf_message_size(std::string_view subject, std::string_view reply,
                                std::string_view groups, std::string_view header_size_text,
                                std::string_view size_text) {
  return 5 + subject.size() + 3 + reply.size() + 1 + groups.size() + 1 + header_size_text.size() +
         1 + size_text.size() + 2;
}
char* write_leaf_message(char* out, std::string_view subject, std::string_view reply,
                         std::string_view groups, std::string_view header_size_text,
                         std::string_view size_text);

}  // namespace pipit::proto

// What the limits of a stream refuse, in the words of every store.
#pragma once
#include "jetstream/store/store.h"

#include <cerrno>
#include <string>
#include <utility>

namespace pipit::js::store {

inline Error refused(const char* why) { return {Errc::exhausted, 0, "store", why}; }
inline Error refused_for_subject() { return refused("maximum messages per subject exceeded"); }
inline Error no_such_stream() { return {Errc::invalid_argument, 0, "store", "stream not found"}; }
inline Error being_deleted() {
  return {Errc::slow_consumer, 0, "store", "the stream is being deleted"};
}
inline Error no_such_message() { return {Errc::invalid_argument, 0, "store", "no message found"}; }
inline Error too_slow() {
  return {Errc::timeout, 0, "store", "the read would have to wait for the disk"};
}

// For an error of a call with Patience::now. Only a call that may wait repairs damage, or reports it.
inline bool needs_patience(const Error& error) {
  return error.code == Errc::timeout || error.code == Errc::io;
}

inline Error not_the_last() {
  return {Errc::invalid_argument, 0, "store", "the stream's last sequence has changed"};
}

// A group's last one; what is behind every message has a sequence, too.
inline Result<void> check_sequences(uint64_t last_seq, size_t more) {
  if (more >= ~uint64_t{0} - last_seq) return refused("no sequence left");
  return {};
}

inline bool too_many(const StreamSettings& limits, uint64_t messages) {
  return limits.max_msgs > 0 && messages > static_cast<uint64_t>(limits.max_msgs);
}
inline bool too_large(const StreamSettings& limits, uint64_t bytes) {
  return limits.max_bytes > 0 && bytes > static_cast<uint64_t>(limits.max_bytes);
}
// With what the stream would have then; for streams that refuse the newest.
inline Result<void> admits(const StreamSettings& limits, uint64_t messages, uint64_t bytes) {
  if (too_many(limits, messages)) return refused("maximum messages exceeded");
  if (too_large(limits, bytes)) return refused("maximum bytes exceeded");
  return {};
}

inline Result<void> check_subject(std::string_view subject) {
  if (subject.empty() || subject.size() > 0xffff)
    return Error{Errc::invalid_argument, 0, "store", "a subject must have 1 to 65535 bytes"};
  return {};
}

inline Result<void> check_name(std::string_view name) {
  if (name.empty() || name.size() > 0xffff)
    return Error{Errc::invalid_argument, 0, "store", "a stream name must have 1 to 65535 bytes"};
  return {};
}

// `why`: what MemoryOwner::refuse() has returned.
inline Error no_room_in_memory(std::string why) {
  return {Errc::exhausted, ENOMEM, "store", std::move(why)};
}
inline bool is_no_room_in_memory(const Error& error) {
  return error.code == Errc::exhausted && error.sys_errno == ENOMEM;
}

}  // namespace pipit::js::store

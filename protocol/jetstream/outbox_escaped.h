// How an outbox learns that a consumer has escaped the subject of a message (protocol/subject_bytes.h).
//
// The outbox must not publish such a message at the hub, where it would have another subject. So the consumers of an outbox's
// stream append a header to it.
#pragma once
#include <string>
#include <string_view>

#include "protocol/header_edit.h"

namespace pipit::js {

inline void mark_escaped_subject(std::string& headers) {
  proto::append_header(headers, "Pipit-Subject", "escaped");
}

// Also finds the mark in a malformed block.
inline bool has_escaped_subject(std::string_view subject, std::string_view headers) {
  return headers.ends_with("Pipit-Subject: escaped\r\n\r\n") &&
         subject.find("%0D") != std::string_view::npos;
}

}  // namespace pipit::js

// KeptMessage: a message that outlives its delivery.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "jetstream/runtime/host.h"
#include "jetstream/runtime/publish_results.h"

namespace pipit::js {

struct KeptMessage {
  explicit KeptMessage(const HostMessage& message)
      : subject(message.subject),
        reply(message.reply),
        headers(message.headers),
        payload(message.payload),
        from(message.from),
        ignored_bytes(message.ignored_bytes),
        republished_expires_ns(message.republished_expires_ns),
        by_link(message.by_link),
        literal_inbox(message.literal_inbox),
        is_republished(message.is_republished),
        report(PublishReport::keep(message.report)) {}
  HostMessage view() const {
    return {.subject = subject,
            .reply = reply,
            .headers = headers,
            .payload = payload,
            .from = from,
            .by_link = by_link,
            .literal_inbox = literal_inbox,
            .report = report.get(),
            .is_republished = is_republished,
            .ignored_bytes = ignored_bytes,
            .republished_expires_ns = republished_expires_ns};
  }
  size_t size() const { return subject.size() + reply.size() + headers.size() + payload.size(); }

  std::string subject, reply, headers, payload;
  uint64_t from, ignored_bytes;
  int64_t republished_expires_ns;
  bool by_link, literal_inbox, is_republished;
  std::shared_ptr<PublishReport> report;
};

}  // namespace pipit::js

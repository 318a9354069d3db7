#include "jetstream/stream/stream_subscriptions.h"

#include <algorithm>
#include <utility>

#include "jetstream/config/job_keys.h"
#include "protocol/jetstream/acked_copy.h"
#include "protocol/jetstream/outbox_copy.h"

namespace pipit::js {

bool StreamSubscriptions::follow(Host* host, const StreamSetup& setup, Receiver& receiver) {
  if (host == nullptr) return true;
  std::vector<Entry> wanted;
  wanted.reserve(setup.config.subjects.size());
  for (const std::string& subject : setup.config.subjects) wanted.push_back({subject});
  if (receiver.is_outbox()) wanted.push_back({outbox_copy_subject(setup.name(), ">")});
  // This subscription outlasts the key, because copies may still be in flight.
  const std::string copies = acked_copy_subject(setup.name(), ">");
  if (acks_for_mqtt(setup.config) || std::ranges::count(entries_, copies, &Entry::subject) > 0)
    wanted.push_back({copies});
  for (Entry& entry : wanted) {
    const auto old = std::ranges::find(entries_, entry.subject, &Entry::subject);
    entry.subscription = old != entries_.end()     ? std::exchange(old->subscription, 0)
                         : entry.subject == copies ? host->subscribe_locally(copies, receiver)
                                                   : host->subscribe(entry.subject, "", receiver);
  }
  clear(host);
  entries_ = std::move(wanted);
  return std::ranges::all_of(entries_, [](const Entry& entry) { return entry.subscription != 0; });
}

void StreamSubscriptions::clear(Host* host) {
  if (host == nullptr) return;
  for (const Entry& entry : entries_)
    if (entry.subscription != 0) host->unsubscribe(entry.subscription);
  entries_.clear();
}

}  // namespace pipit::js

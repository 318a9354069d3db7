#include "server/parts/presence/audience.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/broker/served_subject.h"
#include "server/buffers/held_message.h"
#include "server/buffers/outgoing.h"

namespace pipit::presence {

Audience::Watchers::iterator Audience::add(const router::SubRef& ref, Form form) {
  return watchers_.insert(watchers_.end(), {ref, form});
}

void Audience::remove(Watchers::iterator watcher) {
  watchers_.erase(watcher);
  if (!watchers_.empty()) return;
  partial_ns_ = kNever;
  is_partial_ = false;
}

void Audience::restart(Watchers::iterator watcher) {
  watcher->has_list = false;
  watchers_.splice(watchers_.end(), watchers_, watcher);
}

void Audience::restart_all() {
  for (Watcher& watcher : watchers_) watcher.has_list = false;
}

void Audience::set_incomplete(int64_t partial_ns) {
  if (!watchers_.empty()) partial_ns_ = std::min(partial_ns_, partial_ns);
}

bool Audience::update_partial(int64_t now_ns) {
  const bool is_partial = partial_ns_ <= now_ns || (is_partial_ && partial_ns_ != kNever);
  return std::exchange(is_partial_, is_partial) != is_partial;
}

int64_t Audience::next_list_ns() const {
  if (watchers_.empty() || watchers_.back().has_list) return kNever;
  return is_partial_ || partial_ns_ == kNever ? next_list_ns_
                                              : std::max(next_list_ns_, partial_ns_);
}

void Audience::on_list_sent(int64_t next_ns) {
  for (Watcher& watcher : watchers_) watcher.has_list = true;
  next_list_ns_ = next_ns;
}

int64_t Audience::next_due_ns() const {
  if (!is_partial_) return std::min(next_list_ns(), partial_ns_);
  return partial_ns_ == kNever ? 0 : next_list_ns();
}

struct Batch::Content {
  std::vector<HeldMessage> messages;
  std::vector<router::SubRef> watchers;
  bool checks_rights = false;

  void deliver_on(Reactor& reactor) const {
    for (const router::SubRef& ref : watchers) {
      Endpoint* const client =
          ref.reactor == reactor.index() ? reactor.at(ref.connection) : nullptr;
      if (client == nullptr) continue;
      reactor.memory().check();
      const PermissionSet* const rights = checks_rights ? client->rights().get() : nullptr;
      for (const HeldMessage& held : messages) {
        if (rights != nullptr && !client_may_subscribe(*rights, held.message.subject, {})) continue;
        if (client->deliver(ref, held.message, held.slab, 0) != Delivered::no) continue;
        // Later changes would be wrong without the message that was dropped.
        client->served().end(ref, "the client reads too slowly");
        break;
      }
    }
  }
};

Batch::Batch(Reactor& caller, const Audience& audience, Form form, bool has_list, bool has_wildcard)
    : caller_(caller), form_(form), is_partial_(audience.is_partial()) {
  for (const Audience::Watcher& watcher : audience.watchers()) {
    if (watcher.form != form || watcher.has_list != has_list) continue;
    if (content_ == nullptr) content_ = std::make_shared<Content>();
    content_->checks_rights = has_wildcard;
    content_->watchers.push_back(watcher.ref);
    reactors_ |= uint64_t{1} << watcher.ref.reactor;
  }
}

void Batch::add(std::string_view room, const Roster::Texts& texts) {
  PIPIT_ASSERT(has_watchers());
  const std::string subject =
      std::string(form_ == Form::list ? "$PIPIT.PRESENCE." : "$PIPIT.COUNT.").append(room);
  ComposeArea& area = caller_.compose_area();
  for (std::string text : texts) {
    if (is_partial_) text.insert(text.size() - 1, kPartial);
    const Composed composed = compose({.subject = subject, .bytes = text}, area, true);
    content_->messages.push_back(
        {composed.message, (composed.own ? composed.own : area.slab()).share()});
  }
}

// Posts to the caller's reactor too, because its mailbox may hold an earlier batch from another
// reactor.
void Batch::post() {
  for (Reactor* const reactor : caller_.broker().reactors)
    if (((reactors_ >> reactor->index()) & 1) != 0)
      reactor->mailbox().post([reactor, content = content_] { content->deliver_on(*reactor); });
}

}  // namespace pipit::presence

#include "jetstream/follow/inherited_consumer.h"

#include <algorithm>
#include <vector>

#include "jetstream/consumer/delivery_state.h"
#include "jetstream/follow/source_notes.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/short_hash.h"

namespace pipit::js {
namespace {

bool are_same_filters(std::vector<std::string> a, std::vector<std::string> b) {
  std::erase(a, ">");
  std::erase(b, ">");
  return std::ranges::is_permutation(a, b);
}

// nats-server has longer names for several sources of one origin.
bool shares_origin(const StreamSetup& stream, const StreamSource& source) {
  return std::ranges::count(stream.config.sources, source.name, &StreamSource::name) > 1;
}

}  // namespace

Result<void> InheritedConsumer::load() const {
  const auto note = SourceNotes(stream_).find(SourceNotes::key_of_mark(source_));
  if (!note) return note.error();
  mark_ = note.value() ? note.value()->next : 0;
  return {};
}

uint64_t InheritedConsumer::mark_value() const {
  (void)load();
  return mark_;
}

std::string InheritedConsumer::name() const {
  std::string id = proto::short_hash(stream_.name() + ' ' + settings_.account +
                                     (settings_.domain.empty() ? "" : " ") + settings_.domain);
  if (stream_.config.mirror) return "JS_MIRROR_" + id;
  if (const uint64_t mark = mark_value(); mark > 0 ? mark > 1 : shares_origin(stream_, source_))
    id += ' ' + source_key(source_);
  return "JS_SRC_" + proto::short_hash(id);
}

// The mark also keeps the form of the name, because the other sources may change.
void InheritedConsumer::mark() const {
  SourceNotes(stream_).write(SourceNotes::key_of_mark(source_),
                             {.next = shares_origin(stream_, source_) ? 2U : 1U});
}

void InheritedConsumer::unmark() const {
  if (is_marked()) SourceNotes(stream_).write(SourceNotes::key_of_mark(source_), {});
}

bool InheritedConsumer::is_marked() const { return mark_value() > 0; }

Result<std::optional<InheritedConsumer::Found>> InheritedConsumer::find(
    Homes& homes, const SetupRef& origin, const Origin& wanted) const {
  const ConsumerRef consumer = origin->consumers->find(name());
  if (consumer == nullptr || !consumer->rules().sourcing) return std::optional<Found>();
  const auto read = homes.run(homes.of(origin->name()), [&](Shard& shard) {
    Stream* const there = shard.find_same(*origin);
    return there != nullptr ? there->consumers().state_of(consumer->name()) : std::nullopt;
  });
  if (!read) return read.error();
  const std::optional<Consumer::SavedState>& saved = read.value();
  DeliveryState state(consumer->rules().ack_policy, 1);
  if (!saved || !state.decode(saved->encoded)) return std::optional<Found>();
  return std::optional(
      Found{state.pending().empty() ? state.delivered().stream + 1 : state.pending().begin()->first,
            consumer->created_ns() >= stream_.created_ns &&
                are_same_filters(consumer->filter().patterns(), wanted.filters())});
}

// If the deletion does not reach the disk, the next start finds the consumer again.
void InheritedConsumer::remove(Homes& homes, const SetupRef& origin) const {
  const std::string consumer = name();
  const auto ran = homes.run(homes.of(origin->name()), [&](Shard& shard) {
    if (Stream* const there = shard.find_same(*origin)) (void)there->consumers().remove(consumer);
  });
  if (!ran) return;
  unmark();
  settings_.log(Settings::Say::info, "JetStream stream '" + settings_.account + " > " +
                                         stream_.name() +
                                         "' has taken the place of nats-server's consumer " +
                                         consumer + " of '" + origin->name() + "'");
}

}  // namespace pipit::js

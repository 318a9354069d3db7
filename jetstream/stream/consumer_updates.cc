#include "jetstream/stream/consumer_updates.h"

#include <algorithm>
#include <set>
#include <utility>

#include "jetstream/stream/backlog_sweep.h"
#include "jetstream/stream/consumers.h"

namespace pipit::js {
namespace {

bool drops_patterns(const ConsumerFilter& before, const ConsumerFilter& after) {
  if (after.takes_all()) return false;
  const std::vector<std::string> patterns = after.patterns();
  const std::set<std::string_view> kept(patterns.begin(), patterns.end());
  return before.takes_all() ||
         std::ranges::any_of(before.patterns(),
                             [&kept](const std::string& each) { return !kept.contains(each); });
}

Interest::Filter shared_filter_of(const ConsumerRef& setup) { return {setup, &setup->filter()}; }

}  // namespace

void ConsumerUpdates::replace_setup(Consumer& consumer, ConsumerRef setup) {
  owner_.stream().consumers->put(setup);
  owner_.rouse(consumer);
  auto entry = owner_.all_.extract(consumer.name());
  consumer.update(std::move(setup));
  entry.key() = consumer.name();
  owner_.all_.insert(std::move(entry));
}

void ConsumerUpdates::begin(Consumer& consumer, ConsumerRef setup, bool is_tentative) {
  const bool releases = owner_.stream().config.retention == Retention::interest &&
                        drops_patterns(consumer.setup().filter(), setup->filter());
  if (is_tentative) {
    Tentative& pending =
        tentative_[&consumer] = {consumer.setup_ref(), consumer.first_needed(), releases};
    if (releases)
      pending.release_note =
          ConsumerLog(*owner_.stream().store, setup->notes())
              .note_release(ConsumerLog::Releaser::deletion, {pending.first_needed, UINT64_MAX},
                            &pending.before->filter());
  } else if (releases) {
    owner_.release(consumer);
  }
  owner_.release_skipped();
  reconfigure(consumer, std::move(setup));
}

void ConsumerUpdates::reconfigure(Consumer& consumer, ConsumerRef setup) {
  owner_.remove_filters(consumer);
  replace_setup(consumer, std::move(setup));
  owner_.add_filters(consumer);
  owner_.find_receiver(consumer);
}

void ConsumerUpdates::settle(std::string_view name, bool is_committed) {
  Consumer* const one = owner_.find(name);
  const auto entry = tentative_.extract(one);
  if (entry.empty()) return;
  const Tentative& pending = entry.mapped();
  owner_.wake(*one);
  if (!is_committed) {
    // The stream may have kept messages that only the new filter takes.
    if (drops_patterns(one->setup().filter(), pending.before->filter())) owner_.release(*one);
    reconfigure(*one, pending.before);
    (void)owner_.save(*one, Consumer::Save::all);
  }
  if (!pending.releases) return;
  // The old filter has also protected the messages that were acknowledged meanwhile.
  owner_.sweep().release(
      {pending.first_needed, is_committed ? one->first_needed() - 1 : UINT64_MAX},
      shared_filter_of(pending.before));
  if (is_committed) owner_.release(*one, UINT64_MAX, shared_filter_of(pending.before));
  if (is_committed && pending.release_note != 0)
    ConsumerLog(*owner_.stream().store, pending.before->notes()).drop_note(pending.release_note);
}

bool ConsumerUpdates::needs(uint64_t seq, std::string_view subject) const {
  return std::ranges::any_of(tentative_, [&](const auto& each) {
    const Tentative& pending = each.second;
    return pending.releases && seq >= pending.first_needed &&
           pending.before->filter().takes(subject);
  });
}

}  // namespace pipit::js

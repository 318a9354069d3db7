// This part of Consumers brings back the consumers that the store remembers.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "jetstream/stream/consumers.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"

namespace pipit::js {

struct Consumers::Recovered {
  // [any thread that may wait for the disk]
  explicit Recovered(const StreamSetup& stream)
      : notes(stream.internal == nullptr ? 0
                                         : stream.internal->find(stream.id, ConsumerLog::kKind)) {
    if (notes != 0) all = ConsumerLog(*stream.store, notes).recover(&damage);
  }

  store::StreamId notes;
  std::vector<ConsumerLog::Remembered> all;
  ConsumerLog::Damage damage;
};

void Consumers::open() {
  Recovered recovered(stream());
  if (recovered.notes != 0) take_recovered(recovered);
}

void Consumers::wake_all() {
  for (const auto& [name, consumer] : all_) wake(*consumer);
}

void Consumers::recover_again() {
  shard_.reader().read(shard_.home(), [&shard = shard_, setup = stream_.setup_ref()] {
    return [&shard, setup, recovered = std::make_shared<Recovered>(*setup)] {
      Stream* const there = shard.host() == nullptr ? nullptr : shard.find_same(*setup);
      if (there == nullptr || !there->consumers().is_unread_) return;
      there->consumers().take_recovered(*recovered);
      // Messages that no consumer wants were kept meanwhile.
      if (!there->consumers().is_unread_) there->consumers().stream_changed();
    };
  });
}

void Consumers::take_recovered(Recovered& recovered) {
  const StreamSetup& stream = stream_.setup();
  ConsumerLog::Damage& damage = recovered.damage;
  is_unread_ = damage.unread.has_value();
  if (is_unread_) {
    stream.consumers->set_fault(damage.unread->text);
    return retry_later();
  }
  if (damage.used_copies) look_again();
  if (!damage.fault.empty())
    settings().damage->add({DamageLog::Kind::consumer, recovered.notes, settings().account,
                            stream.name(), 0, std::move(damage.fault)});
  const auto state = stream.store->state(stream.id);
  uint64_t farthest = 0;
  for (ConsumerLog::Remembered& each : recovered.all) {
    // Damage may have taken the end of the stream.
    if (state && each.state.delivered().consumer > 0) each.state.roll_back(state.value().last_seq);
    if (state && state.value().first_seq > 0) each.state.forget({0, state.value().first_seq - 1});
    // If the clock was set back since the last run, waits continue from the latest note.
    const int64_t ahead_ns = std::max<int64_t>(each.written_ns - date_ns(), 0);
    each.state.use_clock(clock(), ahead_ns);
    const uint64_t next = each.state.delivered().stream + 1;
    auto one = std::make_shared<Consumer>(
        *this, stream.consumers->make(each.config, each.created_ns, recovered.notes),
        std::move(each.state), MessageFeed(next));
    one->is_kept_at(each.whole, each.proven_from);
    one->restore_jobs(each.jobs, ahead_ns);
    wake(*one);
    insert(std::move(one));
    farthest = std::max(farthest, next - 1);
  }
  want_gaps();
  // A crash may have come between an acknowledgement and what follows from it.
  done({1, farthest});
  stream.consumers->set_fault({});
}

}  // namespace pipit::js

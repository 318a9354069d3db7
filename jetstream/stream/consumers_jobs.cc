// This part of Consumers works with other streams on behalf of a consumer whose jobs have failed.
#include <memory>
#include <utility>

#include "jetstream/config/job_keys.h"
#include "jetstream/stream/consumers.h"
#include "jetstream/stream/job_streams.h"
#include "jetstream/stream/letter_post.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "protocol/quote.h"

namespace pipit::js {
namespace {

// Step 3 of an abandoned order. Keeps the items that have still to be carried out, and returns the order that deletes the
// letters which were replaced.
LetterOrderRef finish_abandoned(Consumers& consumers, LetterOrder& order) {
  auto deletions =
      std::make_shared<LetterOrder>(LetterOrder{order.old_home, order.consumer, order.old_home});
  deletions->is_abandoned = true;
  for (LetterOrder::Item& item : std::exchange(order.items, {})) {
    if (item.fate == LetterOrder::Fate::open)
      order.items.push_back({std::move(item.death), item.old_letter});
    else if (item.fate == LetterOrder::Fate::lettered && item.old_letter != 0)
      deletions->items.push_back({{.reason = Death::Reason::acknowledged}, item.old_letter});
    else if (item.fate == LetterOrder::Fate::lettered)
      consumers.consumed(item.death.seq);
  }
  return deletions;
}

// `shard` belongs to the origin stream. An order that is already refused is only handed back.
void carry_out(Shard& shard, const SetupRef& origin, const std::weak_ptr<Consumer>& who,
               const LetterOrderRef& order) {
  const auto finish = [&shard, origin, who, order] {
    if (!order->is_abandoned) {
      if (const auto one = who.lock()) one->letters_sent(*order);
    } else if (Stream* const same = shard.find_same(*origin)) {
      for (const LetterOrderRef& next : {finish_abandoned(same->consumers(), *order), order})
        if (next->refusal.empty() && !next->items.empty()) carry_out(shard, origin, who, next);
    }
  };
  Homes& homes = shard.job_streams()->homes;
  const auto done = [&homes, home = shard.home(), finish] { homes.post(home, finish); };
  if (order->refusal.empty())
    post_letters(homes, shard.reader(), origin, order, done);
  else
    done();
}

}  // namespace

void Consumers::log_ignored_key(const ConsumerSetup& consumer) const {
  if (const std::string ignored = find_ignored_key(consumer.rules()); !ignored.empty())
    settings().log(Settings::Say::warning, "Consumer " + proto::quoted(consumer.name()) +
                                               " of stream " + proto::quoted(stream().name()) +
                                               " ignores " + ignored);
}

SetupRef Consumers::advisory_stream(const Consumer& consumer) const {
  const JobStreams* const others = shard_.job_streams();
  if (others == nullptr) return nullptr;
  return others->advisories.find({settings(), stream().name(), consumer.name()});
}

bool Consumers::stores_advisories(const Consumer& consumer) {
  return advisory_stream(consumer) != nullptr;
}

// If the server stops before the advisories are stored, the next start publishes them again.
bool Consumers::await_advisories(Consumer& consumer, const std::vector<uint64_t>& seqs) {
  if (shard_.host()->has_unsent()) return false;
  const SetupRef target = advisory_stream(consumer);
  Homes& homes = shard_.job_streams()->homes;
  Shard& there = target ? homes.shard(homes.of(target->name())) : shard_;
  // The advisories are plain publishes, so their tickets are not known here. Any failure may have undone them.
  const auto answer = [&homes, &there, home = shard_.home(), seqs,
                       who = std::weak_ptr(all_.at(consumer.name())),
                       failures = there.progress().failures()](CommitOutcome outcome) {
    const bool is_safe =
        outcome == CommitOutcome::committed && there.progress().failures() == failures;
    homes.post(home, [who, seqs, is_safe] {
      if (const Shared one = who.lock()) one->advised(seqs, is_safe);
    });
  };
  const auto wait = [&there, target, answer] {
    if (there.host() == nullptr) return;
    Stream* const same = target ? there.find_same(*target) : nullptr;
    if (same == nullptr) return answer(CommitOutcome::committed);
    same->do_behind([&there, same, answer] {
      there.when_settled(same->setup().ack_when, same->under_way(), answer);
    });
  };
  homes.post_behind(there.home(), wait, [] {}, shard_.home());
  return true;
}

void Consumers::find_receiver(Consumer& consumer, bool is_deleted) {
  const JobStreams* const others = shard_.job_streams();
  if (others == nullptr) return;
  DeadLetterStreams streams = others->receivers.find(stream(), consumer.setup());
  streams.is_deleted = is_deleted;
  if (consumer.set_receivers(std::move(streams))) wake(consumer);
}

// The notes precede a dead-letter stream's deletion in the log, so recovered consumers still expect that stream.
void Consumers::find_receivers(bool is_deleted) {
  for (const auto& [name, consumer] : all_) {
    find_receiver(*consumer, is_deleted);
    (void)save(*consumer, Consumer::Save::changes);
  }
}

Result<store::Ticket> Consumers::replay(std::string_view name, ReplayOrder& order) {
  Consumer* const one = find(name);
  if (one == nullptr || !one->replay(order))
    return Error{Errc::invalid_argument, 0, "consumer",
                 "the consumer or its dead-letter stream no longer exists"};
  wake(*one);
  return save(*one, Consumer::Save::awaited);
}

void Consumers::read_far(Consumer& consumer, const FarRead& read) {
  shard_.reader().read(shard_.home(), [read, stream = stream_.setup_ref(),
                                       who = std::weak_ptr(all_.at(consumer.name()))] {
    return [who, apply = read(*stream)] {
      if (const Shared one = who.lock()) apply(*one);
    };
  });
}

void Consumers::send_letters(Consumer& consumer, store::Ticket ticket,
                             const LetterOrderRef& order) {
  const std::weak_ptr<Consumer> who = order->is_abandoned ? nullptr : all_.at(consumer.name());
  // A note is invalid if an earlier one has failed.
  shard_.when_settled(
      AckWhen::durable, shard_.notes_from(), ticket,
      [&shard = shard_, origin = stream_.setup_ref(), who, order](CommitOutcome outcome) {
        if (outcome != CommitOutcome::committed) order->fail();
        carry_out(shard, origin, who, order);
      });
}

}  // namespace pipit::js

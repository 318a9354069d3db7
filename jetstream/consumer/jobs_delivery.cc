// This part of Jobs finds and reads the jobs that come before the new messages of the stream.
#include <algorithm>
#include <utility>

#include "jetstream/consumer/jobs.h"

namespace pipit::js {
namespace {

constexpr size_t kLoadedAtOnce = 256;

// A letter, under the sequence of its job.
MessageRef as_job(uint64_t seq, const store::MessageView& letter) {
  return keep({seq, letter.ts_ns, std::string(letter.subject), std::string(letter.headers),
               std::string(letter.payload)});
}

}  // namespace

void Consumer::Jobs::replay(ReplayOrder& order) {
  settle();
  const auto& owner = consumer_.memory_.owner();
  uint64_t room = owner == nullptr ? UINT64_MAX : owner->room() / Replays::kBytesOfEach;
  for (const ReplayOrder::Letter& each : order.letters) {
    const bool comes_anyway = !each.subject.empty() &&
                              (state_.needs(each.job) ||
                               consumer_.need(each.job, each.subject) == Interest::Need::waiting);
    if (comes_anyway || is_replay(each.job) || is_pending(each.job) || is_dying(each.job) ||
        is_given_up(each.job)) {
      ++order.skipped;
    } else if (replays_.all().size() >= ReplayOrder::kMost ||
               (room == 0 && !replays_.all().empty())) {
      order.next_seq = each.letter;
      return;
    } else {
      replays_.add(each.job, each.letter, receiver_->life_ns());
      ++order.replayed;
      room -= std::min<uint64_t>(room, 1);
    }
  }
}

Consumer::Stop Consumer::Jobs::next(MessageRef& message) {
  if (consumer_.searching_) return Stop::searching;
  const uint64_t seq = replays_.queued(1).front();
  if (!load_now(seq, message)) {
    load_far(replays_.queued(std::min(consumer_.wanted(), kLoadedAtOnce)));
    return Stop::searching;
  }
  if (!message) replays_.erase(seq);
  return Stop::budget;
}

Consumer::Stop Consumer::Jobs::load_again(uint64_t seq, MessageRef& message) {
  if (!load_now(seq, message)) {
    if (!consumer_.searching_) load_far({seq});
    return Stop::searching;
  }
  if (!message) drop_replay(seq);
  return Stop::budget;
}

void Consumer::Jobs::deliver(const store::MessageView& job, int64_t now_ns) {
  replays_.deliver(job.seq);
  state_.deliver_replay(job.seq, now_ns);
}

// False: the disk would have to be waited for. Otherwise `message` is the job, or null if that is gone.
bool Consumer::Jobs::load_now(uint64_t seq, MessageRef& message) {
  if (auto loaded = loaded_.extract(seq)) {
    message = std::move(loaded.mapped());
    return true;
  }
  auto letter = receiver_->store->read_now(receiver_->id, replays_.letter_of(seq));
  if (!letter) return letter.error().code == Errc::invalid_argument;
  letter.value().seq = seq;
  message = keep(std::move(letter).value());
  return true;
}

void Consumer::Jobs::load_far(const std::vector<uint64_t>& seqs) {
  MessageSearch search;
  for (const uint64_t seq : seqs) search.listed.push_back(replays_.letter_of(seq));
  read_far([stream = receiver_, search, seqs] {
    return [search, seqs, found = find_messages(*stream, search)](Jobs& jobs) {
      auto message = found.messages.begin();
      for (size_t i = 0; i < found.next; ++i) {
        const bool is_there =
            message != found.messages.end() && (*message)->seq == search.listed[i];
        jobs.loaded_[seqs[i]] = is_there ? as_job(seqs[i], **message++) : nullptr;
      }
      jobs.loaded_bytes_ = found.bytes;
      return !found.failed;
    };
  });
}

// It counts as the consumer's one search.
void Consumer::Jobs::read_far(Read read) {
  if (!consumer_.begin_search()) return;
  consumer_.world_.read_far(consumer_, [read = std::move(read), number = consumer_.searches_] {
    return [apply = read(), number](Consumer& consumer) {
      if (number == consumer.searches_) consumer.end_search(!apply(*consumer.jobs_));
    };
  });
}

}  // namespace pipit::js

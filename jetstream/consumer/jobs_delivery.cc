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

void Consumer::Jobs::prepare() {
  if (!keys_ || consumer_.searching_) return;
  if (!unknown_.empty()) return learn_keys();
  if (!keys_->has_invalid()) return;
  if (consumer_.world_.now_ns() < recount_ns_) return consumer_.plan(recount_ns_);
  list_keys(true);
}

Consumer::Stop Consumer::Jobs::next(MessageRef& message) {
  if (consumer_.searching_ || !unknown_.empty()) return Stop::searching;
  return replays_.has_queued() ? next_replay(message) : next_of_keys(message);
}

Consumer::Stop Consumer::Jobs::next_replay(MessageRef& message) {
  const uint64_t seq = replays_.queued(1).front();
  if (!load_now({seq, true}, message)) {
    load_far(replays_.queued(keys_ ? kLoadedAtOnce : std::min(consumer_.wanted(), kLoadedAtOnce)),
             true);
    return Stop::searching;
  }
  if (!message) {
    replays_.erase(seq);
  } else if (keys_ && keys_->hold_replay(seq, message->subject)) {
    replays_.dequeue(seq);
    message = nullptr;
  }
  return Stop::budget;
}

Consumer::Stop Consumer::Jobs::next_of_keys(MessageRef& message) {
  const KeyOrder::Due due = keys_->next();
  if (due.seq == 0) {
    list_keys(false);
    return Stop::searching;
  }
  const bool is_cancelled = due.is_replay && (!is_replay(due.seq) || is_pending(due.seq));
  if (!is_cancelled && !load_now(due, message)) {
    load_far(keys_->upcoming(std::min(consumer_.wanted(), kLoadedAtOnce)), due.is_replay);
    return Stop::searching;
  }
  if (message) return Stop::budget;
  keys_->pop();
  if (due.is_replay && !is_cancelled) replays_.erase(due.seq);
  return Stop::budget;
}

Consumer::Stop Consumer::Jobs::load_again(uint64_t seq, MessageRef& message) {
  if (!load_now({seq, true}, message)) {
    if (!consumer_.searching_) load_far({seq}, true);
    return Stop::searching;
  }
  if (!message) drop_replay(seq);
  return Stop::budget;
}

void Consumer::Jobs::deliver(const store::MessageView& job, int64_t now_ns) {
  if (!replays_.has_queued()) keys_->pop();
  if (is_replay(job.seq)) {
    replays_.deliver(job.seq);
    state_.deliver_replay(job.seq, now_ns);
  } else {
    state_.deliver(job.seq, now_ns);
  }
  begin(job, now_ns);
}

bool Consumer::Jobs::hold(const store::MessageView& job, int64_t now_ns) {
  const bool is_held = keys_ && keys_->hold(job.seq, job.subject, now_ns);
  held_in_a_row_ = is_held ? std::min(held_in_a_row_ + 1, kLoadedAtOnce) : 0;
  return is_held;
}

// False: the job has to be read from the disk. Otherwise `message` is the job, or null if it was deleted.
bool Consumer::Jobs::load_now(KeyOrder::Due job, MessageRef& message) {
  if (auto loaded = loaded_.extract(job.seq)) {
    message = std::move(loaded.mapped());
    return true;
  }
  if (!job.is_replay) {
    auto held = consumer_.world_.recent().read(consumer_.world_.stream(), job.seq);
    if (held) message = std::move(held.value());
    return held || held.error().code == Errc::invalid_argument;
  }
  auto letter = receiver_->store->read_now(receiver_->id, replays_.letter_of(job.seq));
  if (!letter) return letter.error().code == Errc::invalid_argument;
  letter.value().seq = job.seq;
  message = keep(std::move(letter).value());
  return true;
}

void Consumer::Jobs::load_far(const std::vector<uint64_t>& seqs, bool are_replays) {
  MessageSearch search;
  for (const uint64_t seq : seqs)
    search.listed.push_back(are_replays ? replays_.letter_of(seq) : seq);
  read_far([receiver = are_replays ? receiver_ : nullptr, search, seqs](const StreamSetup& stream) {
    return [are_replays = receiver != nullptr, search, seqs,
            found = find_messages(receiver ? *receiver : stream, search)](Jobs& jobs) {
      auto message = found.messages.begin();
      for (size_t i = 0; i < found.next; ++i) {
        MessageRef& job = jobs.loaded_[seqs[i]] = nullptr;
        if (message == found.messages.end() || (*message)->seq != search.listed[i]) continue;
        job = are_replays ? as_job(seqs[i], **message) : *message;
        ++message;
      }
      jobs.loaded_bytes_ = found.bytes;
      return !found.failed;
    };
  });
}

void Consumer::Jobs::learn_keys() {
  struct Job {
    uint64_t seq, letter;
    std::string subject = {};  // empty: it is gone
  };
  std::vector<Job> some;
  for (size_t left = unknown_.size(); left > 0 && some.size() < kLoadedAtOnce; --left)
    some.push_back({unknown_[left - 1], replays_.letter_of(unknown_[left - 1])});
  read_far([receiver = receiver_, wanted = std::move(some)](const StreamSetup& stream) {
    std::vector<Job> known;
    for (const Job& job : wanted) {
      const auto message = job.letter != 0 ? receiver->store->read(receiver->id, job.letter)
                                           : stream.store->read(stream.id, job.seq);
      if (!message && message.error().code != Errc::invalid_argument) break;
      known.push_back({job.seq, job.letter, message ? message.value().subject : std::string()});
    }
    return [known = std::move(known)](Jobs& jobs) {
      jobs.settle();
      for (const Job& job : known)
        if (!job.subject.empty() && jobs.is_pending(job.seq))
          jobs.keys_->begin(job.seq, job.subject, jobs.consumer_.world_.now_ns());
      jobs.unknown_.resize(jobs.unknown_.size() - known.size());
      return !known.empty();
    };
  });
}

// A count takes as long as the backlog is, and no job is delivered meanwhile. A limit may ask for one with each new message.
void Consumer::Jobs::list_keys(bool counts) {
  constexpr int64_t kRestTimes = 20;
  read_far([counts, began_ns = consumer_.world_.now_ns(), filter = consumer_.filter_ref(),
            tokens = keys_->tokens(),
            wanted = keys_->wanted_listings(counts)](const StreamSetup& stream) {
    std::vector<HeldListing> listings = wanted;
    const bool is_listed = list_held(stream, *filter, tokens, listings).ok();
    return [counts, began_ns, is_listed, listings = std::move(listings)](Jobs& jobs) {
      const int64_t now = jobs.consumer_.world_.now_ns();
      if (counts) jobs.recount_ns_ = now + kRestTimes * (now - began_ns);
      if (is_listed) jobs.keys_->listed(listings);
      return is_listed;
    };
  });
}

// It counts as the consumer's one search.
void Consumer::Jobs::read_far(Read read) {
  if (!consumer_.begin_search()) return;
  consumer_.world_.read_far(
      consumer_, [read = std::move(read), number = consumer_.searches_](const StreamSetup& stream) {
        return [apply = read(stream), number](Consumer& consumer) {
          if (number == consumer.searches_) consumer.end_search(!apply(*consumer.jobs_));
        };
      });
}

}  // namespace pipit::js

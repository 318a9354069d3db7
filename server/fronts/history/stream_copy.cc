#include "server/fronts/history/stream_copy.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "jetstream/jetstream.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/quote.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/fronts/history/copy_config.h"

namespace pipit::fronts {
namespace {

constexpr uint64_t kTicksOfRound = 2;
// A busy copy is always a moment behind, so a round waits for it.
constexpr int kMaxWaits = 20;
constexpr int64_t kWaitNs = 25 * kNsPerMs;
// Pages beyond the end of the copy have the hub asked, at most so often.
constexpr int64_t kAskPauseNs = 100 * kNsPerMs;
// The worker drops its tasks when the account loses JetStream.
constexpr int64_t kLostRoundNs = 90 * kNsPerSecond;
// A cluster may give one wrong answer, or none, while a leader changes.
constexpr int kAnswersToBelieve = 2;
constexpr int64_t kHeartbeatsOfScan = 120;  // ten minutes

Result<OriginInfo> origin_in(const JsApiClient::Answer* answer) {
  if (answer == nullptr || answer->body.empty())
    return Error{Errc::io, 0, "rooms", error_in(answer)};
  return OriginInfo::read(answer->body);
}

}  // namespace

StreamCopy::StreamCopy(Front& front, Origins& origins, std::string name)
    : front_(front), origins_(origins), name_(std::move(name)) {
  origins_.add(
      front_.account(), name_, [this, &home = front_.reactor(), life = std::weak_ptr(life_)] {
        home.mailbox().post([this, &home, life] {
          if (!life.expired())
            home.timers().arm(ask_timer_, std::max(home.now_ns(), origin_.asked_ns + kAskPauseNs));
        });
      });
}

StreamCopy::~StreamCopy() {
  front_.reactor().timers().cancel(wait_timer_);
  front_.reactor().timers().cancel(ask_timer_);
  origins_.remove(front_.account(), name_);
}

js::SetupRef StreamCopy::stream() const {
  const js::JetStream* const jetstream = front_.reactor().broker().jetstream;
  js::SetupRef found = jetstream->find_stream(front_.account().name, name_);
  return found != nullptr && origin_created_ns(found->config) != 0 ? found : nullptr;
}

uint64_t StreamCopy::last_seq() const {
  const js::SetupRef copy = stream();
  if (copy == nullptr) return 0;
  const auto state = copy->store->state(copy->id);
  return state ? state.value().committed_seq : 0;
}

// ---- A round.

void StreamCopy::on_tick() {
  if (round_ != nullptr && front_.reactor().now_ns() - round_->active_ns > kLostRoundNs)
    end_round("JetStream of this server does not answer");
  if (++ticks_ % kTicksOfRound == 0 && round_ == nullptr) compare();
}

void StreamCopy::on_line() {
  if (front_.line() == Line::up) return compare();
  // The hub may create the stream meanwhile.
  if (origin_.is_missing()) origins_.set(front_.account(), name_, {});
  if (front_.line() == Line::stalled) return;
  is_due_ = false;
  end_round({});
}

void StreamCopy::compare() {
  if (front_.line() != Line::up || front_.hub_api().empty()) return;
  is_due_ = round_ != nullptr;
  if (is_due_) return;
  round_ = std::make_shared<Round>();
  round_->last_seq_before = last_seq();
  ask_hub({}, [this, asked_ns = front_.reactor().after(0)](OriginInfo origin) {
    on_origin(std::move(origin), asked_ns);
  });
}

// A scan may take long, and pages need not wait for it.
void StreamCopy::on_ask() {
  if (round_ == nullptr || round_->scan == nullptr) return compare();
  ask_hub({}, [this, asked_ns = front_.reactor().after(0)](const OriginInfo& origin) {
    if (origin.created_ns == origin_.created_ns) set_origin_state(origin, asked_ns);
  });
}

void StreamCopy::end_round(const std::string& fault) {
  round_ = nullptr;
  front_.reactor().timers().cancel(wait_timer_);
  fault_ = fault;
  failures_ = fault.empty() ? 0 : std::min(failures_ + 1, kAnswersToBelieve);
  front_.report();
  if (is_due_) compare();
}

void StreamCopy::ask_hub(std::string_view body, std::function<void(OriginInfo)> then) {
  round_->active_ns = front_.reactor().now_ns();
  JsApiClient& api = front_.api();
  api.ask(js::api::stream_info(name_).subject(front_.hub_api()), {}, body, api.timeout_ns(),
          [this, &api, round = std::weak_ptr(round_),
           then = std::move(then)](const JsApiClient::Answer* answer) {
            if (round.expired()) return;
            auto origin = std::make_shared<Result<OriginInfo>>(origin_in(answer));
            api.later([this, round, then, origin] {
              if (round.expired()) return;
              if (!*origin) return end_round(origin->error().text);
              then(std::move(*origin).value());
            });
          });
}

void StreamCopy::on_worker(std::function<Result<void>(js::Manager&)> work,
                           std::function<void()> then) {
  Reactor& home = front_.reactor();
  js::Manager* const manager = home.broker().jetstream->find(front_.account().name);
  if (manager == nullptr) return end_round("the account has no JetStream on this server");
  round_->active_ns = home.now_ns();
  manager->run_on_worker([this, &home, manager, round = std::weak_ptr(round_),
                          work = std::move(work), then = std::move(then)] {
    const Result<void> done = work(*manager);
    home.mailbox().post([this, round, then, fault = done ? std::string() : done.error().text] {
      if (round.expired()) return;
      fault.empty() ? then() : end_round(fault);
    });
  });
}

// ---- Step 1.

void StreamCopy::on_origin(OriginInfo origin, int64_t asked_ns) {
  const js::SetupRef copy = stream();
  const bool is_same = copy != nullptr && origin_created_ns(copy->config) == origin.created_ns;
  if (!is_same) round_->last_seq_before = 0;
  // The origin was deleted, or restored from an older backup.
  const bool has_lost =
      origin.created_ns == 0 ? copy != nullptr : origin.counts.last_seq < round_->last_seq_before;
  doubts_ = has_lost ? doubts_ + 1 : 0;
  if (has_lost && doubts_ < kAnswersToBelieve) return end_round({});
  if (has_lost || origin.created_ns != origin_.created_ns) {
    complete_at_.reset();
    searched_ = {};
    deleted_end_ = {};
    lag_ = 0;
  }
  set_origin_state(origin, asked_ns);
  if (has_lost)
    return on_worker([name = name_](js::Manager& manager) { return delete_copy(manager, name); },
                     [this] {
                       is_due_ = true;
                       end_round({});
                     });
  if (origin.created_ns == 0) return end_round({});
  if (!complete_at_) complete_at_ = origin.counts.last_seq;
  round_->origin = std::move(origin);
  settle();
}

uint64_t StreamCopy::newest_seq(const OriginInfo::Counts& counts) const {
  if (counts.messages == 0) return 0;
  return counts.last_seq == deleted_end_.last ? deleted_end_.first - 1 : counts.last_seq;
}

void StreamCopy::set_origin_state(const OriginInfo& origin, int64_t asked_ns) {
  origin_ = {asked_ns, origin.created_ns, origin.counts.last_seq, newest_seq(origin.counts)};
  origins_.set(front_.account(), name_, origin_);
}

void StreamCopy::settle() {
  const auto copy = std::make_shared<CopyState>();
  const uint64_t complete_at =
      std::min(complete_at_.value_or(0), newest_seq(round_->origin.counts));
  on_worker(
      [copy, origin = round_->origin, hub_api = front_.hub_api(),
       complete_at](js::Manager& manager) -> Result<void> {
        const Result<CopyState> settled = settle_copy(manager, origin, hub_api, complete_at);
        if (!settled) return settled.error();
        *copy = settled.value();
        return {};
      },
      [this, copy] { on_settled(*copy); });
}

// ---- Step 2.

void StreamCopy::on_settled(const CopyState& copy) {
  const OriginInfo::Counts& counts = round_->origin.counts;
  const uint64_t newest = newest_seq(counts);
  const bool is_behind = copy.last_seq < newest;
  if (is_behind && ++round_->waits <= kMaxWaits)
    return front_.reactor().timers().arm(wait_timer_, front_.reactor().after(kWaitNs));
  lag_ = is_behind ? std::min(newest - copy.last_seq, counts.messages) : 0;
  if (counts.deleted() == 0 || round_->has_deleted || counts == searched_) return end_round({});
  // The mirror never reaches the origin's last sequence if that message was deleted before it was copied.
  const bool is_stuck = is_behind && copy.last_seq == round_->last_seq_before;
  // After a deletion a full origin has room for one more message. The copy has removed its oldest for that one.
  const bool is_shifted = copy.last_seq == counts.last_seq && copy.first_seq > counts.first_seq &&
                          counts.deleted() != searched_.deleted();
  if (is_stuck || is_shifted || copy.messages > counts.messages) return find_deleted(true);
  const bool is_as_before = copy.messages == counts.messages &&
                            counts.deleted() == searched_.deleted() &&
                            counts.first_seq == searched_.first_seq;
  if (is_behind || is_as_before) return end_round({});
  find_deleted(false);
}

// ---- Step 3.

// Equal counts may hide a deletion: the copy's limit for a subject has removed an older message in its place. A busy stream
// with that limit looks so in each round, so scans for it are rare.
void StreamCopy::find_deleted(bool has_surplus) {
  if (round_->origin.may_list_deleted(front_.max_payload()))
    return ask_hub(R"({"deleted_details":true})", [this](OriginInfo origin) {
      if (origin.created_ns != round_->origin.created_ns) return end_round({});
      round_->origin.counts = origin.counts;
      on_deleted(std::move(origin.deleted), true);
    });
  const Reactor& home = front_.reactor();
  if (!has_surplus &&
      (round_->origin.config.max_msgs_per_subject <= 0 || home.now_ns() < next_scan_ns_))
    return end_round({});
  next_scan_ns_ = home.now_ns() + kHeartbeatsOfScan * front_.heartbeat_ns();
  round_->scan = std::make_shared<DeletionScan>(
      front_.api(), front_.hub_api(), round_->origin,
      [this](SequenceRanges ranges, bool is_last) { on_deleted(std::move(ranges), is_last); },
      [this](const std::string& error) {
        end_round("the search for deleted messages has failed: " + error);
      });
  round_->scan->start();
}

void StreamCopy::on_deleted(SequenceRanges ranges, bool is_last) {
  if (!ranges.empty()) deleted_end_ = ranges.back();
  on_worker(
      [name = name_, created_ns = round_->origin.created_ns, ranges = std::move(ranges)](
          js::Manager& manager) { return delete_from_copy(manager, name, created_ns, ranges); },
      [this, is_last] {
        if (!is_last) return round_->scan->read();
        round_->has_deleted = true;
        searched_ = round_->origin.counts;
        settle();
      });
}

// ---- Health.

void StreamCopy::report(FrontStatus& status) const {
  const js::SetupRef copy = stream();
  const bool is_complete = copy != nullptr && is_complete_copy(copy->config);
  const int64_t compared_ns =
      origin_.asked_ns == 0 ? 0 : front_.reactor().broker().wall_ns(Instant(origin_.asked_ns));
  status.copies.push_back({name_, lag_, compared_ns, is_complete || origin_.is_missing()});
  const std::string named = proto::quoted(name_);
  if (origin_.is_missing())
    return status.troubles.push_back({"The hub has no stream " + named,
                                      "Pages that ask for its history wait.",
                                      "Create it at the hub, or remove it from `history`."});
  if (failures_ >= kAnswersToBelieve)
    status.troubles.push_back({"The copy of " + named + " does not follow the hub",
                               "The reason: " + fault_ + ".",
                               "Remove the cause. The front keeps trying.", !is_complete});
  if (!is_complete)
    status.troubles.push_back(
        {"The first copy of " + named + " is not complete", "Pages that ask for its history wait.",
         "If this lasts, check the link to the hub, and the log.", true, true});
  else if (lag_ > 0)
    status.troubles.push_back({"The copy of " + named + " is behind the hub",
                               "It lacks up to " + std::to_string(lag_) + " messages.",
                               "If this lasts, check the line, the disk, and the log.", false,
                               true});
}

}  // namespace pipit::fronts

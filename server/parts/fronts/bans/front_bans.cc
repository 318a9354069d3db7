#include "server/parts/fronts/bans/front_bans.h"

#include <algorithm>
#include <memory>
#include <set>
#include <string_view>
#include <utility>

#include "server/broker/reactor.h"
#include "transport/platform/clock.h"

namespace pipit::fronts {
namespace {

constexpr int64_t kConfirmBansNs = 2 * kNsPerSecond;

js::ApiError nothing_changed(std::string_view why = "the hub cannot be reached") {
  return {503, 0, std::string("nothing was changed: ").append(why)};
}

js::ApiError outcome_unknown() {
  return {504, 0, "the hub has not answered, and may still store the change; repeat the request"};
}

}  // namespace

FrontBans::FrontBans(Front& front, Bans& bans)
    : front_(front),
      bans_(bans),
      bucket_(front),
      reader_(
          front, bans, bucket_,
          {[this] { on_progress(); }, [this](uint64_t count) { return count >= upkeep_.run(); }}),
      upkeep_(front.account().name, bans, bucket_, reader_) {
  bans.share(front.account().name, [this, &bans, post = poster_of(front)](const BanRequest& sent) {
    post([this, &bans, request = sent](bool is_open) mutable {
      if (is_open) return accept(std::move(request));
      request.error = nothing_changed();
      bans.answer(request);
    });
  });
}

FrontBans::~FrontBans() {
  front_.reactor().timers().cancel(timer_);
  for (auto& [number, change] : changes_) {
    change.request.error = change.step < Step::sent ? nothing_changed() : outcome_unknown();
    bans_.answer(change.request);
  }
}

void FrontBans::on_line() {
  if (front_.line() == Line::down)
    reader_.stop();
  else
    reader_.start();
  advance_soon();
}

void FrontBans::on_progress() {
  // Later runs follow the reader's requests to the hub, so that a series of changes costs one run.
  if (reader_.is_current() &&
      reader_.readings() != std::exchange(kept_reading_, reader_.readings()))
    upkeep_.run();
  advance_soon();
}

void FrontBans::accept(BanRequest request) {
  changes_.emplace(++last_change_,
                   Change{std::move(request), front_.reactor().after(BanBucket::kAnswerNs)});
  advance_soon();
}

void FrontBans::advance_soon() {
  if (changes_.empty() || std::exchange(advances_soon_, true)) return;
  front_.later([this] {
    advances_soon_ = false;
    advance();
  });
}

void FrontBans::advance() {
  ban_count_.reset();
  int64_t next_ns = INT64_MAX;
  std::set<std::string_view> unwritten;  // the users of earlier changes that the hub lacks
  for (auto at = changes_.begin(); at != changes_.end();) {
    Change& change = at->second;
    if (change.request.error.code != 0 ||
        advance(at->first, change, !unwritten.contains(change.request.identity))) {
      bans_.answer(change.request);
      at = changes_.erase(at);
      continue;
    }
    if (change.step < Step::stored) unwritten.insert(change.request.identity);
    if (change.step != Step::stored) next_ns = std::min(next_ns, change.deadline_ns);
    ++at;
  }
  if (next_ns == INT64_MAX)
    front_.reactor().timers().cancel(timer_);
  else
    front_.reactor().timers().arm(timer_, next_ns);
}

bool FrontBans::advance(uint64_t number, Change& change, bool is_first_of_user) {
  const bool is_late = front_.reactor().now_ns() >= change.deadline_ns;
  js::ApiError& error = change.request.error;
  switch (change.step) {
    case Step::waiting:
    case Step::looking_up:
      if (front_.line() != Line::up || front_.hub_api().empty())
        error = nothing_changed();
      else if (is_late)
        error = nothing_changed("the bans of the hub cannot be read");
      else if (change.step == Step::waiting && is_first_of_user && reader_.is_current())
        return send(number, change);
      break;
    case Step::sent:
      if (is_late || front_.line() == Line::down) error = outcome_unknown();
      break;
    case Step::stored:
      break;
    case Step::in_force:
      return confirm(change) || is_late;
  }
  return error.code != 0;
}

bool FrontBans::send(uint64_t number, Change& change) {
  BanRequest& request = change.request;
  const BanKey key = request.key();
  const std::shared_ptr<const BanTable> table = bans_.table();
  const int64_t now_ns = net::unix_clock_ns();
  BanBucket::Stored at_hub;
  if (change.looked_up)
    at_hub = *change.looked_up;
  else if (const auto read = reader_.entries().find(key); read != reader_.entries().end())
    at_hub = read->second;
  Ban known = table->find(request.account, key, now_ns).value_or(Ban());
  known.merge(at_hub.ban);
  // Only the hub can confirm that the user is not banned, because a ban may still be in flight.
  if (request.verb == BanRequest::Verb::unban && known.until_ns <= now_ns && !change.looked_up) {
    look_up(number, change);
    return false;
  }
  if (!ban_count_) ban_count_ = count_bans(*table, now_ns);
  std::optional<BanEntry> entry = request.entry_after(known, *ban_count_, now_ns);
  if (!entry) return true;
  change.entry = std::move(*entry);
  change.step = Step::sent;
  bucket_.put(change.entry, at_hub.seq,
              [this, number](const Result<std::string>& answer) { on_written(number, answer); });
  return false;
}

size_t FrontBans::count_bans(const BanTable& table, int64_t now_ns) const {
  const std::string& account = front_.account().name;
  // The reader may have put a ban in force before its acknowledgement has arrived.
  std::set<std::string_view> coming;
  for (const auto& [number, change] : changes_)
    if ((change.step == Step::sent || change.step == Step::stored) &&
        change.entry.ban.until_ns > now_ns &&
        table.find(account, change.entry.key, now_ns).value_or(Ban()).until_ns <= now_ns)
      coming.insert(change.request.identity);
  return table.count_bans(account, now_ns) + coming.size();
}

void FrontBans::look_up(uint64_t number, Change& change) {
  change.step = Step::looking_up;
  bucket_.get(change.request.key(), [this, number](const Result<BanBucket::Stored>& stored) {
    const auto found = changes_.find(number);
    if (found == changes_.end()) return;
    found->second.step = Step::waiting;
    if (stored.ok())
      found->second.looked_up = stored.value();
    else
      found->second.request.error = nothing_changed(stored.error().text);
    advance_soon();
  });
}

// After a 504 only the reader puts the entry in force.
void FrontBans::on_written(uint64_t number, const Result<std::string>& answer) {
  const auto found = changes_.find(number);
  if (found == changes_.end()) return;
  Change& change = found->second;
  if (!answer.ok() && answer.error().code == Errc::conflict) return look_up(number, change);
  if (!answer.ok()) {
    change.request.error = answer.error().code == Errc::timeout
                               ? outcome_unknown()
                               : nothing_changed(answer.error().text);
    return advance_soon();
  }
  change.step = Step::stored;
  change.deadline_ns = front_.reactor().after(kConfirmBansNs);
  const auto merged = [this, number](bool is_open) {
    if (!is_open) return;
    changes_.at(number).step = Step::in_force;
    advance_soon();
  };
  bans_.merge(change.request.account, {change.entry}, false,
              [post = poster_of(front_), merged] { post(merged); });
}

// The revision comes from the reader, because the hub's acknowledgement does not say whether the bucket was replaced.
bool FrontBans::confirm(Change& change) const {
  if (const auto stored = reader_.entries().find(change.entry.key);
      !change.revision && stored != reader_.entries().end() &&
      stored->second.ban.covers(change.entry.ban))
    change.revision = {reader_.bucket(), stored->second.seq};
  BanRequest::Reach reach{1, {}};
  bool is_complete = true;
  for (const OtherFront& other : front_.others().all()) {
    if (other.is_replaced) continue;
    if (change.revision && other.bucket == change.revision->bucket &&
        other.revision >= change.revision->seq) {
      ++reach.confirmed;
    } else {
      reach.silent.push_back(other.name);
      is_complete = is_complete && !other.is_alive;
    }
  }
  change.request.reach = std::move(reach);
  return is_complete;
}

void FrontBans::report(FrontStatus& status) const {
  status.bans_lag = reader_.lag();
  const std::string fault = reader_.fault();
  if (!fault.empty())
    status.troubles.push_back(
        {"The bans of the hub cannot be read", "The last attempt failed: " + fault + ".",
         "Check that the hub's account has JetStream, with room for the bucket PIPIT_BANS."});
  if (!bans_.table()->has_read_hub(status.account))
    status.troubles.push_back({.text = "The bans of the hub have not been read yet",
                               .more = "Until then, this front-end server rejects logins.",
                               .todo = "Check the link to the hub.",
                               .fails_health = true,
                               .is_usual = true});
  if (!upkeep_.fault().empty())
    status.troubles.push_back(
        {"The hub rejects writes to its ban bucket",
         "Other front-end servers may lack this server's bans: " + upkeep_.fault() + ".",
         "Check the limits of the hub and of its bucket PIPIT_BANS."});
  if (!bans_.is_saved())
    status.troubles.push_back({"The ban file cannot be written",
                               "New bans are in force, but a restart without the hub forgets them.",
                               "Check the disk. The log has the cause."});
}

}  // namespace pipit::fronts

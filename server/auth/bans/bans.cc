#include "server/auth/bans/bans.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <map>
#include <utility>

#include "jetstream/store/limit_sizes.h"
#include "protocol/go_duration.h"
#include "protocol/jetstream/api_errors.h"
#include "protocol/json_reader.h"
#include "protocol/json_writer.h"
#include "protocol/message.h"
#include "protocol/quote.h"
#include "protocol/rfc3339.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/endpoint.h"
#include "server/broker/reactor.h"
#include "server/broker/served_subject.h"
#include "server/config/config_bans.h"
#include "server/config/config_origins.h"
#include "server/files/file_path.h"
#include "transport/platform/clock.h"
#include "transport/platform/file.h"

namespace pipit {
namespace {

using BanClock = net::WorkerPool::Clock;

// A write makes a new table and its text, while the heap may still hold the text of the last one.
constexpr size_t kCopiesOfTable = 3;

// The copies last for one write, and are of the bans of all accounts, so they are no growth of `owner`. Its own bytes count once
// more: thus the longest list is refused first. Writes that run now have ended before the next copies are made.
bool has_room_for_copies(const MemoryOwner& owner, uint64_t copies) {
  const js::store::MemoryUse& use = owner.use();
  const uint64_t writes = use.bytes_of(MemoryKind::store_writes);
  const uint64_t coming_back =
      writes - std::min(writes, js::store::sizes::kInTransit.of(use.limit));
  return use.limit == 0 || copies + owner.bytes() <= use.free_bytes() + coming_back;
}

enum class BanVerb : uint8_t { ban, unban, logout, list };
struct BanVerbNames {
  std::string_view subject, response;
};
constexpr std::array<BanVerbNames, 4> kBanVerbs = {
    {{"$PIPIT.BAN", "io.pipit.v1.ban_response"},
     {"$PIPIT.UNBAN", "io.pipit.v1.unban_response"},
     {"$PIPIT.LOGOUT", "io.pipit.v1.logout_response"},
     {"$PIPIT.BANS", "io.pipit.v1.bans_response"}}};

struct BanRequest {
  std::string identity;
  int64_t duration_ns = 0;
  uint64_t offset = 0;
};

// A text such as "10m", or nanoseconds as in the JetStream API.
void read_ban_duration(proto::JsonReader& json, BanRequest& request) {
  if (!proto::JsonReader(json).raw().starts_with('"')) return json.read(request.duration_ns);
  std::string text;
  json.read(text);
  request.duration_ns = proto::parse_go_duration(text).value_or(0);
}

constexpr proto::JsonField<BanRequest> kBanRequestFields[] = {
    {"identity", [](proto::JsonReader& json, BanRequest& request) { json.read(request.identity); }},
    {"duration", read_ban_duration},
    {"offset", [](proto::JsonReader& json, BanRequest& request) { json.read(request.offset); }}};
constexpr proto::JsonShape<BanRequest> kBanRequest{"BanRequest", kBanRequestFields};

// Returns what is wrong with the request, or nothing.
std::string read_ban_request(BanVerb verb, std::string_view body, const Endpoint& moderator,
                             const Options& options, BanRequest& out) {
  // A smaller number was meant as seconds or milliseconds.
  constexpr int64_t kShortestNs = 100 * kNsPerMs;
  constexpr int64_t kLongestNs = 100 * 365 * proto::kSecondsADay * kNsPerSecond;
  if (body.size() > Bans::kMaxRequestBytes) return "the request is too large";
  if (const std::string fault = proto::read_json_request(body, true, out, kBanRequest);
      !fault.empty())
    return "invalid JSON: " + fault;
  if (verb == BanVerb::list) return {};
  if (out.identity.empty() || out.identity.size() > Bans::kMaxIdentityBytes)
    return "an identity of 1 to 1024 bytes is required";
  if (verb == BanVerb::unban) return {};
  if (verb == BanVerb::ban && (out.duration_ns < kShortestNs || out.duration_ns > kLongestNs))
    return R"(a duration such as "10m" or "720h" is required, between 100ms and 100 years)";
  if (verb == BanVerb::ban && out.identity == moderator.details().identity)
    return "a moderator cannot ban itself";
  return fault_of_identity(options, moderator.account().name, out.identity);
}

proto::JsonWriter& begin_ban_response(proto::JsonWriter& json, BanVerb verb) {
  return json.begin_object().field("type", kBanVerbs[static_cast<size_t>(verb)].response);
}

}  // namespace

struct Bans::Change {
  BanVerb verb = BanVerb::ban;
  Origin origin;
  std::string moderator, reply, account, identity;
  int64_t time_ns = 0;  // when a ban ends or a logout applies
  BanClock::time_point due;
  js::ApiError error;  // without a code: it has succeeded

  // While it waits. That is more than its entry in the table.
  size_t bytes() const {
    return 2 * sizeof(Change) + moderator.size() + reply.size() + account.size() +
           BanTable::entry_bytes(identity);
  }
  bool ends_connections() const { return error.code == 0 && verb != BanVerb::unban; }
  std::string_view cause() const {
    return verb == BanVerb::ban ? "the user was banned" : "the user was logged out";
  }

  void apply_to(BanTable& table) {
    if (verb == BanVerb::logout)
      table.log_out(account, identity, time_ns);
    else if (verb == BanVerb::ban && !table.ban(account, identity, time_ns))
      error = {400, 0, "the account has " + std::to_string(BanTable::kMaxBans) + " bans already"};
    else if (verb == BanVerb::unban && !table.unban(account, identity))
      error = {404, 0, "the user is not banned"};
  }

  std::string log_line() const {
    const std::string what = verb == BanVerb::ban ? "banned until " + proto::format_unix_ns(time_ns)
                             : verb == BanVerb::unban ? "unbanned"
                                                      : "logged out";
    return "User " + proto::quoted(identity) + " of account " + proto::quoted(account) + " was " +
           what + " by " + proto::quoted(moderator);
  }

  std::string response() const {
    std::string text;
    proto::JsonWriter json(text);
    begin_ban_response(json, verb);
    if (error.code != 0) {
      js::write_api_error(json.key("error"), error);
    } else {
      json.field("success", true).field("identity", identity);
      if (verb == BanVerb::ban) json.field("until", proto::format_unix_ns(time_ns));
    }
    json.end_object();
    return text;
  }
};

Bans::Bans(Broker& broker) : broker_(broker) {}

Bans::~Bans() {
  stop();
  broker_.bans = nullptr;
}

Result<void> Bans::open() {
  constexpr size_t kMaxFileBytes = size_t{1} << 30;
  const std::shared_ptr<const Settings> settings = broker_.settings();
  const Options& options = settings->options;
  path_ = bans_file_of(options);
  if (path_.empty()) return {};
  const auto failed = [&](const std::string& why) {
    return Error{
        Errc::io, 0, "Bans::open",
        place_of(options, options.bans_file) + "cannot use the bans in " + path_ + ": " + why};
  };
  const std::string folder = system_path(path_).parent_path().string();
  if (const auto usable = net::check_folder_access(folder.empty() ? "." : folder);
      !usable.ok() && !options.bans_file.empty())
    return failed(usable.error().text);
  const auto table = std::make_shared<BanTable>();
  if (const auto text = net::read_file(path_, kMaxFileBytes); text.ok()) {
    if (const std::string fault = table->read(text.value()); !fault.empty()) return failed(fault);
  } else if (text.error().sys_errno != ENOENT) {
    return failed(text.error().text);
  }
  table_ = table;
  count_memory(table->bytes_by_account());
  broker_.bans = this;
  return {};
}

std::shared_ptr<const BanTable> Bans::table() const {
  const std::lock_guard lock(mutex_);
  return table_;
}

std::string Bans::login_refusal(std::string_view account, std::string_view identity,
                                std::optional<int64_t> issued_ns) const {
  if (identity.empty()) return {};
  return table()->login_refusal(account, identity, issued_ns, net::unix_clock_ns());
}

BanService::Taken Bans::take_request(Endpoint& client, const proto::Message& message) {
  const auto* const names = std::ranges::find(kBanVerbs, message.subject, &BanVerbNames::subject);
  const RoomOptions* const rooms = client.account().rooms();
  if (names == kBanVerbs.end() || rooms == nullptr || rooms->moderators.empty()) return Taken::no;
  // A service that answers a request publishes no reply subject, or repeats the one that it has got.
  const bool may_be_an_answer =
      message.reply.empty() || message.reply.starts_with(ServedSubject::kPrefix);
  if (may_be_an_answer ||
      std::ranges::find(rooms->moderators, client.details().identity) == rooms->moderators.end())
    return Taken::refused;

  Change change;
  change.verb = static_cast<BanVerb>(names - kBanVerbs.begin());
  change.account = client.account().name;
  BanRequest request;
  const std::shared_ptr<const Settings> settings = broker_.settings();
  std::string fault =
      read_ban_request(change.verb, message.body(), client, settings->options, request);
  if (!fault.empty()) {
    change.error = {400, 0, std::move(fault)};
  } else if (change.verb == BanVerb::list) {
    client.served().send_answer(message.reply, list(change.account, request.offset));
    return Taken::yes;
  } else {
    change.origin = client.origin();
    change.moderator = client.details().identity;
    change.reply = message.reply;
    change.identity = std::move(request.identity);
    const int64_t now_ns = net::unix_clock_ns();
    change.time_ns = now_ns + request.duration_ns;
    change.due = BanClock::now();
    if (change.verb == BanVerb::logout) {
      // "iat" counts whole seconds, so the logout waits for the next second. Then each earlier token has a lower "iat".
      change.time_ns = (now_ns / kNsPerSecond + 1) * kNsPerSecond;
      change.due += std::chrono::nanoseconds(change.time_ns - now_ns);
    }
    if (enqueue(change)) return Taken::yes;
  }
  client.served().send_answer(message.reply, change.response());
  return Taken::yes;
}

std::string Bans::list(std::string_view account, uint64_t offset) const {
  const std::shared_ptr<const BanTable> now = table();
  const int64_t now_ns = net::unix_clock_ns();
  std::string text;
  proto::JsonWriter json(text);
  begin_ban_response(json, BanVerb::list).key("bans").begin_array();
  uint64_t total = 0;
  for (const auto& [identity, until_ns] : now->bans_of(account)) {
    if (until_ns <= now_ns) continue;
    if (total >= offset && total - offset < kPageSize)
      json.begin_object()
          .field("identity", identity)
          .field("until", proto::format_unix_ns(until_ns))
          .end_object();
    ++total;
  }
  json.end_array()
      .field("total", total)
      .field("offset", offset)
      .field("limit", uint64_t{kPageSize});
  json.end_object();
  return text;
}

MemoryCharge& Bans::charge_of(const std::string& account) {
  MemoryCharge& charge = charges_[account];
  if (charge.owner() == nullptr)
    charge = MemoryCharge(broker_.memory.new_owner(account, "the list of bans"),
                          MemoryKind::connections, 0);
  return charge;
}

void Bans::count_memory(const std::map<std::string, size_t>& of_table) {
  table_bytes_ = 0;
  for (auto& [account, charge] : charges_)
    if (!of_table.contains(account)) charge.set(0);
  for (const auto& [account, bytes] : of_table) {
    charge_of(account).set(bytes);
    table_bytes_ += bytes;
  }
  for (const Change& change : waiting_) charge_of(change.account).add(change.bytes());
}

bool Bans::enqueue(Change& change) {
  {
    const std::lock_guard lock(mutex_);
    MemoryCharge& charge = charge_of(change.account);
    const MemoryOwner& owner = *charge.owner();
    const size_t copies = kCopiesOfTable * (table_bytes_ + change.bytes());
    const bool may_be_refused = change.verb != BanVerb::unban;
    if (waiting_.size() >= kMaxWaiting)
      change.error = {429, 0, "too many requests wait for the disk"};
    else if (may_be_refused && !owner.may_grow(change.bytes()))
      change.error = {503, 0, owner.refuse(change.bytes())};
    else if (may_be_refused && !has_room_for_copies(owner, copies))
      change.error = {503, 0, owner.refuse(copies + owner.bytes())};
    if (change.error.code != 0) return false;
    charge.add(change.bytes());
    waiting_.push_back(change);
  }
  worker_.post_at(change.due, [this] { commit_due(); });
  return true;
}

// All changes that are due share one write.
void Bans::commit_due() {
  std::vector<Change> changes;
  MemoryCharge copies(broker_.memory, MemoryKind::store_writes, 0);
  {
    const BanClock::time_point now = BanClock::now();
    const std::lock_guard lock(mutex_);
    const auto is_due = [now](const Change& change) { return change.due <= now; };
    for (const Change& change : waiting_)
      if (is_due(change)) changes.push_back(change);
    std::erase_if(waiting_, is_due);
    if (!changes.empty()) copies.set(kCopiesOfTable * table_bytes_);
  }
  if (changes.empty()) return;
  const auto next = std::make_shared<BanTable>(*table());
  next->drop_expired(net::unix_clock_ns());
  for (Change& change : changes) change.apply_to(*next);
  if (const auto written = net::replace_file(path_, next->write(), 0600, net::Sync::yes);
      written.ok()) {
    const std::lock_guard lock(mutex_);
    table_ = next;
  } else {
    broker_.log.line(LogLevel::error, "Cannot write the bans: " + written.error().text);
    for (Change& change : changes)
      change.error = {500, 0,
                      "nothing was changed, because the server cannot write its file of bans"};
  }
  {
    const std::map<std::string, size_t> bytes = table()->bytes_by_account();
    const std::lock_guard lock(mutex_);
    count_memory(bytes);
  }
  end_connections(changes);
  for (const Change& change : changes) {
    if (change.error.code == 0) broker_.log.line(LogLevel::info, change.log_line());
    send_answer(change);
  }
}

// A login that a reactor finishes after this task sees the new table, so no connection escapes.
void Bans::end_connections(const std::vector<Change>& changes) {
  const auto by_identity = std::make_shared<std::multimap<std::string, Change, std::less<>>>();
  for (const Change& change : changes)
    if (change.ends_connections()) by_identity->emplace(change.identity, change);
  if (by_identity->empty()) return;
  for (Reactor* const reactor : broker_.reactors)
    Logins::of(broker_).answers->post(reactor->mailbox(), [reactor, by_identity] {
      for (uint32_t slot = 0; slot < reactor->slot_count(); ++slot) {
        Endpoint* const client = reactor->at(slot);
        if (client == nullptr) continue;
        for (auto [at, end] = by_identity->equal_range(client->details().identity); at != end;
             ++at) {
          const Change& change = at->second;
          // A moderator that logs itself out gets its answer first.
          if (!client->closing() && client->account().name == change.account &&
              client->cid() != change.origin.cid)
            client->revoke_login(change.cause());
        }
      }
    });
}

void Bans::send_answer(const Change& change) {
  Reactor* const home = broker_.reactors[change.origin.reactor];
  Logins::of(broker_).answers->post(home->mailbox(), [home, change] {
    Endpoint* const client = home->find(change.origin);
    // Another CONNECT may have made it another user.
    if (client == nullptr || client->details().identity != change.moderator) return;
    client->served().send_answer(change.reply, change.response());
    if (change.ends_connections() && change.identity == change.moderator && !client->closing())
      client->revoke_login(change.cause());
  });
}

}  // namespace pipit

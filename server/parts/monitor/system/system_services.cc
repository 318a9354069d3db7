#include "server/parts/monitor/system/system_services.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "protocol/errors.h"
#include "protocol/json_writer.h"
#include "server/accounts/with_jetstream.h"
#include "server/broker/broker.h"
#include "server/broker/client_lookup.h"
#include "server/broker/domain_prefix.h"
#include "server/broker/reactor.h"
#include "server/parts/monitor/health.h"
#include "server/parts/monitor/monitor_accounts.h"
#include "server/parts/monitor/monitor_page.h"
#include "server/parts/monitor/status_sources.h"
#include "server/parts/monitor/stream_reports.h"
#include "server/parts/monitor/system/client_events.h"
#include "server/parts/monitor/system/server_subscriber.h"
#include "transport/start_thread.h"

namespace pipit {
namespace {

constexpr std::string_view kRequests = "$SYS.REQ.";
constexpr std::string_view kJetStreamApi = "$JS.API.";
constexpr size_t kMemoryOfBodyByte = 8;  // memory per request byte, for a list of short names

}  // namespace

// A request in progress. Callbacks capture copies of it.
struct SystemServices::Question {
  AccountService* responder;
  const Service* service;
  std::string reply;
  RequestOptions options;
  uint64_t from;
  size_t bytes;  // the estimated memory of this request
};

struct SystemServices::Service {
  std::string_view name;
  void (SystemServices::*answer)(const Question&);
  MonitorPage page = MonitorPage::statsz;  // determines the accepted parameters
};

struct SystemServices::Table {
  using S = SystemServices;
  using P = MonitorPage;
  // Suffixes of $SYS.REQ.SERVER.PING and $SYS.REQ.SERVER.<id>. The first service also answers
  // $SYS.REQ.SERVER.PING itself.
  static constexpr Service kOfServer[] = {
      {"STATSZ", &S::page, P::statsz},     {"IDZ", &S::identity},
      {"VARZ", &S::page, P::varz},         {"SUBSZ", &S::page, P::subsz},
      {"CONNZ", &S::page, P::connz},       {"ROUTEZ", &S::page, P::routez},
      {"GATEWAYZ", &S::page, P::gatewayz}, {"LEAFZ", &S::page, P::leafz},
      {"ACCOUNTZ", &S::page, P::accountz}, {"JSZ", &S::page, P::jsz},
      {"HEALTHZ", &S::health, P::healthz}, {"RAFTZ", &S::no_groups},
      {"IPQUEUESZ", &S::not_built},        {"EXPVARZ", &S::not_built},
      {"PROFILEZ", &S::not_built},
  };
  // Commands to one server only.
  static constexpr Service kOrders[] = {
      {"KICK", &S::kick}, {"LDM", &S::lame_duck}, {"RELOAD", &S::reload}};
  // Suffixes of $SYS.REQ.ACCOUNT.<account>.
  static constexpr Service kOfAccount[] = {
      {"CONNZ", &S::page, P::connz},         {"STATZ", &S::page, P::accstatz},
      {"SUBSZ", &S::page, P::subsz},         {"LEAFZ", &S::page, P::leafz},
      {"JSZ", &S::page, P::account_jsz},     {"INFO", &S::page, P::account_info},
      {"CONNS", &S::page, P::account_conns},
  };
  static constexpr Service kUser{"USER.INFO", &S::user};

  template <size_t N>
  static const Service* find(const Service (&list)[N], std::string_view name) {
    for (const Service& each : list)
      if (each.name == name) return &each;
    return nullptr;
  }
};

SystemServices::SystemServices(StatusSources& status, ServerStamp& stamp, ClientEvents& events)
    : status_(status),
      broker_(status.broker),
      stamp_(stamp),
      events_(events),
      subscriber_(&ServerSubscriber::open(
          *broker_.reactors[0],
          [this](uint32_t account, const js::HostMessage& message) {
            return take(*by_account_[account], message);
          },
          [this] { subscriber_ = nullptr; })) {}

SystemServices::~SystemServices() {
  if (reload_thread_.joinable()) reload_thread_.join();
}

void SystemServices::open_doors() {
  const std::shared_ptr<const Settings> settings = broker_.settings();
  const Account& system = broker_.accounts.get(settings->system_account());
  const std::set<std::string> with_jetstream =
      accounts_with_jetstream(settings->options, broker_.accounts);
  for (const Account* const account : broker_.accounts.all()) {
    if (account->is_removed() && account != &system) continue;
    if (by_account_.size() <= account->index) by_account_.resize(account->index + 1);
    std::unique_ptr<AccountService>& responder = by_account_[account->index];
    if (responder == nullptr)
      responder = std::make_unique<AccountService>(*broker_.reactors[0], subscriber_,
                                                   broker_.accounts.get(account->name));
    responder->listen("$SYS.REQ.>");
    if (settings->options.jetstream.enabled && !with_jetstream.contains(account->name))
      responder->listen("$JS.API.>");
  }
  system_ = by_account_[system.index].get();
}

// The services stay, because requests that are being answered point to them.
void SystemServices::close_doors(const std::vector<Account*>& removed) {
  for (const Account* const account : removed)
    if (account->index < by_account_.size() && by_account_[account->index] != nullptr)
      by_account_[account->index]->stop_listening();
}

// $SYS.REQ.SERVER.PING[.X], $SYS.REQ.SERVER.<id>.X, $SYS.REQ.ACCOUNT.<account>.X, $SYS.REQ.USER.INFO.
// Clients of other accounts may send some of these requests, about their own account.
SystemServices::Route SystemServices::find(const AccountService& responder, bool is_system,
                                           std::string_view server_id, std::string_view subject) {
  if (!subject.starts_with(kRequests)) return {};
  std::string_view rest = subject.substr(kRequests.size());
  if (rest == Table::kUser.name) return {&Table::kUser, {}};
  const auto take_token = [&rest] {
    const std::string_view token = rest.substr(0, rest.find('.'));
    rest.remove_prefix(std::min(token.size() + 1, rest.size()));
    return token;
  };
  const std::string_view kind = take_token(), whom = take_token();
  const bool all = whom == "PING";
  const std::string& own = responder.account().name;
  if (kind == "SERVER") {
    if (!is_system)
      return {all && rest == "CONNZ" ? Table::find(Table::kOfAccount, rest) : nullptr, own};
    if (!all && whom != server_id) return {};
    if (all && rest.empty()) return {Table::kOfServer, {}};
    if (const Service* const order = all ? nullptr : Table::find(Table::kOrders, rest))
      return {order, {}};
    return {Table::find(Table::kOfServer, rest), {}};
  }
  if (kind != "ACCOUNT") return {};
  if (is_system && (!all || rest == "CONNZ"))
    return {Table::find(Table::kOfAccount, rest), std::string(whom)};
  if (!all || (rest != "STATZ" && rest != "CONNZ")) return {};
  return {Table::find(Table::kOfAccount, rest), is_system ? std::string() : own};
}

// Runs during the delivery.
bool SystemServices::take(AccountService& responder, const js::HostMessage& message) {
  Reactor& home = *broker_.reactors[0];
  if (message.subject.starts_with(kJetStreamApi)) {
    if (broker_.streams == nullptr) return false;
    if (account_has_jetstream(broker_, responder.account().name))
      return false;  // enabled by a reload
    if (shares_api_with_hub(broker_.options, responder.account().name)) return false;
    // Another account's JetStream answers the subjects that it exports. The remaining requests get
    // no reply, which clients treat as a missing permission.
    if (responder.account().imports_service(message.subject) ||
        responder.account().imports_service("$JS.API.INFO"))
      return false;
    const std::string response = broker_.streams->refusal(
        message.subject.substr(kJetStreamApi.size()), &responder == system_);
    if (response.empty()) return false;
    if (!message.reply.empty())
      home.mailbox().post([&responder, reply = std::string(message.reply), response] {
        responder.publish(reply, response);
      });
    return true;
  }
  if (&responder == system_) events_.note_event(message.subject);
  Route route = find(responder, &responder == system_, broker_.server_id, message.subject);
  if (route.service == nullptr) return false;
  SystemRequest request{std::string(message.reply), std::string(message.payload), message.from};
  home.mailbox().post([this, &responder, route = std::move(route), request = std::move(request)] {
    answer(responder, route, request);
  });
  return true;
}

void SystemServices::answer(AccountService& responder, const Route& route,
                            const SystemRequest& request) {
  Question question{
      &responder,
      route.service,
      request.reply,
      {},
      request.from,
      sizeof(Question) + request.reply.size() + kMemoryOfBodyByte * request.body.size()};
  // Without a reply subject, the statistics are published as an event.
  if (request.reply.empty()) {
    if (route.service != Table::kOfServer) return;
    question.reply = "$SYS.SERVER." + broker_.server_id + ".STATSZ";
  }
  const std::string fault =
      read_request_options(route.service->page, request.body, question.options);
  if (!fault.empty()) return refuse(question, 400, fault);
  if (!question.options.means(*broker_.settings())) return;
  if (!route.account.empty()) {
    question.options.query.account = route.account;
    question.options.query.only_accounts = {route.account};
    if (route.service->page == MonitorPage::subsz) question.options.query.subs = true;
  }
  (this->*route.service->answer)(question);
}

std::string SystemServices::begin_answer() {
  std::string text = "{\"server\":";
  proto::JsonWriter json(text);
  stamp_.write(json);
  return text;
}

void SystemServices::reply(const Question& question, std::string_view data) {
  std::string text = begin_answer();
  if (!data.empty()) text.append(",\"data\":").append(data);
  question.responder->publish(question.reply, text += '}');
}

void SystemServices::refuse(const Question& question, int code, std::string_view why) {
  std::string text = begin_answer();
  // nats-server includes "data":null if a page does not exist.
  if (code == 500 && question.service->answer == &SystemServices::page) text += ",\"data\":null";
  text += ",\"error\":";
  proto::JsonWriter json(text);
  json.begin_object().field("code", code).field("description", why).end_object();
  question.responder->publish(question.reply, text += '}');
}

void SystemServices::page(const Question& question) {
  const MonitorPage page = question.service->page;
  const MonitorQuery& query = question.options.query;
  if (const std::string fault = fault_of_query(broker_, page, query); !fault.empty())
    return refuse(question, 500, fault);
  // A server without data about the account leaves the answer to others.
  const bool is_of_account = page == MonitorPage::accstatz || page == MonitorPage::account_conns;
  if (is_of_account && !has_account_stats(broker_, query)) return;
  if (broker_.memory.limit() == 0) return gather(question, nullptr);
  const bool is_list = page != MonitorPage::varz && page != MonitorPage::statsz &&
                       page != MonitorPage::account_conns;
  PageQueue& queue = page_queues_[question.responder != system_ ? 2 : is_list ? 1 : 0];
  if (queue.charge.owner() == nullptr)
    queue.charge = MemoryCharge(broker_.memory.new_owner({}, "a queue of $SYS requests"),
                                MemoryKind::monitoring, 0);
  if (const MemoryOwner& owner = *queue.charge.owner(); !owner.may_grow(question.bytes)) {
    refuse(question, 503, owner.refuse(question.bytes));
  } else {
    queue.charge.add(question.bytes);
    queue.waiting.push_back(question);
  }
  gather_next(queue);
}

void SystemServices::gather_next(PageQueue& queue) {
  while (!queue.waiting.empty() && queue.work.expired()) {
    Question next = std::move(queue.waiting.front());
    queue.waiting.pop_front();
    queue.charge.remove(next.bytes);
    if (const std::string lack = lack_of_memory(broker_, next.service->page, next.options.query);
        !lack.empty())
      refuse(next, 503, lack);
    else
      gather(std::move(next), &queue);
  }
}

// `queue` may be null.
void SystemServices::gather(Question question, PageQueue* queue) {
  const auto kept = std::make_shared<const Question>(std::move(question));
  if (queue != nullptr) queue->work = kept;
  gather_page(status_, kept->service->page, kept->options.query, false,
              [this, kept, queue](const std::shared_ptr<PageText>& text) {
                reply_with_page(*kept, *text);
                if (queue == nullptr) return;
                queue->work.reset();
                // Post, so that this response's data is freed before the next is collected.
                broker_.reactors[0]->mailbox().post([this, queue] { gather_next(*queue); });
              });
}

// The answer is one message, and is in memory three times while it is published.
void SystemServices::reply_with_page(const Question& question, PageText& text) {
  if (const uint64_t needed = 4 * uint64_t{text.size()};
      broker_.memory.limit() != 0 && needed > broker_.memory.buffer_room()) {
    const auto owner =
        broker_.memory.new_owner({}, "a $SYS answer of " + megabytes_text(text.size()));
    return refuse(question, 503,
                  owner->refuse(needed) + "; ask for a shorter list, or use the monitoring port");
  }
  const MonitorPage page = question.service->page;
  if (page == MonitorPage::account_conns)
    return question.responder->publish(
        question.reply, stamp_.begin_event("account_connections") + text.text().substr(1));
  std::string message =
      begin_answer() + (page == MonitorPage::statsz ? ",\"statsz\":" : ",\"data\":");
  text.append_to(message);
  question.responder->publish(question.reply, message += '}');
}

void SystemServices::health(const Question& question) {
  Health health = health_of(status_, question.options.query);
  health.json.erase(health.json.find_last_of('}'));
  reply(question, health.json + ",\"status_code\":" + std::to_string(health.status) + "}");
}

void SystemServices::no_groups(const Question& question) { reply(question, "{}"); }

// Without a reply, the client would assume a missing permission.
void SystemServices::not_built(const Question& question) {
  refuse(question, 501, std::string(question.service->name) + " is not supported");
}

void SystemServices::identity(const Question& question) {
  std::string text;
  proto::JsonWriter json(text);
  stamp_.write_identity(json);
  question.responder->publish(question.reply, text);
}

void SystemServices::user(const Question& question) {
  with_client(
      broker_, question.from, [this](Endpoint& client) { return user_json(broker_, client); },
      [this, question](const std::optional<std::string>& json) {
        if (json) reply(question, *json);
      });
}

void SystemServices::kick(const Question& question) {
  with_client(
      broker_, question.options.cid,
      [](Endpoint& client) {
        client.close(proto::CloseReason::kicked);
        return std::string();
      },
      [this, question](const std::optional<std::string>& done) {
        done ? reply(question, {}) : refuse(question, 500, "no such client or leafnode id");
      });
}

void SystemServices::lame_duck(const Question& question) {
  with_client(
      broker_, question.options.cid,
      [](Endpoint& client) {
        return std::string(
            client.send_lame_duck()
                ? ""
                : "client does not support Lame Duck Mode or is not ready to receive "
                  "the notification");
      },
      [this, question](const std::optional<std::string>& fault) {
        if (fault && fault->empty()) return reply(question, {});
        refuse(question, 500, fault ? *fault : "no such client id");
      });
}

// A reload reads files and waits for reactors, so it runs on its own thread.
void SystemServices::reload(const Question& question) {
  const auto& reload = broker_.options.on_reload;
  if (!reload)
    return refuse(question, 500, "the program that embeds this server does not support reloads");
  if (reloads_.exchange(true)) return refuse(question, 500, "a reload is already in progress");
  if (reload_thread_.joinable()) reload_thread_.join();
  auto thread = net::start_thread("pipit-reload", [this, question, &reload] {
    const Result<void> done = reload();
    std::string why = done ? std::string() : done.error().text;
    reloads_ = false;
    broker_.reactors[0]->mailbox().post([this, question, why = std::move(why)] {
      why.empty() ? reply(question, {}) : refuse(question, 500, why);
    });
  });
  if (thread) {
    reload_thread_ = std::move(thread).value();
  } else {
    reloads_ = false;
    refuse(question, 500, thread.error().text);
  }
}

}  // namespace pipit

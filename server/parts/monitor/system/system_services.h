// SystemServices answers $SYS requests. Users of the system account may request every monitoring
// page, disconnect clients and reload the configuration. Other users may query their own identity
// and their account's connections. Subjects and replies match nats-server's.
//
// It runs on reactor 0, and answers a request after the event loop iteration that delivered it.
#pragma once
#include <array>
#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "server/broker/server_stamp.h"
#include "server/buffers/memory/ledger.h"
#include "server/parts/monitor/monitor_query.h"
#include "server/parts/monitor/page_text.h"
#include "server/parts/monitor/system/account_service.h"
#include "server/parts/monitor/system/request_options.h"

namespace pipit {

struct Broker;
struct StatusSources;
class ClientEvents;
class ServerSubscriber;
namespace js {
struct HostMessage;
}

class SystemServices {
 public:
  SystemServices(StatusSources& status, ServerStamp& stamp, ClientEvents& events);
  // Waits for a reload in progress.
  ~SystemServices();
  SystemServices(const SystemServices&) = delete;

  // Subscribes in each account. Call it before the reactors run, and whenever a reload may have
  // added accounts.
  void open_doors();
  // Ends the subscriptions in these accounts, until open_doors() finds them defined again.
  void close_doors(const std::vector<Account*>& removed);
  // The service of the system account.
  AccountService& system() { return *system_; }

 private:
  struct Question;
  struct Service;
  struct Table;  // lists all services
  struct Route {
    const Service* service = nullptr;
    std::string account;  // the target account; empty: the server
  };

  // With `memory_limit`, each queue builds one response at a time.
  struct PageQueue {
    std::list<Question> waiting;
    MemoryCharge charge;                 // accounts for `waiting`; the first request sets the owner
    std::weak_ptr<const Question> work;  // expired: it is answered, or its callback was dropped
  };

  bool take(AccountService& responder, const js::HostMessage& message);
  static Route find(const AccountService& responder, bool is_system, std::string_view server_id,
                    std::string_view subject);
  void answer(AccountService& responder, const Route& route, const SystemRequest& request);

  void page(const Question& question);
  void health(const Question& question);
  void no_groups(const Question& question);
  void not_built(const Question& question);
  void identity(const Question& question);
  void user(const Question& question);
  void kick(const Question& question);
  void lame_duck(const Question& question);
  void reload(const Question& question);

  void gather_next(PageQueue& queue);
  void gather(Question question, PageQueue* queue);
  void reply_with_page(const Question& question, PageText& text);

  // Returns the start of a reply, up to the server stamp and without the closing brace.
  std::string begin_answer();
  // `data`: JSON; empty: there is none.
  void reply(const Question& question, std::string_view data);
  void refuse(const Question& question, int code, std::string_view why);

  StatusSources& status_;
  Broker& broker_;
  ServerStamp& stamp_;
  ClientEvents& events_;
  ServerSubscriber* subscriber_;                             // null once the reactor is closing
  std::vector<std::unique_ptr<AccountService>> by_account_;  // by Account::index
  AccountService* system_ = nullptr;
  // Separate queues for the system account's statistics, its lists, and other accounts, so that
  // they do not delay each other.
  std::array<PageQueue, 3> page_queues_;
  std::atomic<bool> reloads_{false};
  std::thread reload_thread_;
};

}  // namespace pipit

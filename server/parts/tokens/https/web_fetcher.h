// WebFetcher: a WebClient for those who cannot wait. It fetches a few addresses at a time, each once for all who
// ask for it meanwhile.
#pragma once
#include <cstddef>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "pipit/result.h"
#include "server/parts/tokens/https/web_client.h"
#include "transport/worker_pool.h"

namespace pipit::web {

class WebFetcher {
 public:
  using Done = std::function<void(const Result<std::string>&)>;

  // At most `threads` addresses at a time; they start when they are needed. `max_waiting` askers.
  WebFetcher(WebClient::Settings settings, size_t threads, size_t max_waiting)
      : client_(std::move(settings)), max_waiting_(max_waiting), pool_(threads) {}
  ~WebFetcher() { stop(); }
  WebFetcher(const WebFetcher&) = delete;

  // [any thread] `done` is called on a thread of this, but not after stop(). If `over` says that nobody waits
  // any more when its turn comes, neither. False: too many wait, or the system gives no thread, and
  // nothing will be called.
  bool get(const WebAddress& address, Done done, std::function<bool()> over = nullptr);
  // For who can wait. It ends with this.
  WebClient& client() { return client_; }
  // [any thread but its own] Ends what is under way. Idempotent.
  void stop();

 private:
  struct Asker {
    Done done;
    std::function<bool()> over;
  };
  struct Job {
    WebAddress address;
    std::vector<Asker> askers;
  };
  void fetch(const std::string& name);

  WebClient client_;
  const size_t max_waiting_;
  std::mutex mutex_;                 // of what follows
  std::map<std::string, Job> jobs_;  // by address; those under way, too
  size_t waiting_ = 0;
  bool stopping_ = false;
  net::WorkerPool pool_;
};

}  // namespace pipit::web

// WebFetcher is an asynchronous WebClient. It fetches a few URLs at a time, and concurrent callers
// for one URL share a request.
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

  // Fetches at most `threads` URLs at a time, on threads that start on demand. At most
  // `max_waiting` callers may wait.
  WebFetcher(WebClient::Settings settings, size_t threads, size_t max_waiting)
      : client_(std::move(settings)), max_waiting_(max_waiting), pool_(threads) {}
  ~WebFetcher() { stop(); }
  WebFetcher(const WebFetcher&) = delete;

  // [any thread] Calls `done` on a fetcher thread, except after stop(), or if `over` returns true
  // when the request is due. False: too many callers wait or no thread could start, and nothing is
  // called.
  bool get(const WebAddress& address, Done done, std::function<bool()> over = nullptr);
  // For callers that may block. The client lives as long as this object.
  WebClient& client() { return client_; }
  // [any thread except the fetcher's] Cancels the running requests. Idempotent.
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
  std::mutex mutex_;                 // guards the members below
  std::map<std::string, Job> jobs_;  // by URL; includes running requests
  size_t waiting_ = 0;
  bool stopping_ = false;
  net::WorkerPool pool_;
};

}  // namespace pipit::web

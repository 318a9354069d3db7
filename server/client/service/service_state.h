// ServiceState: what a Service, its groups, its subscriptions and its requests share.
//
// Any thread may call it. mutex_ is never held while calling the link or the program. Its callbacks
// capture it weakly, because it owns the link, which may keep them indefinitely.
#pragma once
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/service.h"
#include "server/buffers/outgoing.h"
#include "server/client/client_link.h"
#include "server/client/service/discovery.h"

namespace pipit {

// The part of a ServiceRequest that its service keeps track of. The flags are under the mutex of
// the service.
struct ServiceCall {
  ServiceCall(std::shared_ptr<ServiceState> of, std::shared_ptr<ServiceEndpoint> to);
  ServiceCall(const ServiceCall&) = delete;
  ~ServiceCall();

  const std::shared_ptr<ServiceState> service;
  const std::shared_ptr<ServiceEndpoint> endpoint;
  const std::chrono::steady_clock::time_point began = std::chrono::steady_clock::now();
  bool counted = false;   // in EndpointStats::requests
  bool failed = false;    // counted in EndpointStats::errors
  bool finished = false;  // a drain does not wait for it any more
};

class ServiceState : public std::enable_shared_from_this<ServiceState> {
 public:
  ServiceState(std::shared_ptr<ClientLink> link, const ServiceConfig& config);

  // Subscribes to the subjects of discovery. After an error, call release().
  Result<void> start(const char* where);
  Result<void> add_endpoint(ServiceEndpoint endpoint, std::function<void(ServiceRequest)> handler,
                            const char* where);

  // Publishes a response to `call`. `error` is the text for the statistics, or empty for a success.
  Result<void> respond(ServiceCall& call, const Outgoing& answer, std::string_view error,
                       const char* where);
  // Marks the request as answered or abandoned.
  void finish(ServiceCall& call);

  std::vector<ServiceEndpoint> endpoints() const;
  void reset_stats();

  Result<void> drain(std::chrono::milliseconds timeout, std::function<void(Result<void>)> on_done,
                     const char* where);
  void stop();
  // Stops, and destroys the callbacks of the program.
  void release();
  bool stopped() const;

  ClientLink& link() const { return *link_; }
  const ServiceIdentity& identity() const { return identity_; }

 private:
  enum class Phase : uint8_t { running, draining, stopped };
  enum class Verb : uint8_t { ping, info, stats };
  struct Drain;

  // `endpoint`: null for a subject of discovery.
  Result<void> subscribe(const std::string& subject, std::string_view queue,
                         Client::OnMessage on_message,
                         const std::shared_ptr<ServiceEndpoint>& endpoint, const char* where);
  // Calls check_for_end() after `delay`, or when the client is closed by the server.
  Result<void> watch_for_end(std::chrono::milliseconds delay, const char* where);
  // Stops without notifying a drain or cancelling ServiceConfig::on_end.
  void unsubscribe();
  // Decrements `open_`, and notifies a drain when it reaches 0.
  void close_one();
  // Ends a drain, if there is one and it has nothing to wait for.
  void notify_drain();

  // [home]
  void answer_discovery(Verb verb, const MessageView& message);
  ServiceRequest accept(const MessageView& message, std::shared_ptr<ServiceEndpoint> endpoint);
  void on_removed(const std::string& subject);
  // Calls ServiceConfig::on_end if the service has ended; otherwise restarts the timer.
  void check_for_end();
  Result<void> begin_drain(const std::shared_ptr<Drain>& drain, std::chrono::milliseconds timeout);
  Result<void> end_drain(const char* where);

  const std::shared_ptr<ClientLink> link_;
  const ServiceIdentity identity_;
  // Receives no messages. on_end_ runs as its timer, so closing it cancels or waits for that call.
  const std::shared_ptr<SubscriptionState> end_timer_;

  mutable std::mutex mutex_;
  Phase phase_ = Phase::running;
  int64_t started_ns_;
  std::function<void(const Error&)> on_end_;
  std::string lost_subject_;  // whose subscription a reload has removed; empty: none
  std::vector<std::shared_ptr<ServiceEndpoint>> endpoints_;
  std::vector<std::shared_ptr<SubscriptionState>> subscriptions_;
  size_t open_ = 0;  // calls that are not finished, and subscriptions that still drain
  std::weak_ptr<Drain> drain_;
};

}  // namespace pipit

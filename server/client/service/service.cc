// The classes of pipit/service.h: they check their arguments, and call their ServiceState.
#include "pipit/service.h"

#include <algorithm>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/header_edit.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/client/cancellable.h"
#include "server/client/service/service_names.h"
#include "server/client/service/service_state.h"
#include "server/client/wait_for.h"

namespace pipit {
namespace {

constexpr const char* kServiceRespond = "ServiceRequest::respond";
constexpr const char* kServiceDrain = "Service::drain";

Error not_valid_for_service(const char* where, std::string_view text, std::string_view expected) {
  return {Errc::invalid_argument, 0, where,
          proto::quoted(text) + " is not " + std::string(expected)};
}

Result<void> check_service_names(std::string_view name, std::string_view queue_group,
                                 const char* where) {
  if (!is_service_name(name))
    return not_valid_for_service(where, name, "a name of letters, digits, '-' and '_'");
  if (!queue_group.empty() && !proto::is_valid_literal(queue_group))
    return not_valid_for_service(where, queue_group, "a valid queue group name");
  return {};
}

Error no_service(const char* where) {
  return {Errc::closed, 0, where, "the Service object is empty"};
}

Result<void> respond_to_call(ServiceCall* call, const Outgoing& answer, std::string_view error,
                             const char* where) {
  if (call == nullptr) return Error{Errc::invalid_argument, 0, where, "the request is empty"};
  return call->service->respond(*call, answer, error, where);
}

}  // namespace

ServiceRequest::ServiceRequest() noexcept = default;
ServiceRequest::ServiceRequest(ServiceRequest&& other) noexcept = default;
ServiceRequest& ServiceRequest::operator=(ServiceRequest&& other) noexcept = default;
ServiceRequest::~ServiceRequest() = default;

Result<void> ServiceRequest::respond(std::string_view payload) const noexcept {
  return respond({}, payload);
}

Result<void> ServiceRequest::respond(const Headers& headers,
                                     std::string_view payload) const noexcept {
  const Outgoing answer{.subject = message_->reply, .headers = headers.block(), .bytes = payload};
  return respond_to_call(call_.get(), answer, {}, kServiceRespond);
}

Result<void> ServiceRequest::respond(const Headers& headers, Payload&& payload) const noexcept {
  const Outgoing answer{.subject = message_->reply,
                        .headers = headers.block(),
                        .bytes = payload.view(),
                        .owned = &payload};
  return respond_to_call(call_.get(), answer, {}, kServiceRespond);
}

Result<void> ServiceRequest::respond_error(int code, std::string_view description,
                                           std::string_view payload,
                                           const Headers& headers) const noexcept {
  constexpr const char* kWhere = "ServiceRequest::respond_error";
  std::string line(description);
  std::replace_if(
      line.begin(), line.end(), [](unsigned char c) { return c < ' ' || c == 0x7F; }, ' ');
  // Clients treat a response as a success if this header is empty.
  const std::string_view text = proto::trimmed(line);
  if (text.empty()) return Error{Errc::invalid_argument, 0, kWhere, "the description is empty"};
  const std::string number = std::to_string(code);
  std::string block(headers.block());
  proto::replace_headers(block, kServiceErrorHeader, text);
  proto::replace_headers(block, kServiceErrorCodeHeader, number);
  const Outgoing answer{.subject = message_->reply, .headers = block, .bytes = payload};
  return respond_to_call(call_.get(), answer, number + ":" + std::string(text), kWhere);
}

Result<void> ServiceGroup::add_endpoint(const EndpointConfig& config,
                                        Callback<void(ServiceRequest)> handler) const noexcept {
  constexpr const char* kWhere = "ServiceGroup::add_endpoint";
  if (state_ == nullptr) return no_service(kWhere);
  if (!handler) return Error{Errc::invalid_argument, 0, kWhere, "the handler is null"};
  ServiceEndpoint endpoint;
  EndpointStats& stats = endpoint.stats;
  stats.name = config.name;
  stats.subject = prefix_ + (config.subject.empty() ? config.name : config.subject);
  stats.queue_group = config.queue_group.value_or(queue_group_);
  PIPIT_TRY(check_service_names(stats.name, stats.queue_group, kWhere));
  // The official clients also refuse a '>' inside a token.
  if (!proto::is_valid_subject(stats.subject) ||
      std::string_view(stats.subject.data(), stats.subject.size() - 1).find('>') !=
          std::string_view::npos)
    return not_valid_for_service(kWhere, stats.subject, "a valid endpoint subject");
  endpoint.metadata = config.metadata;
  if (config.stats_data)
    endpoint.stats_data = std::make_shared<std::function<std::string()>>(config.stats_data);
  return state_->add_endpoint(std::move(endpoint), std::move(handler), kWhere);
}

ServiceGroup ServiceGroup::add_group(std::string_view prefix,
                                     std::optional<std::string> queue_group) const noexcept {
  ServiceGroup group = *this;
  if (!prefix.empty()) group.prefix_.append(prefix).push_back('.');
  if (queue_group) group.queue_group_ = std::move(*queue_group);
  return group;
}

Result<Service> Service::create(Client& client, const ServiceConfig& config) noexcept {
  constexpr const char* kWhere = "Service::create";
  PIPIT_TRY(check_service_names(config.name, config.queue_group, kWhere));
  if (!is_semantic_version(config.version))
    return not_valid_for_service(kWhere, config.version, "a semantic version such as \"1.0.0\"");
  Service service;
  service.state_ = std::make_shared<ServiceState>(client.link_, config);
  service.queue_group_ = config.queue_group;
  PIPIT_TRY(service.state_->start(kWhere));
  return service;
}

Service& Service::operator=(Service&& other) noexcept {
  if (this == &other) return *this;
  const Service old(std::move(*this));
  ServiceGroup::operator=(std::move(other));
  return *this;
}

Service::~Service() {
  if (state_ != nullptr && !state_->link().is_inherited()) state_->release();
}

std::string_view Service::id() const noexcept {
  return state_ != nullptr ? state_->identity().id : std::string_view();
}

std::vector<EndpointStats> Service::stats() const noexcept {
  std::vector<EndpointStats> all;
  if (state_ == nullptr) return all;
  for (ServiceEndpoint& endpoint : state_->endpoints()) all.push_back(std::move(endpoint.stats));
  return all;
}

void Service::reset_stats() noexcept {
  if (state_ != nullptr) state_->reset_stats();
}

void Service::stop() noexcept {
  if (state_ != nullptr && !state_->link().is_inherited()) state_->stop();
}

Result<void> Service::drain(std::chrono::milliseconds timeout) noexcept {
  if (state_ == nullptr) return no_service(kServiceDrain);
  auto drained = wait_behind_callbacks(state_->link(), timeout, kServiceDrain,
                                       [&](auto then) { return drain(timeout, std::move(then)); });
  // This thread may notice the timeout before the home thread does.
  if (!drained.ok() && drained.error().code == Errc::timeout) stop();
  return drained;
}

Result<void> Service::drain(std::chrono::milliseconds timeout, OnResult<void> on_done) noexcept {
  if (state_ == nullptr) return no_service(kServiceDrain);
  if (!on_done) return Error{Errc::invalid_argument, 0, kServiceDrain, "the callback is null"};
  on_cancel([weak = std::weak_ptr(state_)] {
    if (const auto state = weak.lock()) state->stop();
  });
  return state_->drain(timeout, std::move(on_done), kServiceDrain);
}

bool Service::stopped() const noexcept { return state_ == nullptr || state_->stopped(); }

}  // namespace pipit

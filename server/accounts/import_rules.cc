#include "server/accounts/import_rules.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/mapping.h"

namespace pipit {
namespace {

constexpr size_t kDeepestSearch = 1024;
constexpr const char* kCircle = "import forms a cycle";

template <class Export>
std::string fault_of_audience(const Export& given, const std::set<std::string_view>* accounts) {
  if (!proto::is_valid_subject(given.subject))
    return proto::quoted(given.subject) + " is not a valid subject";
  if (given.account_token_position > 0) {
    proto::Tokens tokens;
    tokens.split(given.subject);
    if (tokens.size() < given.account_token_position ||
        tokens[given.account_token_position - 1] != "*")
      return "account_token_position " + std::to_string(given.account_token_position) + " of " +
             proto::quoted(given.subject) + " is not a wildcard token";
  }
  for (const std::string& name : given.accounts)
    if (accounts != nullptr && !accounts->contains(name))
      return proto::quoted(name) + " account not defined for the export of " +
             proto::quoted(given.subject);
  return {};
}

}  // namespace

std::string ImportRules::fault_of(const StreamExport& given, std::string_view account,
                                  const std::set<std::string_view>* accounts) {
  std::string fault;
  StreamExport expanded = given;
  expanded.subject = expand_account_hash(given.subject, account, {}, fault);
  return fault.empty() ? fault_of_audience(expanded, accounts) : fault;
}

std::string ImportRules::fault_of(const ServiceExport& given, const AccountOptions& account,
                                  const std::set<std::string_view>* accounts) {
  std::string fault;
  ServiceExport expanded = given;
  expanded.subject = expand_account_hash(given.subject, account.name, {}, fault);
  if (!fault.empty()) return fault;
  if (fault = fault_of_audience(expanded, accounts); !fault.empty()) return fault;
  const ServiceLatency& latency = given.latency;
  if (latency.subject.empty()) return {};
  if (latency.sampling < 0 || latency.sampling > 100)
    return "bad sampling percentage, should be 1-100";
  // Each latency report would be a tracked request itself, and so cause a loop.
  const bool loops = std::ranges::any_of(account.service_exports, [&](const ServiceExport& other) {
    return proto::is_subset(latency.subject, other.subject);
  });
  if (!proto::is_valid_literal(latency.subject) || loops)
    return "invalid publish subject " + proto::quoted(latency.subject) + " for latency";
  if (given.response != ServiceResponse::one) return "bad service response type for latency";
  return {};
}

void ImportRules::set(std::shared_ptr<const AccountOptions> account) {
  Node& node = nodes_[account->name];
  if (node.options != nullptr) {
    const auto leave = [&](const std::string& exporter) {
      const auto found = nodes_.find(exporter);
      if (found == nodes_.end()) return;
      found->second.importers.erase(account->name);
      if (found->second.options == nullptr) forget(exporter);
    };
    for (const StreamImport& one : node.options->stream_imports) leave(one.account);
    for (const ServiceImport& one : node.options->service_imports) leave(one.account);
  }
  node.options = std::move(account);
  node.streams = std::vector<Edge>();  // clear() would keep the memory
  node.services = std::vector<Edge>();
}

// The list of importers is kept, because the account may be defined again.
void ImportRules::forget(const std::string& account) {
  if (importers_of(account).empty())
    nodes_.erase(account);
  else
    nodes_[account].options = nullptr;
}

const std::set<std::string>& ImportRules::importers_of(const std::string& exporter) const {
  const auto found = nodes_.find(exporter);
  return found == nodes_.end() ? nobody_ : found->second.importers;
}

ImportRules::Node* ImportRules::exporter(const std::string& importer, const std::string& name,
                                         std::string& fault) {
  Node& node = nodes_[name];
  node.importers.insert(importer);
  if (node.options != nullptr) return &node;
  fault = proto::quoted(name) + " account not defined for an import";
  return nullptr;
}

// An export of exactly this subject takes precedence over matching patterns.
template <class Export>
const Export* ImportRules::allowing(const std::vector<Export>& exports, const std::string& exporter,
                                    std::string_view importer, std::string_view subject,
                                    std::string_view token) const {
  if (!proto::is_valid_subject(subject)) return nullptr;
  const auto allows = [&](const Export& one, bool exact) {
    if (one.account_token_position > 0) {
      proto::Tokens tokens;
      tokens.split(subject);
      return !exact && one.account_token_position <= tokens.size() &&
             tokens[one.account_token_position - 1] == importer;
    }
    if (one.token_required)
      return activated_ != nullptr && activated_({token, exporter, importer, subject,
                                                  std::is_same_v<Export, ServiceExport>});
    if (!one.accounts.empty())
      return std::ranges::find(one.accounts, importer) != one.accounts.end();
    // Among exports of one subject, those that name accounts take precedence.
    return std::ranges::none_of(exports, [&](const Export& other) {
      return other.subject == one.subject &&
             (!other.accounts.empty() || other.token_required || other.account_token_position > 0);
    });
  };
  std::string fault;
  bool exact = false;
  const auto named = [&](const Export& one) {
    return expand_account_hash(one.subject, exporter, {}, fault);
  };
  for (const Export& one : exports) {
    if (named(one) != subject) continue;
    if (allows(one, true)) return &one;
    exact = true;
  }
  for (const Export& one : exports)
    if (!exact && proto::is_subset(subject, named(one)) && allows(one, false)) return &one;
  return nullptr;
}

std::string ImportRules::stream_circle(const std::string& account, const std::string& subject,
                                       Visited& visited) const {
  if (visited.size() >= kDeepestSearch) return "search cycle depth exhausted";
  const auto found = nodes_.find(account);
  if (found == nodes_.end() || found->second.options == nullptr) return {};
  const Node& node = found->second;
  if (std::ranges::none_of(node.options->stream_exports, [&](const StreamExport& one) {
        return proto::is_subset(subject, one.subject);
      }))
    return {};
  for (const Edge& edge : node.streams) {
    if (!proto::collide(subject, edge.here)) continue;
    if (visited.contains(edge.account)) return kCircle;
    visited.insert(account);
    const std::string& next = proto::is_subset(edge.here, subject) ? edge.here : subject;
    if (std::string fault = stream_circle(edge.account, next, visited); !fault.empty())
      return fault;
  }
  return {};
}

std::string ImportRules::service_circle(const std::string& account, const std::string& subject,
                                        Visited& visited) const {
  if (visited.size() >= kDeepestSearch) return "search cycle depth exhausted";
  const auto found = nodes_.find(account);
  if (found == nodes_.end()) return {};
  for (const Edge& edge : found->second.services) {
    if (!proto::collide(subject, edge.there)) continue;
    if (visited.contains(edge.account)) return kCircle;
    visited.insert(account);
    const std::string& next = proto::is_subset(edge.here, subject) ? edge.here : subject;
    if (std::string fault = service_circle(edge.account, next, visited); !fault.empty())
      return fault;
  }
  return {};
}

std::optional<StreamRoute> ImportRules::add(const std::string& importer, const StreamImport& given,
                                            std::string& fault) {
  Node* const from = exporter(importer, given.account, fault);
  if (from == nullptr) return std::nullopt;
  const auto named = [&](const std::string& text) {
    return expand_account_hash(text, importer, given.account, fault);
  };
  StreamRoute route;
  route.allow_trace = given.allow_trace;
  route.subject = named(given.subject);
  std::string local = named(given.local), prefix = named(given.prefix);
  if (!fault.empty()) return std::nullopt;
  if (allowing(from->options->stream_exports, given.account, importer, route.subject,
               given.token) == nullptr) {
    fault = "stream import not authorized";
    return std::nullopt;
  }
  if (!prefix.empty()) {
    if (proto::has_wildcard(prefix)) {
      fault = "stream import prefix can not contain wildcard tokens";
      return std::nullopt;
    }
    if (!prefix.ends_with('.')) prefix += '.';
    local = prefix + route.subject;
  }
  if (local.empty()) local = route.subject;
  for (const std::string& subject : {local, route.subject}) {
    Visited visited{importer};
    if (fault = stream_circle(given.account, subject, visited); !fault.empty()) return std::nullopt;
  }
  route.destination = local;
  if (proto::has_wildcard(route.subject) && local != route.subject) {
    route.here = proto::SubjectTransform::make_reversible(route.subject,
                                                          proto::with_placeholders(local), fault);
    if (!route.here) return std::nullopt;
    route.back = route.here->reversed();
    local = proto::with_wildcards(local);
  }
  if (!proto::is_valid_subject(local)) {
    fault = proto::quoted(local) + " is not a valid subject";
    return std::nullopt;
  }
  route.local = std::move(local);
  std::vector<Edge>& edges = nodes_[importer].streams;
  if (std::ranges::any_of(edges, [&](const Edge& edge) {
        return edge.account == given.account && edge.there == route.subject;
      })) {
    fault = "stream import already exists";
    return std::nullopt;
  }
  edges.push_back({given.account, route.local, route.subject});
  return route;
}

std::optional<ServiceRoute> ImportRules::add(const std::string& importer,
                                             const ServiceImport& given, std::string& fault) {
  Node* const to = exporter(importer, given.account, fault);
  if (to == nullptr) return std::nullopt;
  ServiceRoute route;
  route.subject = expand_account_hash(given.subject, importer, given.account, fault);
  route.local = expand_account_hash(given.local, importer, given.account, fault);
  if (!fault.empty()) return std::nullopt;
  if (route.local.empty()) route.local = route.subject;
  for (const std::string& subject : {route.local, route.subject})
    if (!proto::is_valid_subject(subject)) {
      fault = proto::quoted(subject) + " is not a valid subject";
      return std::nullopt;
    }
  const ServiceExport* const service =
      allowing(to->options->service_exports, given.account, importer, route.subject, given.token);
  if (service == nullptr) {
    fault = "service import not authorized";
    return std::nullopt;
  }
  route.service = *service;
  route.share_client = given.share_client;
  route.given_local = route.local;
  route.given_subject = route.subject;
  const bool wild = proto::has_wildcard(route.subject);
  const std::string local = wild ? proto::with_wildcards(route.local) : route.local;
  Visited visited{importer};
  if (fault = service_circle(given.account, local, visited); !fault.empty()) return std::nullopt;
  std::vector<Edge>& edges = nodes_[importer].services;
  for (const Edge& edge : edges)
    if (edge.account == given.account && edge.here == local) {
      fault = "duplicate service import subject " + proto::quoted(route.local) +
              ", previously used in import for account " + proto::quoted(given.account) +
              ", subject " + proto::quoted(edge.there);
      return std::nullopt;
    }
  route.as_published = wild && route.local == route.subject;
  if (wild && !route.as_published) {
    const auto back = proto::SubjectTransform::make_reversible(
        route.subject, proto::with_placeholders(route.local), fault);
    if (!back) return std::nullopt;
    route.there = back->reversed();
  }
  route.local = local;
  edges.push_back({given.account, route.local, route.subject});
  return route;
}

}  // namespace pipit

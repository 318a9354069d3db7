// ImportRules validates imports as nats-server does: the subject must be exported to this account,
// and the import must not be a duplicate or form a cycle. One thread at a time.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "pipit/accounts.h"
#include "server/accounts/import.h"

namespace pipit {

class ImportRules {
 public:
  // Whether `token` activates the import of `subject` of `exporter` by `importer`.
  struct Activation {
    std::string_view token, exporter, importer, subject;
    bool service;
  };
  using Activated = std::function<bool(const Activation&)>;

  // Returns the export's error, or an empty string. `accounts`, unless null, lists all accounts.
  static std::string fault_of(const StreamExport& given, std::string_view account,
                              const std::set<std::string_view>* accounts);
  static std::string fault_of(const ServiceExport& given, const AccountOptions& account,
                              const std::set<std::string_view>* accounts);

  // Adds or replaces the account, without its imports. The caller must add those again.
  void set(std::shared_ptr<const AccountOptions> account);
  // Undoes set(). Call it for an account without imports.
  void forget(const std::string& account);
  // The accounts that import from `exporter`, or have tried to.
  const std::set<std::string>& importers_of(const std::string& exporter) const;
  // Adds an import of `importer`, which set() has added. On failure, returns nullopt and sets
  // `fault`.
  std::optional<StreamRoute> add(const std::string& importer, const StreamImport& given,
                                 std::string& fault);
  std::optional<ServiceRoute> add(const std::string& importer, const ServiceImport& given,
                                  std::string& fault);
  // Sets the activation check. Without one, exports that require a token cannot be imported.
  void check_tokens_by(Activated activated) { activated_ = std::move(activated); }

 private:
  struct Edge {
    std::string account, here, there;
  };
  struct Node {
    std::shared_ptr<const AccountOptions> options;
    std::vector<Edge> streams, services;
    std::set<std::string> importers;
  };
  using Visited = std::set<std::string>;

  Node* exporter(const std::string& importer, const std::string& name, std::string& fault);
  template <class Export>
  const Export* allowing(const std::vector<Export>& exports, const std::string& exporter,
                         std::string_view importer, std::string_view subject,
                         std::string_view token) const;
  std::string stream_circle(const std::string& account, const std::string& subject,
                            Visited& visited) const;
  std::string service_circle(const std::string& account, const std::string& subject,
                             Visited& visited) const;

  std::unordered_map<std::string, Node> nodes_;
  std::set<std::string> nobody_;  // stays empty
  Activated activated_;
};

}  // namespace pipit

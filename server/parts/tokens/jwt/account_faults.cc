#include "server/parts/tokens/jwt/account_faults.h"

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "pipit/accounts.h"
#include "protocol/quote.h"
#include "server/accounts/import_rules.h"
#include "server/accounts/mapping.h"
#include "server/parts/tokens/jwt/activation.h"

namespace pipit::jwt {
namespace {

void add_fault(std::vector<std::string>& faults, std::string_view part, std::string_view subject,
               const std::string& why) {
  if (!why.empty())
    faults.push_back(std::string(part) + " of " + proto::quoted(subject) + ": " + why);
}

// Tries the imports on exporters that export everything, and import nothing.
void add_import_faults(std::vector<std::string>& faults, const AccountOptions& account) {
  ImportRules rules;
  std::string token_fault;
  rules.check_tokens_by([&token_fault](const ImportRules::Activation& wanted) {
    if (wanted.token.empty()) return true;
    const auto claims = decode_activation(wanted.token, wanted.exporter, wanted.importer,
                                          wanted.subject, !wanted.service);
    if (!claims) token_fault = claims.error().text;
    return claims.ok();
  });
  const auto try_all = [&](const auto& imports) {
    for (const auto& one : imports) {
      auto exporter = std::make_shared<AccountOptions>();
      exporter->name = one.account;
      exporter->stream_exports.push_back({.subject = ">", .token_required = true});
      exporter->service_exports.push_back({.subject = ">", .token_required = true});
      rules.set(std::move(exporter));
      std::string why;
      token_fault.clear();
      if (!rules.add(account.name, one, why))
        add_fault(faults, "the import", one.subject, token_fault.empty() ? why : token_fault);
    }
  };
  try_all(account.stream_imports);
  try_all(account.service_imports);
}

}  // namespace

std::vector<std::string> faults_of(const AccountOptions& account, ServerStorage storage) {
  std::vector<std::string> faults;
  for (const SubjectMapping& one : account.mappings)
    add_fault(faults, "the mapping", one.from, Mappings::fault_of(one, account.name));
  for (const StreamExport& one : account.stream_exports)
    add_fault(faults, "the export", one.subject, ImportRules::fault_of(one, account.name, nullptr));
  for (const ServiceExport& one : account.service_exports)
    add_fault(faults, "the export", one.subject, ImportRules::fault_of(one, account, nullptr));
  add_import_faults(faults, account);
  const auto check_storage = [&faults](int64_t wanted, int64_t most, const char* key) {
    if (most > 0 && wanted > most)
      faults.push_back("the account may store " + std::to_string(wanted) + " bytes, but " + key +
                       " of the server is " + std::to_string(most));
  };
  check_storage(account.jetstream.max_memory, storage.memory, "max_memory_store");
  check_storage(account.jetstream.max_store, storage.file, "max_file_store");
  return faults;
}

}  // namespace pipit::jwt

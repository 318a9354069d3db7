#include "server/parts/jetstream/ack_rules.h"

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/jetstream/ack_subject.h"
#include "protocol/quote.h"
#include "protocol/subject.h"
#include "server/accounts/permission_set.h"

namespace pipit {
namespace {

// `rest` follows "$JS.ACK." or "$JS.FC." in a rule. Its third token is the stream in the long format, and a number or a
// random text in the short one.
bool is_long_ack_rule(std::string_view rest, std::string_view scope) {
  if (rest.starts_with(scope.substr(0, scope.find('.') + 1))) return true;
  if (proto::count_tokens(rest) < 3) return false;
  const std::string_view third = rest.substr(rest.find('.', rest.find('.') + 1) + 1);
  return !third.starts_with('*') && !third.starts_with('>');
}

// Counts the rules of one kind whose list lacks their long format.
class ShortAckRules {
 public:
  explicit ShortAckRules(const JetStreamOptions& options) : options_(options) {}

  void check(const std::vector<std::string>& rules, std::string_view account) {
    std::optional<SubjectRules> all;
    for (const std::string& rule : rules) {
      const bool is_flow = rule.starts_with(js::kFlowPrefix);
      if (!is_flow && !rule.starts_with(js::kAckPrefix)) continue;
      const std::string_view prefix = is_flow ? js::kFlowPrefix : js::kAckPrefix;
      const std::string scope = js::ack_scope(options_.domain, account.empty() ? "$G" : account);
      if (is_long_ack_rule(std::string_view(rule).substr(prefix.size()), scope)) continue;
      if (!all) all.emplace(valid_ones(rules));
      if (all->find(std::string(rule).insert(prefix.size(), scope), false) || count_++ > 0)
        continue;
      first_ = rule;
      missing_ = std::string(rule).insert(prefix.size(), "*.*.");
    }
  }

  void report(std::string_view kind, std::string_view effect, ConfigFaults& faults) const {
    if (count_ == 0) return;
    faults.notices.push_back(std::string(kind) + ' ' + proto::quoted(first_) +
                             (count_ > 1 ? " (and " + std::to_string(count_ - 1) + " more)" : "") +
                             " covers only the old subject format, " + std::string(effect) +
                             "; add " + proto::quoted(missing_));
  }

 private:
  static std::vector<std::string> valid_ones(std::vector<std::string> rules) {
    std::erase_if(rules, [](const std::string& rule) { return !is_valid_rule(rule, false); });
    return rules;
  }

  const JetStreamOptions& options_;
  size_t count_ = 0;
  std::string first_, missing_;
};

}  // namespace

void validate_ack_rules(const Options& options, ConfigFaults& faults) {
  if (!options.jetstream.enabled || !options.jetstream.ack_fc_v2) return;
  ShortAckRules denying(options.jetstream), allowing(options.jetstream);
  const auto check = [&](const Permissions& permissions, std::string_view account) {
    denying.check(permissions.publish.deny, account);
    allowing.check(permissions.publish.allow, account);
  };
  for (const Authorization* rules :
       {&options.authorization, &options.websocket.authorization, &options.mqtt.authorization}) {
    for (const User& user : rules->users) check(user.permissions, user.account);
    for (const auto& provider : rules->openid) check(provider.permissions, provider.account);
  }
  for (const AccountOptions& account : options.account_options) {
    check(account.default_permissions, account.name);
    std::vector<std::string> exported;
    exported.reserve(account.service_exports.size());
    for (const ServiceExport& each : account.service_exports) exported.push_back(each.subject);
    allowing.check(exported, account.name);
    std::map<std::string, std::vector<std::string>> imported;
    for (const ServiceImport& each : account.service_imports)
      imported[each.account].push_back(each.subject);
    for (const auto& [exporter, subjects] : imported) allowing.check(subjects, exporter);
  }
  for (const LeafRemote& remote : options.leafnodes.remotes)
    denying.check(remote.deny_imports, remote.account);
  allowing.report("the permission, export or import", "which js_ack_fc_v2 replaces", faults);
  denying.report("the deny rule", "so subjects in the js_ack_fc_v2 format bypass it", faults);
}

}  // namespace pipit

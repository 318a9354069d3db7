#include "server/config/config_slow_consumer.h"

#include <optional>
#include <string>
#include <string_view>

#include "protocol/quote.h"
#include "protocol/subject.h"

namespace pipit {
namespace {

std::optional<SlowConsumer> action_named(std::string_view name) {
  if (name == "disconnect") return SlowConsumer::disconnect;
  if (name == "drop_oldest") return SlowConsumer::drop_oldest;
  if (name == "keep_newest") return SlowConsumer::keep_newest;
  return std::nullopt;
}

std::string fault_of_late_subject(const std::string& subject) {
  if (!proto::is_valid_subject(subject)) return proto::quoted(subject) + " is not a valid subject";
  if (subject.starts_with("_INBOX"))
    return "slow_consumer cannot have " + proto::quoted(subject) +
           ": replies to requests are never dropped";
  return {};
}

class SlowConsumerReader : private ConfigReader {
 public:
  SlowConsumerReader(ConfigOrigins& origins, ConfigFaults& faults)
      : ConfigReader(origins, faults) {}
  void rules(const ConfigValue& v, std::vector<SlowConsumerRule>& out) {
    out.clear();
    note(&out, v.at);
    if (v.type == Type::string) return add(">", v, out);
    if (v.type != Type::map)
      return error(v.at, "expected disconnect, drop_oldest or keep_newest, or these by subject");
    for (const ConfigEntry* const entry : v.distinct())
      if (!entry->used_as_variable) add(entry->key, entry->value, out);
  }

 private:
  void add(const std::string& subject, const ConfigValue& v, std::vector<SlowConsumerRule>& out) {
    if (const std::string fault = fault_of_late_subject(subject); !fault.empty())
      return error(v.at, fault);
    if (!expect(v, Type::string)) return;
    if (const std::optional<SlowConsumer> action = action_named(v.text)) {
      out.push_back({subject, *action});
      return;
    }
    error(v.at, "expected disconnect, drop_oldest or keep_newest, found " + proto::quoted(v.text));
  }
};

}  // namespace

void read_slow_consumer(const ConfigValue& v, std::vector<SlowConsumerRule>& out,
                        ConfigOrigins& origins, ConfigFaults& faults) {
  SlowConsumerReader(origins, faults).rules(v, out);
}

std::string fault_of_slow_consumer(const std::vector<SlowConsumerRule>& rules) {
  for (const SlowConsumerRule& rule : rules)
    if (std::string fault = fault_of_late_subject(rule.subject); !fault.empty()) return fault;
  return {};
}

void validate_slow_consumer(const Options& options, ConfigFaults& faults) {
  const auto check = [&](const std::vector<SlowConsumerRule>& rules) {
    if (const std::string fault = fault_of_slow_consumer(rules); !fault.empty())
      faults.errors.push_back(error_at(position_of(options, rules), fault));
  };
  check(options.slow_consumer);
  for (const AccountOptions& account : options.account_options) check(account.slow_consumer);
  for (const User& user : options.authorization.users) check(user.slow_consumer);
}

}  // namespace pipit

// Mappings rewrites the subjects that an account's clients publish to, before the permission check
// and routing. The first matching mapping applies. Immutable; any thread.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/accounts.h"
#include "protocol/subject_transform.h"
#include "server/crypto/identity.h"

namespace pipit {

class Mappings {
 public:
  // Returns why nats-server would reject the mapping, or an empty string. `account` is for
  // {{account-hash()}}.
  static std::string fault_of(const SubjectMapping& mapping, std::string_view account);

  // Requires: no mapping has a fault. Targets of other clusters are left out: there is no cluster.
  Mappings(const std::vector<SubjectMapping>& mappings, std::string_view account);

  // Returns whether `subject` is mapped. `out` gets a destination chosen by weight; if it is empty,
  // the message is dropped.
  bool apply(std::string_view subject, std::string& out, Random& random) const;
  // Returns each other subject that apply() may choose for `subject`, with one value for {{random()}}.
  std::vector<std::string> targets_of(std::string_view subject) const;
  // Calls `visit` with the pattern of each mapping.
  template <class Visit>
  void for_each_pattern(Visit&& visit) const {
    for (const Mapping& mapping : mappings_) visit(std::string_view(mapping.from));
  }

 private:
  struct Target {
    proto::SubjectTransform transform;
    uint32_t below;  // cumulative weight in percent, including this target
  };
  struct Mapping {
    std::string from;
    std::vector<Target> targets;
    uint32_t kept_below;  // the same for messages that keep their subject
  };
  const Mapping* find(std::string_view subject) const;

  std::vector<Mapping> mappings_;
};

// Replaces {{account-hash()}}, and {{account-hash-import()}} where `exporter` is given, in `subject` by
// eight characters that stand for the account. Any other function stays. `fault` says why not.
// {{account-hash-leaf-remote()}} is replaced where `leaf_remote` is given.
std::string expand_account_hash(std::string_view subject, std::string_view account,
                                std::string_view exporter, std::string& fault,
                                std::string_view leaf_remote = {});

}  // namespace pipit

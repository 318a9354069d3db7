// DomainPrefix: `$JS.DOMAIN.API.>` is another name for JetStream's API in this domain, and the way
// by which clients of key-value and object stores publish to it. A message is given its real
// subject before anybody is looked for, so nobody behind knows of domains.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "protocol/message.h"

namespace pipit {

class DomainPrefix {
 public:
  explicit DomainPrefix(std::string_view domain);  // empty: none, and no subject is another's name

  bool covers(std::string_view subject) const {
    return !prefix_.empty() && subject.starts_with(prefix_);
  }
  // The same message under its real subject, which is written over the bytes of this one; under its
  // own if there is no such endpoint. Requires: covers(), and the bytes are the server's.
  proto::Message resolve(const proto::Message& message) const;
  // The subject alone.
  std::string resolved(std::string_view subject) const;

 private:
  std::string prefix_;
};

// One mapping for each part of the API, from its real subjects to their names in `domain`.
std::vector<SubjectMapping> mappings_into_domain(std::string_view domain);
// Appends those mappings to `account` if `default_js_domain` names a domain for it, and it has no JetStream here.
void add_default_domain(const Options& options, AccountOptions& account);
// Whether `default_js_domain` lets the API pass the leaf links of `account` under its real subjects.
bool shares_api_with_hub(const Options& options, const std::string& account);

}  // namespace pipit

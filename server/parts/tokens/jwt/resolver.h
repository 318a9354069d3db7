// Resolver: where the JWTs of accounts are kept: in memory, in a directory, behind an address. It does not
// judge them. One thread at a time, unless said otherwise.
//
// The directory is that of nats-server: a file ACCOUNT.jwt for each, "ACCOUNT.jwt.deleted" for what was
// deleted but not for good.
#pragma once
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "pipit/operators.h"
#include "pipit/result.h"

namespace pipit::jwt {

class Resolver {
 public:
  Resolver() = default;
  virtual ~Resolver() = default;
  Resolver(const Resolver&) = delete;

  // Errc::not_found: there is none of this account. Requires: it is a public key.
  virtual Result<std::string> fetch(const std::string& account) = 0;
  // [any thread] Whether fetch() has to wait for another machine.
  virtual bool remote() const { return false; }
  // [any thread] The same for who cannot wait. Calls `answer` once, on any thread, perhaps at once; but not after
  // stop(), and not if `over` says that nobody wants to know any more. Errc::slow_consumer: too many wait.
  using Answer = std::function<void(const Result<std::string>&)>;
  // Those that override it keep both. NOLINTNEXTLINE(performance-unnecessary-value-param)
  virtual void ask(const std::string& account, Answer answer, std::function<bool()> /*over*/) {
    answer(fetch(account));
  }
  // [any thread] Ends what waits for other machines. Idempotent.
  virtual void stop() {}
  // Errc::not_built: it is read-only.
  virtual Result<void> store(const std::string& account, const std::string& token) = 0;
  virtual Result<void> remove(const std::string& account) = 0;
  virtual std::vector<std::string> list() const { return {}; }
};

inline bool has_directory(const ResolverOptions& options) {
  return options.type == ResolverOptions::Type::full ||
         options.type == ResolverOptions::Type::cache;
}

// Errc::io: the directory cannot be made or read.
Result<std::unique_ptr<Resolver>> make_resolver(const ResolverOptions& options);

}  // namespace pipit::jwt

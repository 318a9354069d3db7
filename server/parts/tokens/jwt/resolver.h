// A Resolver keeps account JWTs in memory or in a directory, or fetches them from a URL. It does
// not validate them. One thread at a time, unless noted.
//
// The directory has nats-server's layout: ACCOUNT.jwt for each account, and a tombstone,
// ACCOUNT.jwt.deleted, after a soft delete. It contains the operator's request. Earlier releases of
// both servers kept the deleted JWT there.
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

  // Errc::not_found: the account has no JWT. Requires: `account` is a public key.
  virtual Result<std::string> fetch(const std::string& account) = 0;
  // [any thread] Whether fetch() has to wait for another machine.
  virtual bool remote() const { return false; }
  // [any thread] An asynchronous fetch(). Calls `answer` once, on any thread, possibly immediately,
  // except after stop() or if `over` returns true. Errc::slow_consumer: too many requests are
  // pending.
  using Answer = std::function<void(const Result<std::string>&)>;
  // Those that override it keep both. NOLINTNEXTLINE(performance-unnecessary-value-param)
  virtual void ask(const std::string& account, Answer answer, std::function<bool()> /*over*/) {
    answer(fetch(account));
  }
  // [any thread] Cancels requests to other machines. Idempotent.
  virtual void stop() {}
  // Errc::not_built: it is read-only.
  virtual Result<void> store(const std::string& account, const std::string& token) = 0;
  virtual Result<void> remove(const std::string& account) = 0;
  virtual std::vector<std::string> list() const { return {}; }

  // Only a `full` resolver without `hard_delete` stores tombstones. tombstone() is empty if there is none.
  virtual Result<void> store_tombstone(const std::string& /*account*/,
                                       const std::string& /*request*/) {
    return {};
  }
  virtual std::string tombstone(const std::string& /*account*/) const { return {}; }
  virtual std::vector<std::string> list_tombstones() const { return {}; }
};

inline bool has_directory(const ResolverOptions& options) {
  return options.type == ResolverOptions::Type::full ||
         options.type == ResolverOptions::Type::cache;
}

// Errc::io: the directory cannot be made or read.
Result<std::unique_ptr<Resolver>> make_resolver(const ResolverOptions& options);

}  // namespace pipit::jwt

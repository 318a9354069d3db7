// UrlResolver: asks a web server for the JWTs of accounts: GET URL/ACCOUNT.
#pragma once
#include <cstddef>
#include <functional>
#include <string>

#include "server/parts/tokens/https/web_address.h"
#include "server/parts/tokens/https/web_fetcher.h"
#include "server/parts/tokens/jwt/resolver.h"

namespace pipit::jwt {

class UrlResolver final : public Resolver {
 public:
  // The limits for concurrent requests, each for a different account, and for waiting logins.
  static constexpr size_t kAtATime = 8;
  static constexpr size_t kMaxWaiting = 1000;

  // `options`: as validate_operators() accepts them.
  explicit UrlResolver(const ResolverOptions& options);

  Result<std::string> fetch(const std::string& account) override;
  bool remote() const override { return true; }
  void ask(const std::string& account, Answer answer, std::function<bool()> over) override;
  void stop() override { fetcher_.stop(); }
  Result<void> store(const std::string& account, const std::string& token) override;
  Result<void> remove(const std::string& account) override;

 private:
  web::WebAddress address_of(const std::string& account) const;

  web::WebAddress base_;
  web::WebFetcher fetcher_;
};

}  // namespace pipit::jwt

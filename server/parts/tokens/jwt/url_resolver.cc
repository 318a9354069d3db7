#include "server/parts/tokens/jwt/url_resolver.h"

#include <cstdint>
#include <utility>

#include "server/accounts/tokens/jwt.h"

namespace pipit::jwt {
namespace {

constexpr const char* kWhere = "jwt::UrlResolver";
constexpr int64_t kDefaultTimeoutNs = 2'000'000'000;

// Takes the JWT from the answer of the web server.
Result<std::string> token_of(const Result<std::string>& answer) {
  if (!answer.ok() && answer.error().code == Errc::not_found)
    return Error{Errc::not_found, 0, kWhere, "the resolver does not know the account"};
  if (!answer.ok()) return answer;
  std::string token = answer.value();
  while (token.ends_with('\n') || token.ends_with('\r')) token.pop_back();
  return token;
}

}  // namespace

UrlResolver::UrlResolver(const ResolverOptions& options)
    : base_(web::parse_web_address(options.url).value()),
      fetcher_({options.ca_file,
                options.timeout_ns > 0 ? options.timeout_ns : kDefaultTimeoutNs,
                kMaxTokenSize,
                {options.cert_file, options.key_file}},
               kAtATime, kMaxWaiting) {
  while (base_.path.ends_with('/')) base_.path.pop_back();
}

web::WebAddress UrlResolver::address_of(const std::string& account) const {
  web::WebAddress address = base_;
  address.path.append("/").append(account);
  return address;
}

Result<std::string> UrlResolver::fetch(const std::string& account) {
  return token_of(fetcher_.client().get(address_of(account)));
}

void UrlResolver::ask(const std::string& account, Answer answer, std::function<bool()> over) {
  if (!fetcher_.get(
          address_of(account), [answer](const auto& found) { answer(token_of(found)); },
          std::move(over)))
    answer(Error{Errc::slow_consumer, 0, kWhere,
                 "too many logins wait for accounts that are not known yet"});
}

Result<void> UrlResolver::store(const std::string&, const std::string&) {
  return Error{Errc::not_built, 0, kWhere, "a resolver with an address is read-only"};
}
Result<void> UrlResolver::remove(const std::string&) { return store({}, {}); }

}  // namespace pipit::jwt

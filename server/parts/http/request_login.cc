#include "server/parts/http/request_login.h"

#include <string_view>
#include <utility>

#include "protocol/errors.h"
#include "protocol/sha256.h"
#include "transport/platform/clock.h"

namespace pipit::http_api {
namespace {

std::array<uint8_t, 32> digest_of(const PresentedCredentials& shown) {
  proto::Sha256 digest;
  const auto add = [&digest](std::string_view text) {
    digest.add(std::to_string(text.size()) + " ");
    digest.add(text);
  };
  add(shown.credentials.user);
  add(shown.credentials.password);
  add(shown.credentials.token);
  add(std::to_string(shown.issued_ns));
  add(shown.page.name);
  add(shown.page.is_foreign ? "foreign" : "");
  for (const auto& [name, value] : shown.headers) {
    add(name);
    add(value);
  }
  return digest.finish();
}

}  // namespace

Refusal RequestLogin::identify(const net::HttpHead& head, const net::WsHandshakeRules& rules,
                               const Request& request, const PageTrust& page, int64_t now_ns) {
  net::WsUpgrade client = net::http_request(head, rules);
  if (!client.accepted) return {431, client.reason};
  if (client.forwarded_chain != forwarded_) {
    if (admission_.change_client(client)) digest_.reset();
    forwarded_.reset();
    if (admission_.address_is_full()) return {429, std::string(proto::err::kMaxAddressConnections)};
    forwarded_ = client.forwarded_chain;
  }
  PresentedCredentials shown{credentials_of(head), std::move(client.headers), page};
  // A foreign page cannot set this header without the preflight that it fails, so the browser or a proxy has added it.
  if (page.is_foreign) shown.credentials = {};
  if (!request.token.empty()) {
    std::optional<PresentedCredentials> found = tokens_.use(request.token, now_ns);
    if (!found) return {401, "the token is not valid any more: POST /token returns a new one"};
    used_token_ = request.token;
    shown = std::move(*found);
  }
  const std::array<uint8_t, 32> digest = digest_of(shown);
  is_due_ = std::exchange(digest_, digest) != digest;
  asks_token_ = request.kind == Request::Kind::token;
  if (is_due_ || asks_token_) shown_ = std::make_unique<PresentedCredentials>(std::move(shown));
  return {};
}

void RequestLogin::log_in() {
  PresentedCredentials shown = *shown_;
  if (!asks_token_) shown_.reset();
  admission_.log_in_by_http(std::move(shown.credentials), std::move(shown.headers),
                            std::move(shown.page), shown.issued_ns);
}

void RequestLogin::forget() {
  digest_.reset();
  admission_.forget_login();
}

Refusal RequestLogin::issue_token(const std::shared_ptr<MemoryOwner>& owner, int64_t now_ns,
                                  std::string& token) {
  shown_->issued_ns = net::unix_clock_ns();
  const size_t size = shown_->size();
  if (owner != nullptr && !owner->may_grow(size)) return {503, owner->refuse(size)};
  token = tokens_.issue(std::move(*shown_), now_ns, owner);
  return token.empty() ? Refusal{503, "too many active tokens: try again later"} : Refusal();
}

void RequestLogin::end_request(int64_t now_ns) {
  shown_.reset();
  if (!used_token_.empty()) tokens_.release(std::exchange(used_token_, {}), now_ns);
  if (admission_.leave_client()) forwarded_.reset();
}

}  // namespace pipit::http_api

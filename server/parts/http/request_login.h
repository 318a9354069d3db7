// RequestLogin: finds out who has sent each request of one HTTP connection. A proxy may share the connection among its
// visitors, so the client logs in again whenever its address or its credentials change.
//
// Used on the reactor of its connection.
#pragma once
#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "server/ingress/admission.h"
#include "server/parts/http/login_tokens.h"
#include "server/parts/http/request.h"
#include "transport/http/head.h"
#include "transport/websocket/ws_handshake.h"

namespace pipit::http_api {

class RequestLogin {
 public:
  // Both arguments must outlive this object.
  RequestLogin(Admission& admission, LoginTokens& tokens)
      : admission_(admission), tokens_(tokens) {}

  // Counts the request for its client's address, and reads its credentials.
  Refusal identify(const net::HttpHead& head, const net::WsHandshakeRules& rules,
                   const Request& request, const PageTrust& page, int64_t now_ns);
  // After identify(): true if the request has to wait for log_in(). A login that fails closes the connection.
  bool is_due() const { return is_due_; }
  void log_in();
  // Call it instead of identify() for a public request. The expiry or ban of an earlier visitor must not end it.
  void forget();
  // For POST /token: sets `token` to a new one for the credentials of the request. It is charged to `owner`, which may be null.
  Refusal issue_token(const std::shared_ptr<MemoryOwner>& owner, int64_t now_ns,
                      std::string& token);
  // Call it when the request is answered, or the connection closes.
  void end_request(int64_t now_ns);

 private:
  Admission& admission_;
  LoginTokens& tokens_;
  std::unique_ptr<PresentedCredentials> shown_;    // until the login, or until the token is issued
  std::string used_token_;                         // empty: the request uses none
  std::optional<std::string> forwarded_ = "";      // X-Forwarded-For of the client that is counted
  std::optional<std::array<uint8_t, 32>> digest_;  // of the credentials of the last login
  bool is_due_ = false, asks_token_ = false;
};

}  // namespace pipit::http_api

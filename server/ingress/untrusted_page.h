// A browser lends its network and its cookies to every page. These rules find the pages that must not profit from that:
//
// - A foreign page belongs to another site. It must send its own credentials, or be the no_auth_user that was configured
//   for its WebSocket port.
// - After DNS rebinding, the browser takes an attacker's page for one of this server, and only the host name reveals that.
//   A request with an unlisted name in Host or X-Forwarded-Host must have credentials.
//
// They only add refusals to those of `same_origin` and `allowed_origins`. Any thread.
#pragma once
#include <string>
#include <vector>

#include "server/accounts/way_in.h"
#include "server/broker/peer_info.h"
#include "transport/http/head.h"
#include "transport/websocket/ws_handshake.h"

namespace pipit {

struct AuthResult;
struct Login;
struct LoginRequest;
struct Settings;

// Leaves out the entries that are no origins, such as "*".
std::vector<net::WsOrigin> origins_of(const std::vector<std::string>& listed);
// True if the request's origin is `null`, or a site that is neither the request's host, nor on the browser's machine, nor
// in `listed`. Without an Origin header, Sec-Fetch-Site decides.
bool is_foreign(const net::HttpHead& head, const std::vector<std::string>& listed);
// Returns an error if a rebound page could have made the request, and otherwise an empty string. `tls`: of the port.
std::string fault_of_host_name(const Options& options, const net::HttpHead& head, bool tls);

// For a request to a WebSocket port that leads to a login.
PageTrust trust_of(const Options& options, const net::HttpHead& head, bool tls);
// The error for a page that one of the functions below has refused, with its remedy.
std::string fault_of_page_trust(const PageTrust& page);

// False if no login of the page can succeed. A server without authentication checks no credentials, so they do not help.
bool may_try_login(const Settings& now, WayIn way, const PageTrust& page, bool has_credentials);
// Call it before authentication. Removes what the browser or a proxy has added for a foreign page, and returns may_try_login().
bool prepare_page_login(const Settings& now, const PageTrust& page, LoginRequest& request);
// False if a client was accepted without a check of any secret, and the page may not be that user.
bool may_log_in_as(const Settings& now, WayIn way, const PageTrust& page, const Login& login);
// The same for the result of any authenticator.
bool may_accept_page(const Settings& now, const PageTrust& page, const LoginRequest& request,
                     const AuthResult& accepted);

}  // namespace pipit

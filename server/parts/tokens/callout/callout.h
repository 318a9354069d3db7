// Callout asks a service, which is a client of this server, whether another client may log in. The
// server sends the client's credentials in a signed request, and the service responds with a user
// JWT. CalloutAuthenticator, or JwtAuthenticator in operator mode, decides when to call the service
// and what it may grant.
//
//   ask() -> compose (thread) -> CalloutClient (reactor) -> service -> open (thread) -> Weigh
//
// The answer has to be signed by the issuer, for this server and for a key that was made for this request, so it cannot
// be used again.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/auth/login.h"
#include "server/parts/tokens/callout/callout_client.h"
#include "server/parts/tokens/jwt/user_claims.h"
#include "transport/worker_pool.h"

namespace pipit {

class Callout {
 public:
  struct Answer {
    jwt::UserClaims user;
    // The signer of the answer, and the account that it names, which may be empty.
    std::string signer, issuer_account;
  };
  // [the thread] Decides about the login from the service's response.
  using Weigh = std::function<void(const Answer& answer)>;
  struct Question {
    std::shared_ptr<const LoginRequest> request;
    std::shared_ptr<const Settings> settings;
    std::string account;  // where the service listens
    std::string subject;  // of the request JWT: an account's public key
    std::string xkey;     // encrypts request and response; empty: no encryption
    // In operator mode, these come from the client's JWT.
    std::string jwt = {}, user = {}, name = {};
    std::vector<std::string> tags = {};
  };

  // `broker` outlives this.
  explicit Callout(Broker& broker) : broker_(broker) {}
  // [any thread] Denies `decision` itself if the response is late or invalid.
  void ask(Question question, const LoginDecision& decision, Weigh weigh);
  // [any thread] No request is sent and no response is evaluated afterwards.
  void stop() { thread_.stop(); }

  // Prevents users in the service's account from reading other clients' credentials, and from
  // responding in place of the service. The service itself is only barred from sending requests.
  static void keep_out(Permissions& permissions, bool is_service);

 private:
  struct Asked;
  using AskedRef = std::shared_ptr<Asked>;

  void compose(const AskedRef& asked);
  void send(const AskedRef& asked, const std::string& headers, const std::string& payload);
  Result<Answer> open(const Asked& asked, std::string_view answer) const;

  Broker& broker_;
  net::WorkerPool thread_;
  // By reactor and account. A reactor uses only its own map.
  std::vector<std::map<std::string, CalloutClient*>> ports_{Mailbox::kMaxReactors};
};

}  // namespace pipit

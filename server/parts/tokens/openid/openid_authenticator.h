// OpenIdAuthenticator: logins by the token of an OpenID provider (Authorization::openid). It comes as auth_token,
// jwt or password of CONNECT, or from a cookie. Signatures are checked on a thread of its own, which starts
// with the first token.
#pragma once
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "server/auth/login.h"
#include "server/parts/tokens/https/web_address.h"
#include "server/parts/tokens/https/web_fetcher.h"
#include "server/parts/tokens/openid/fetched_keys.h"
#include "server/parts/tokens/openid/key_file.h"
#include "server/parts/tokens/openid/keys_in_use.h"
#include "server/parts/tokens/openid/openid_token.h"
#include "server/parts/tokens/openid/withdrawn_keys.h"
#include "transport/worker_pool.h"

namespace pipit {

class OpenIdAuthenticator final : public Authenticator {
 public:
  // The settings that a login depends on. The login ends when a reload changes them.
  struct Terms {
    std::string account;
    OpenIdProvider provider;  // without its secrets
    Permissions permissions;
    std::string secret;                          // the signing secret; empty: signed by a key
    std::shared_ptr<const openid::UsedKey> key;  // null: signed by a secret
    bool operator==(const Terms&) const = default;
  };

  explicit OpenIdAuthenticator(Broker& broker) : broker_(broker) {}
  ~OpenIdAuthenticator() override { halt(); }

  bool authenticate(const Settings& now, const std::shared_ptr<const LoginRequest>& request,
                    const LoginDecision& decision) override;
  void prepare(const Settings& now) override;
  void stop() override { halt(); }

 private:
  // The keys of one address, and the client that fetches them.
  struct Source {
    Source(OpenIdAuthenticator& authenticator, const OpenIdProvider& provider,
           const web::WebAddress& at);
    // [the thread]
    void fetch();
    // [the thread] The answer of `from`: the keys, or a discovery document with the address of the
    // keys.
    void take(const Result<std::string>& text, const web::WebAddress& from);
    // [the thread] The end of a fetch. Plans the next refresh.
    void finish(const Result<std::string>& text);
    // [the thread] False if no provider uses this address any more; then it stops.
    bool goes_on();

    OpenIdAuthenticator& authenticator;
    const std::string url, ca_file;
    const web::WebAddress address;
    openid::FetchedKeys keys;
    openid::KeysInUse in_use;
    openid::WithdrawnKeys withdrawn;
    uint64_t fetches = 0;  // completed fetches; a later one cancels the planned refresh
    web::WebFetcher fetcher;
  };
  struct FileSource {
    explicit FileSource(const std::string& path) : keys(path) {}
    openid::KeyFile keys;
    openid::KeysInUse in_use;
    openid::WithdrawnKeys withdrawn;
    std::string fault;  // of the latest read
  };
  // A client that waits for the result of its login.
  struct Login {
    std::string token, client_id;
    WayIn way;
    LoginDecision decision;
    std::chrono::steady_clock::time_point until;
    bool timed = false;  // a timer disconnects the client at `until`
  };
  using LoginRef = std::shared_ptr<Login>;

  void halt();
  void check(const LoginRef& login);
  // False: the key with this id is not known yet, so `login` is waiting or was disconnected.
  bool has_keys(const OpenIdProvider& provider, const std::string& key_id, const LoginRef& login);
  // Reads the file if it has changed. From the first call on, that is repeated every minute.
  FileSource& read_file(const std::string& path, std::string_view key_id);
  void poll_file(const std::string& path);
  // Runs `task` on the thread. Tests shorten the delay, together with Broker::health_minute_ns.
  void post_after(int64_t delay_ns, net::WorkerPool::Task task);
  AuthResult weigh(const Login& login, const openid::OpenIdToken& token,
                   const OpenIdProvider& provider, const Settings& now);
  void warn_once(const std::string& line);
  std::shared_ptr<const Terms> shared(Terms terms);
  // Null: no key of the provider has signed the token.
  std::shared_ptr<const openid::UsedKey> signing_key(std::string_view text,
                                                     const openid::OpenIdToken& token,
                                                     const OpenIdProvider& provider);
  // Call it after signing_key() or the provider's secrets have failed to verify the token.
  bool has_withdrawn_key(const openid::OpenIdToken& token, const OpenIdProvider& provider);
  Source& source_of(const OpenIdProvider& provider);

  Broker& broker_;
  openid::WithdrawnKeys withdrawn_secrets_;  // of all providers
  // Only the thread uses these. right_ caches the digests of verified tokens, so that thousands of
  // reconnecting clients need no second signature check.
  std::map<std::string, FileSource> files_;                 // by name of the file
  std::map<std::string, std::unique_ptr<Source>> sources_;  // by URL and CA file
  std::unordered_map<std::string, size_t> right_;           // with the index of the key
  std::unordered_set<std::string> warned_;                  // lines that warn_once() has logged
  std::vector<std::shared_ptr<const Terms>> shared_;        // of the clients that are connected
  net::WorkerPool thread_;
};

}  // namespace pipit

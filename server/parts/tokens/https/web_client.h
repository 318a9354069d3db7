// WebClient: gets what lies behind an address of http or https. It waits for the answer, so no reactor calls it.
//
// The server's certificate has to be good for the name, by an authority that is trusted. A redirect is followed
// on the same host and port only: nobody else is trusted with the answer.
//
// After a failure it tries the host's next address: at once while time is left, and otherwise in the next get().
#pragma once
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "pipit/result.h"
#include "pipit/tls.h"
#include "server/https/secure_socket.h"
#include "server/parts/tokens/https/web_address.h"
#include "transport/platform/wake.h"
#include "transport/tls_context.h"

namespace pipit::web {

// Reads the files of a client. An empty `ca_file`: the system's authorities. `own` may be empty.
Result<std::shared_ptr<const net::TlsContext>> load_client_tls(const std::string& ca_file,
                                                               const TlsCertificate& own);

class WebClient {
 public:
  struct Settings {
    std::string ca_file;  // whom it trusts; empty: the system's authorities
    int64_t timeout_ns = 10'000'000'000;
    size_t max_size = 1024 * 1024;    // of what is fetched
    TlsCertificate certificate = {};  // for a server that asks for one; empty: none
  };
  static constexpr int kMaxRedirects = 3;

  explicit WebClient(Settings settings);

  // [any thread, several at a time] What the address holds. Errc::not_found: status 404; Errc::timeout; Errc::exhausted:
  // it is too large; Errc::io: anything else. The text begins with the address.
  Result<std::string> get(const WebAddress& address);
  // [any thread] Ends what is under way, and all that comes.
  void cancel();

 private:
  Result<std::string> try_get(const WebAddress& address,
                              std::chrono::steady_clock::time_point deadline,
                              std::string& redirect);
  Result<std::string> exchange(SecureSocket& channel, const WebAddress& address,
                               std::string& redirect);
  Result<std::shared_ptr<const net::TlsContext>> context();

  const Settings settings_;
  net::Wake cancelled_;
  FailedAddresses failed_;
  std::mutex mutex_;  // of what follows
  std::shared_ptr<const net::TlsContext> context_;
  std::chrono::steady_clock::time_point loaded_;
};

}  // namespace pipit::web

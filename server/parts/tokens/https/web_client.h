// WebClient fetches http and https URLs. It blocks, so reactors must not call it.
//
// The server's certificate must match the host name and come from a trusted CA. The client follows
// redirects only to the same host and port, because no other server is trusted.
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
#include "server/dial/secure_socket.h"
#include "server/parts/tokens/https/web_address.h"
#include "transport/platform/wake.h"
#include "transport/tls/tls_context.h"

namespace pipit::web {

// Reads the files of a client. An empty `ca_file`: the system's authorities. `own` may be empty.
Result<std::shared_ptr<const net::TlsContext>> load_client_tls(
    const std::string& ca_file, const TlsCertificate& own,
    const net::TlsContext::PlaceOf& place_of = {});

class WebClient {
 public:
  struct Settings {
    std::string ca_file;  // the trusted CAs; empty: the system's
    int64_t timeout_ns = 10'000'000'000;
    size_t max_size = 1024 * 1024;    // of what is fetched
    TlsCertificate certificate = {};  // for a server that asks for one; empty: none
  };
  static constexpr int kMaxRedirects = 3;

  explicit WebClient(Settings settings);

  // [any thread, concurrently] Returns the response body. Errc::not_found: status 404;
  // Errc::timeout; Errc::exhausted: the body is too large; Errc::io: any other failure. The error
  // text begins with the URL.
  Result<std::string> get(const WebAddress& address);
  // [any thread] Cancels current and future requests.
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
  std::mutex mutex_;  // guards the members below
  std::shared_ptr<const net::TlsContext> context_;
  std::chrono::steady_clock::time_point loaded_;
};

}  // namespace pipit::web

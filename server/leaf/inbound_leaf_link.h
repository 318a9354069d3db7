// InboundLeafLink: a link that a leaf node has opened to this server.
//
//   INFO -> [TLS] -> CONNECT -> login (login.h) -> second INFO -> join()
//
// If the leaf node says that it is the hub, this server takes the part of the spoke.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "protocol/leaf/leaf_hello.h"
#include "server/auth/login.h"
#include "server/leaf/leaf_directory.h"
#include "server/leaf/leaf_link.h"
#include "transport/tls_stream.h"

namespace pipit {

class InboundLeafLink final : public LeafLink {
 public:
  // Makes the stream of a new link, which may call it back.
  using MakeStream = std::function<std::unique_ptr<net::ByteStream>(InboundLeafLink&)>;
  // [reactor] `by`: Wire::leaf, or Wire::leaf_websocket if the WebSocket is open.
  static void accept(Reactor& reactor, Wire by, const MakeStream& make);

  InboundLeafLink(Reactor& reactor, uint32_t slot, uint64_t number, Wire by);
  ~InboundLeafLink() override;

  // The stream that is going to be opened does TLS; then what it reports.
  void await_tls(net::TlsStream& tls) { tls_ = &tls; }
  void tls_hello();
  void tls_open(const net::TlsPeer* peer);

 private:
  void begin();
  void greet();
  proto::LeafInfo info() const;
  void on_connect(std::string_view json) override;
  std::string fault_of_connect() const;
  void ask(const std::shared_ptr<const LoginRequest>& request);
  void finish_login(const LoginRequest& request, const AuthResult& verdict);
  void welcome(const LoginGrant& grant);
  void take_limits();
  bool login_holds(const Settings& before) const;
  void settle_twin(const LeafDirectory::Leaf& joining);
  void refuse(std::string_view text, proto::CloseReason reason, std::string_view why = {});

  void on_error(std::string_view text) override;
  void on_loop() override;
  void on_late() override;
  void on_gone(std::string_view why) override;
  void on_end(int sys_errno, uint16_t code, std::string_view why) override;
  void on_settings(const Settings& before) override;
  void check_login() override;

  const Wire by_;
  net::TlsStream* tls_ = nullptr;         // the stream, until TLS has begun to protect it
  proto::LeafConnect connect_;            // without secrets once it has logged in
  LeafDirectory::Leaf leaf_;              // account: null until it has logged in
  std::unique_ptr<LoginDecision> login_;  // while it is being decided
  Credentials shown_;                     // at the login; secrets are replaced
  bool by_settings_ = false;              // see LoginGrant
  bool unnamed_ = false;                  // see LoginRequest
  bool greeted_ = false;
};

}  // namespace pipit

#include "server/leaf/inbound_leaf_link.h"

#include <chrono>
#include <utility>

#include "pipit_config.h"
#include "protocol/quote.h"
#include "protocol/writer.h"
#include "server/accounts/lower_limit.h"
#include "server/broker/ask_judges.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/config/version.h"
#include "server/https/host_port.h"
#include "server/leaf/leaf_certificate.h"
#include "server/leaf/link_id.h"

namespace pipit {

using proto::CloseReason;

namespace {

int64_t leaf_wall_ns() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::nanoseconds>(now).count();
}

// Rules of users may name a queue group, which is no matter between servers.
proto::LeafSubjects without_queues(const SubjectPermissions& rules) {
  proto::LeafSubjects subjects;
  for (const std::string& rule : rules.allow)
    subjects.allow.push_back(rule.substr(0, rule.find(' ')));
  for (const std::string& rule : rules.deny)
    if (rule.find(' ') == rule.npos) subjects.deny.push_back(rule);
  return subjects;
}

}  // namespace

void InboundLeafLink::accept(Reactor& reactor, Wire by, const MakeStream& make) {
  reactor.awake();
  const uint32_t slot = reactor.take_slot();
  const uint64_t number = reactor.broker().next_cid.fetch_add(1, std::memory_order_relaxed);
  auto link = std::make_unique<InboundLeafLink>(reactor, slot, number, by);
  std::unique_ptr<net::ByteStream> stream = make(*link);
  if (stream == nullptr) return reactor.give_back(slot);
  InboundLeafLink& opened = *link;
  reactor.add(std::move(link));
  opened.open(std::move(stream));
  if (!opened.closing()) opened.begin();
}

InboundLeafLink::InboundLeafLink(Reactor& reactor, uint32_t slot, uint64_t number, Wire by)
    : LeafLink(reactor, slot, number), by_(by) {
  admit(false);
}

InboundLeafLink::~InboundLeafLink() {
  if (leaf_.account != nullptr) broker_.leaves.leave(leaf_.link);
}

// ---- TLS: after the INFO, before it, or as the leaf node likes.

void InboundLeafLink::begin() {
  if (tls_ == nullptr) return greet();
  const TlsOptions& tls = reactor_.settings().options.leafnodes.tls;
  if (tls.handshake_first == TlsFirst::never && !tls_->begun()) return greet();
  expect_within(tls.handshake_first == TlsFirst::automatic && !tls_->begun()
                    ? tls.first_fallback_ns
                    : tls.handshake_timeout_ns());
}

void InboundLeafLink::tls_hello() {
  reactor_.awake();
  expect_within(reactor_.settings().options.leafnodes.tls.handshake_timeout_ns());
}

void InboundLeafLink::tls_open(const net::TlsPeer* peer) {
  reactor_.awake();
  tls_ = nullptr;
  if (peer != nullptr) {
    arrival().tls_version = peer->version;
    arrival().tls_cipher_suite = peer->cipher_suite;
    if (reactor_.settings().options.leafnodes.tls.verify_and_map)
      arrival().certificate = peer->certificate;
  }
  if (greeted_)
    expect_within(reactor_.settings().auth_timeout_ns(Wire::leaf));
  else
    greet();
}

proto::LeafInfo InboundLeafLink::info() const {
  const Settings& settings = reactor_.settings();
  const proto::Info& own = settings.tcp_info;
  proto::LeafInfo info;
  info.server_id = own.server_id;
  info.server_name = own.server_name;
  info.version = own.version;
  info.go = own.go;
  info.host = settings.options.leafnodes.host.empty() ? "0.0.0.0" : settings.options.leafnodes.host;
  info.port = broker_.leaves.port;
  info.api_level = own.api_level;
  info.headers = own.headers;
  info.max_payload = own.max_payload;
  info.jetstream = own.jetstream;
  info.domain = own.domain;
  info.client_id = shown_number(cid_);
  info.info_on_connect = true;
  info.leaf_urls = broker_.leaves.urls;
  info.tls_required = by_ == Wire::leaf && settings.options.leafnodes.tls.enabled();
  info.tls_verify = info.tls_required && settings.options.leafnodes.tls.verify;
  return info;
}

void InboundLeafLink::greet() {
  greeted_ = true;
  proto::LeafInfo first = info();
  first.nonce = arrival().nonce = make_nonce();
  std::string text;
  proto::write_leaf_info(text, first);
  if (tls_ != nullptr)
    tls_->greet(text);
  else
    send(text);
  expect_within(reactor_.settings().auth_timeout_ns(Wire::leaf));
}

// ---- Login.

std::string InboundLeafLink::fault_of_connect() const {
  if (!connect_.lang.empty()) return "attempted to connect to leaf node port";
  if (!connect_.gateway.empty())
    return "Rejecting connection from gateway " + proto::quoted(connect_.gateway) +
           " on the leafnode port";
  if (connect_.cluster.find(' ') != connect_.cluster.npos)
    return "cluster name cannot contain spaces or new lines";
  return connect_.cluster == "_" ? "cluster name is reserved" : "";
}

void InboundLeafLink::on_connect(std::string_view json) {
  if (joined() || login_ != nullptr || leaf_.account != nullptr) return LeafLink::on_connect(json);
  std::optional<proto::LeafConnect> read = proto::read_leaf_connect(json);
  if (!read) return refuse(proto::err::kAuthorization, CloseReason::protocol_violation);
  connect_ = std::move(*read);
  if (const std::string fault = fault_of_connect(); !fault.empty())
    return refuse(fault, CloseReason::protocol_violation);
  details().name = connect_.server_name;
  details().version = connect_.version;
  details().user = connect_.user;
  auto request = std::make_shared<LoginRequest>();
  proto::Connect& shown = request->connect;
  shown.user = std::exchange(connect_.user, {});
  shown.password = std::exchange(connect_.password, {});
  shown.auth_token = std::exchange(connect_.token, {});
  shown.nkey = std::exchange(connect_.nkey, {});
  shown.jwt = std::exchange(connect_.jwt, {});
  shown.signature = std::exchange(connect_.signature, {});
  shown.proxy_signature = std::exchange(connect_.proxy_signature, {});
  // A name alone is sent as a token, too.
  if (shown.auth_token == shown.user) shown.auth_token.clear();
  if (!name_by_certificate(reactor_.settings(), by_, std::exchange(arrival().certificate, {}),
                           shown))
    return refuse(proto::err::kAuthorization, CloseReason::auth_violation,
                  "its certificate names no user");
  shown.name = connect_.server_name;
  shown.version = connect_.version;
  request->nonce = of_arrival(&Arrival::nonce);
  request->cid = cid_;
  request->reactor = reactor_.index();
  request->wire = by_;
  request->host = stream().peer().host;
  request->port = stream().peer().port;
  ask(request);
}

void InboundLeafLink::ask(const std::shared_ptr<const LoginRequest>& request) {
  const LoginDecision decision =
      ask_judges(reactor_, {cid_, slot_, reactor_.index()}, request,
                 [](Endpoint& link, const LoginRequestRef& asked, const AuthResult* verdict) {
                   auto& waiting = static_cast<InboundLeafLink&>(link);
                   if (verdict != nullptr)
                     waiting.finish_login(*asked, *verdict);
                   else
                     waiting.ask(asked);
                 });
  AuthResult verdict;
  if (decision.settle(verdict)) return finish_login(*request, verdict);
  login_ = std::make_unique<LoginDecision>(decision);
  hold(kHoldAuth);
}

void InboundLeafLink::refuse(std::string_view text, CloseReason reason, std::string_view why) {
  if (!why.empty()) say(LogLevel::error, "authentication error: " + std::string(why));
  fail(text, reason);
}

void InboundLeafLink::finish_login(const LoginRequest& request, const AuthResult& verdict) {
  using Kind = AuthResult::Kind;
  if (closing_) return;
  login_.reset();
  if (verdict.kind == Kind::undecided) return drop(verdict.reason, CloseReason::auth_timeout);
  if (verdict.kind == Kind::proxy_trusted) {
    auto behind = std::make_shared<LoginRequest>(request);
    behind->proxy = verdict.proxy;
    return ask(behind);
  }
  const LoginGrant& grant = verdict.grant;
  const proto::Connect& shown = request.connect;
  if (verdict.kind != Kind::accepted || (grant.proxy_required && request.proxy.empty())) {
    // A name without a password may be a token, which monitoring must not show.
    if (verdict.kind != Kind::proxy_not_trusted && verdict.guess && !request.unnamed())
      broker_.incidents.login_failed(request.host, shown.password.empty() ? "" : shown.user,
                                     broker_.wall_ns(reactor_.now_ns()));
    return refuse(proto::err::kAuthorization, CloseReason::auth_violation, verdict.reason);
  }
  const auto mask = [](const std::string& secret) { return secret.empty() ? "" : "a secret"; };
  shown_ = {shown.user, mask(shown.password), mask(shown.auth_token), shown.nkey};
  by_settings_ = grant.by_settings;
  unnamed_ = request.unnamed();
  welcome(grant);
}

void InboundLeafLink::welcome(const LoginGrant& grant) {
  const Options& options = reactor_.settings().options;
  const std::string& min = options.leafnodes.min_version;
  const bool too_old = !min.empty() && parse_version(connect_.version) < parse_version(min);
  details().user = grant.user;
  details().proof = grant.proof;
  details().expires_ns =
      grant.expires_ns == 0
          ? 0
          : std::max<int64_t>(reactor_.now_ns() + grant.expires_ns - leaf_wall_ns(), 1);
  set_own_limits(grant.limits);
  const uint32_t cluster =
      broker_.leaves.enter_cluster(connect_.cluster, broker_.accounts.get(grant.account));
  enter_as(link_id(cid_, cluster, connect_.is_hub), grant.account);
  take_limits();
  const AccountLimits limits = broker_.limits_of(account());
  leaf_ = {connect_.server_id,
           connect_.server_name,
           connect_.cluster,
           connect_.account,
           nullptr,
           {cid_, slot_, reactor_.index()}};
  LeafDirectory::Leaf joining = leaf_;
  joining.account = &account();
  if (!too_old) settle_twin(joining);
  if (!too_old && !broker_.leaves.join(joining, limits.max_leafnodes))
    return refuse(proto::err::kMaxAccountConnections, CloseReason::max_account_connections);
  if (!too_old) leaf_ = std::move(joining);

  Permissions rights;
  if (grant.rights != nullptr) rights = grant.rights->permissions();
  proto::LeafInfo second = info();
  second.connect_info = true;
  second.max_payload = max_taken();
  second.remote_account = account().name;
  second.account_is_system = account().name == reactor_.settings().system_account();
  second.import_rules = without_queues(rights.subscribe);
  second.export_rules = without_queues(rights.publish);
  // Who may only answer requests may send nothing: answers go to inboxes, which a hub does not announce.
  if (rights.max_responses != 0 && second.export_rules.allow.empty())
    second.export_rules.deny.assign(1, ">");
  std::string text;
  proto::write_leaf_info(text, second);
  admit(true);
  stream().trust();
  send(text);
  if (too_old)
    return refuse("connection rejected since minimum version required is " + proto::quoted(min),
                  CloseReason::client_closed);

  SubjectPermissions sent{second.import_rules.allow, second.import_rules.deny};
  SubjectPermissions taken{second.export_rules.allow, second.export_rules.deny};
  sent.deny.insert(sent.deny.end(), connect_.deny_publish.begin(), connect_.deny_publish.end());
  if (connect_.is_hub) {
    keep_apis_apart(sent);
    keep_apis_apart(taken);
  }
  say(LogLevel::info, "Leafnode connection created for account: " + account().name + " (" +
                          join_host_port(stream().peer().host, stream().peer().port) + ", " +
                          proto::quoted(connect_.server_name) + ")");
  join({connect_.server_name, connect_.headers && reactor_.settings().tcp_info.headers, 0},
       LeafRules(std::move(sent), std::move(taken), true),
       options.leafnodes.isolate || connect_.isolate);
}

// The connection before may still stand when a leaf node comes back, also as a new process with another id. So the newer
// one wins.
void InboundLeafLink::settle_twin(const LeafDirectory::Leaf& joining) {
  const std::optional<LeafDirectory::Leaf> twin = broker_.leaves.twin_of(joining);
  if (!twin) return;
  if (twin->server_id != joining.server_id)
    say(LogLevel::warning,
        "two leaf nodes are called " + proto::quoted(joining.server_name) + ": " +
            joining.server_id + " replaces " + twin->server_id +
            ". If both run, they replace each other until one has another server_name");
  broker_.leaves.leave(twin->link);
  Reactor& home = *broker_.reactors[twin->link.reactor];
  home.mailbox().post([&home, link = twin->link] {
    if (auto* const old = static_cast<LeafLink*>(home.find(link)))
      old->fail(kDuplicateLeaf, CloseReason::client_closed);
  });
}

// ---- Its life.

void InboundLeafLink::on_error(std::string_view text) {
  say(LogLevel::error, "Leafnode Error " + proto::quoted(text.substr(0, 400)));
}

void InboundLeafLink::on_loop() {
  fail("Loop detected for leafnode account=" + proto::quoted(account().name) +
           ". Delaying attempt to reconnect for 30s",
       CloseReason::client_closed);
}

void InboundLeafLink::on_late() {
  const TlsOptions& tls = reactor_.settings().options.leafnodes.tls;
  if (tls_ != nullptr && !greeted_ && !tls_->begun() && tls.handshake_first == TlsFirst::automatic)
    return greet();
  if (tls_ != nullptr)
    return drop("TLS handshake error: timeout", CloseReason::tls_handshake_error);
  refuse(proto::err::kAuthTimeout, CloseReason::auth_timeout);
}

void InboundLeafLink::on_end(int sys_errno, uint16_t code, std::string_view why) {
  if (tls_ != nullptr && !closing_) {
    say(LogLevel::error, "TLS handshake error: " + std::string(why));
    return drop(why, CloseReason::tls_handshake_error);
  }
  LeafLink::on_end(sys_errno, code, why);
}

void InboundLeafLink::on_gone(std::string_view why) {
  if (login_ != nullptr) login_->abandon();
  if (leaf_.account == nullptr) return;
  broker_.leaves.leave(leaf_.link);
  say(LogLevel::info, "Leafnode connection closed: " + std::string(why) +
                          " - Remote: " + leaf_.server_name + ", Account: " + account().name);
}

void InboundLeafLink::take_limits() {
  limit_payload(lower_limit(broker_.limits_of(account()).max_payload, own_limits().max_payload));
}

// Whether its login would have the same result with the present settings.
bool InboundLeafLink::login_holds(const Settings& before) const {
  const Settings& now = reactor_.settings();
  if (!by_settings_) {
    const LoginProof* const proof = details_->proof.get();
    return (!unnamed_ ||
            before.authorization(by_).no_auth_user == now.authorization(by_).no_auth_user) &&
           broker_.has_account(account().name) && (proof == nullptr || proof->holds_with(now));
  }
  const Login was = before.login(by_, shown_), is = now.login(by_, shown_);
  const auto rights = [](const Login& login) {
    return login.rights == nullptr ? Permissions() : login.rights->permissions();
  };
  return is.known && is.user == was.user && is.secret == was.secret &&
         is.key.has_value() == was.key.has_value() && is.account == was.account &&
         is.proxy_required == was.proxy_required && rights(is) == rights(was);
}

// A leaf node learns its permissions when it connects, and comes back at once. So it is closed if its login has changed.
void InboundLeafLink::on_settings(const Settings& before) {
  if (joined() && reactor_.settings().login_version != before.login_version && !login_holds(before))
    return drop("its login is checked again after a reload", CloseReason::client_closed);
  if (joined()) take_limits();
  LeafLink::on_settings(before);
}

void InboundLeafLink::check_login() {
  if (joined()) take_limits();
  if (closing_ || details_ == nullptr || details_->proof == nullptr) return;
  const LoginProof::State state = details_->proof->now(leaf_wall_ns());
  if (state.holds) return;
  if (state.error.empty())
    drop(proto::reason_text(state.reason), state.reason);
  else
    fail(state.error, state.reason);
}

}  // namespace pipit

#include "server/parts/tokens/callout/callout.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "protocol/json_reader.h"
#include "protocol/json_writer.h"
#include "protocol/quote.h"
#include "server/accounts/certificate_names.h"
#include "server/accounts/tokens/jwt.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/crypto/nkey.h"
#include "server/parts/tokens/jwt/user_terms.h"

namespace pipit {
namespace {

constexpr std::string_view kKeyHeader = "Nats-Server-Xkey";

// Go's encoder leaves empty fields out.
void field_unless_empty(proto::JsonWriter& w, std::string_view name, const std::string& text) {
  if (!text.empty()) w.field(name, text);
}
void field_unless_empty(proto::JsonWriter& w, std::string_view name,
                        const std::vector<std::string>& list) {
  if (list.empty()) return;
  w.key(name).begin_array();
  for (const std::string& text : list) w.value(text);
  w.end_array();
}

struct ServiceSays {  // "nats" of the token that the service signs
  std::string jwt, error, issuer_account;
};
constexpr proto::JsonField<ServiceSays> kServiceSaysFields[] = {
    {"jwt", [](proto::JsonReader& json, ServiceSays& out) { json.read(out.jwt); }},
    {"error", [](proto::JsonReader& json, ServiceSays& out) { json.read(out.error); }},
    {"issuer_account",
     [](proto::JsonReader& json, ServiceSays& out) { json.read(out.issuer_account); }},
};
constexpr proto::JsonShape<ServiceSays> kServiceSays{"AuthorizationResponse", kServiceSaysFields};

Error violation(std::string text) {
  return {Errc::denied, 0, "auth_callout", "auth callout: " + std::move(text)};
}

}  // namespace

struct Callout::Asked {
  Question question;
  LoginDecision decision;
  Weigh weigh;
  std::shared_ptr<LoginAnswers> answers;  // posts results to the reactor
  Mailbox& reactor;
  std::string user_key = {};  // generated per request; the response must name it
};

void Callout::ask(Question question, const LoginDecision& decision, Weigh weigh) {
  Mailbox& reactor = broker_.reactors[question.request->reactor]->mailbox();
  decision.note_callout(question.account);
  const auto asked = std::make_shared<Asked>(
      Asked{std::move(question), decision, std::move(weigh), Logins::of(broker_).answers, reactor});
  thread_.post([this, asked] { compose(asked); });
}

void Callout::keep_out(Permissions& permissions, bool is_service) {
  permissions.publish.deny.emplace_back(CalloutClient::kRequests);
  if (is_service) return;
  const std::string inboxes = std::string(CalloutClient::kInboxes) + ">";
  permissions.publish.deny.push_back(inboxes);
  permissions.subscribe.deny.insert(permissions.subscribe.deny.end(),
                                    {std::string(CalloutClient::kRequests), inboxes});
}

// [the thread]
void Callout::compose(const AskedRef& asked) {
  if (asked->decision.over()) return;
  const Question& question = asked->question;
  const Settings& now = *question.settings;
  const LoginRequest& request = *question.request;
  const proto::Connect& given = request.connect;
  asked->user_key = nkey::KeyPair::create(nkey::Kind::user).public_text();

  jwt::Claims claims;
  claims.type = jwt::kAuthorizationRequest;
  claims.subject = question.subject;
  claims.audience = "nats-authorization-request";
  claims.expires =
      jwt::unix_seconds() + std::max<int64_t>(now.auth_timeout_ns(request.way) / kNsPerSecond, 1);
  claims.nats.clear();
  proto::JsonWriter w(claims.nats);
  const proto::Info info = now.info(request.way);
  w.begin_object().key("server_id").begin_object();
  w.field("name", info.server_name).field("host", info.host).field("id", info.server_id);
  w.field("version", info.version);
  field_unless_empty(w, "cluster", info.cluster);
  field_unless_empty(w, "tags", now.options.server_tags);
  if (!question.xkey.empty()) w.field("xkey", broker_.curve_key->public_text());
  w.end_object();
  w.field("user_nkey", asked->user_key);

  w.key("client_info").begin_object();
  w.field("host", request.host).field("id", request.cid);
  field_unless_empty(w, "user",
                     !given.nkey.empty()         ? given.nkey
                     : !given.user.empty()       ? given.user
                     : !question.user.empty()    ? question.user
                     : !given.auth_token.empty() ? std::string("[REDACTED]")
                                                 : std::string());
  field_unless_empty(w, "name", given.name);
  field_unless_empty(w, "tags", question.tags);
  field_unless_empty(w, "name_tag", question.name);
  if (request.way.protocol == Protocol::leaf)
    w.field("kind", "Leafnode");
  else
    w.field("kind", "Client").field("type", client_type(request.way));
  if (request.way.protocol == Protocol::mqtt) field_unless_empty(w, "mqtt_id", given.name);
  if (!given.signature.empty()) field_unless_empty(w, "nonce", request.nonce);
  w.end_object();

  // MQTT has one field for a password, a token and a JWT.
  const bool is_mqtt = request.way.protocol == Protocol::mqtt;
  const std::string& password =
      is_mqtt && given.password.empty() ? given.auth_token : given.password;
  const std::string& token = is_mqtt ? password : given.auth_token;
  const std::string& user_jwt = !question.jwt.empty()                   ? question.jwt
                                : is_mqtt && jwt::decode_user(password) ? password
                                                                        : given.jwt;
  w.key("connect_opts").begin_object();
  for (const auto& [name, text] :
       {std::pair("jwt", &user_jwt), std::pair("nkey", &given.nkey),
        std::pair("sig", &given.signature), std::pair("auth_token", &token),
        std::pair("user", &given.user), std::pair("pass", &password),
        std::pair("name", &given.name), std::pair("lang", &given.lang),
        std::pair("version", &given.version)})
    field_unless_empty(w, name, *text);
  w.field("protocol", given.protocol).end_object();

  if (!request.tls_version.empty()) {
    w.key("client_tls").begin_object();
    w.field("version", request.tls_version).field("cipher", request.tls_cipher_suite);
    if (!request.chain.empty()) {
      w.key("verified_chains").begin_array().begin_array();
      for (const std::string& certificate : request.chain) w.value(pem_certificate(certificate));
      w.end_array().end_array();
    } else if (!request.certificate.empty()) {
      w.key("certs").begin_array().value(pem_certificate(request.certificate)).end_array();
    }
    w.end_object();
  }
  w.end_object();

  std::string payload = jwt::encode(claims, *broker_.server_key, jwt::unix_seconds()), headers;
  if (!question.xkey.empty()) {
    payload = broker_.curve_key->seal(payload, *nkey::parse_public(question.xkey));
    headers = "NATS/1.0\r\n" + std::string(kKeyHeader) + ": " + broker_.curve_key->public_text() +
              "\r\n\r\n";
  }
  asked->answers->post(asked->reactor, [this, asked, headers, payload] {
    if (!asked->decision.over()) send(asked, headers, payload);
  });
}

// [the reactor]
void Callout::send(const AskedRef& asked, const std::string& headers, const std::string& payload) {
  const Question& question = asked->question;
  const uint16_t reactor = question.request->reactor;
  CalloutClient*& port = ports_[reactor][question.account];
  if (port == nullptr)
    port = &CalloutClient::open(
        *broker_.reactors[reactor], question.account,
        [this, reactor, account = question.account] { ports_[reactor].erase(account); });
  port->ask(headers, payload, question.settings->auth_timeout_ns(question.request->way),
            [this, asked](const std::string* body) {
              if (body == nullptr)
                return asked->decision.give_up("the service of the auth callout did not answer");
              thread_.post([this, asked, answer = *body] {
                const Result<Answer> opened = open(*asked, answer);
                if (opened)
                  asked->weigh(opened.value());
                else
                  asked->decision.deny(opened.error().text);
              });
            });
}

// [the thread] Returns the service's response, or why it is invalid.
Result<Callout::Answer> Callout::open(const Asked& asked, std::string_view answer) const {
  const std::string& xkey = asked.question.xkey;
  if (answer.empty()) return violation("refused without a reason");
  std::optional<std::string> opened;
  if (!xkey.empty() && !answer.starts_with("eyJ")) {
    opened = broker_.curve_key->open(answer, *nkey::parse_public(xkey));
    if (!opened) return violation("the response is not encrypted with xkey");
    answer = *opened;
  }
  const Result<jwt::Claims> signed_answer = jwt::decode(answer, jwt::kAuthorizationResponse);
  if (!signed_answer) return violation(signed_answer.error().text);
  const jwt::Claims& claims = signed_answer.value();
  // These texts appear in events, so they contain the words of nats-server.
  if (!jwt::holds_at(claims, jwt::unix_seconds()))
    return violation("the answer's claim is expired");
  if (claims.subject != asked.user_key)
    return violation("the auth callout response is not for expected user");
  if (claims.audience != broker_.server_id)
    return violation("the response is not for server " + broker_.server_id);
  ServiceSays says;
  proto::JsonReader json(claims.nats, false);
  json.read(says, kServiceSays);
  if (!json.fault().empty()) return violation(json.fault());
  if (!says.error.empty() && says.jwt.empty())
    return violation("the service says " + proto::quoted(says.error));
  if (!says.error.empty()) return violation("the answer has a user and an error");

  Result<jwt::UserClaims> user = jwt::decode_user(says.jwt);
  if (!user) return violation(user.error().text);
  for (const std::string_view token : {answer, std::string_view(says.jwt)})
    if (const auto allowed = jwt::check_algorithm(token, broker_.options.allowed_algorithms);
        !allowed)
      return violation(allowed.error().text);
  if (user.value().claims.subject != asked.user_key)
    return violation("the user JWT is for a different user");
  Answer out;
  out.user = std::move(user).value();
  out.signer = claims.issuer;
  out.issuer_account = std::move(says.issuer_account);
  return out;
}

}  // namespace pipit

#include "server/parts/tokens/claims_service.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "server/auth/logins.h"
#include "server/broker/broker.h"
#include "server/broker/link_id.h"
#include "server/broker/reactor.h"
#include "server/parts/jetstream/js_host.h"
#include "server/parts/tokens/jwt/operator_mode.h"

namespace pipit {

ClaimsService::ClaimsService(Broker& broker)
    : broker_(broker),
      requests_(*claims_of(broker), broker.options.operators, broker.settings()->system_account()),
      hub_(*claims_of(broker), broker.options.operators.resolver, link_to_hub()) {
  PIPIT_ASSERT(claims_of(broker) != nullptr);
  JsHost& host = JsHost::open(*broker.reactors[0], broker.settings()->system_account());
  host.take_in(*this);
  host_ = &host;
  for (const char* subject :
       {"$SYS.REQ.CLAIMS.*", "$SYS.REQ.ACCOUNT.*.CLAIMS.*", "$SYS.ACCOUNT.*.CLAIMS.UPDATE"})
    host.subscribe(subject, "", *this);
  if (!jwt::has_directory(broker.options.operators.resolver)) return;
  host.subscribe(hub_.inbox() + '*', "", *this);
  claims_of(broker)->learn_from(hub_);
}

jwt::HubAccounts::Link ClaimsService::link_to_hub() {
  jwt::HubAccounts::Link link;
  link.configured = [this] {
    const std::shared_ptr<const Settings> settings = broker_.settings();
    return std::ranges::any_of(settings->options.leafnodes.remotes, [&](const LeafRemote& remote) {
      return !remote.disabled && remote.account == settings->system_account();
    });
  };
  link.publish = [this](std::string subject, std::string reply, std::string body) {
    Logins::of(broker_).answers->post(
        broker_.reactors[0]->mailbox(),
        [this, subject = std::move(subject), reply = std::move(reply), body = std::move(body)] {
          if (host_ != nullptr)
            host_->publish(
                {.subject = subject, .reply = reply, .payload = body, .by_server = true});
        });
  };
  link.inbox = "$SYS._INBOX." + broker_.server_id + ".claims.";
  link.system_account = broker_.settings()->system_account();
  return link;
}

bool ClaimsService::receive(const js::HostMessage& message) {
  if (message.subject.starts_with(hub_.inbox())) {
    // A status, such as "no responders", is not an answer of a resolver.
    if (message.headers.empty())
      claims_of(broker_)->post(
          [this, topic = std::string(message.subject.substr(hub_.inbox().size())),
           body = std::string(message.payload)] { hub_.take_answer(topic, body); });
    return true;
  }
  const bool is_own = message.reply.starts_with(hub_.inbox());
  const bool from_hub = (message.from & kOfHub) != 0;
  if (is_own || !requests_.takes(message.subject, from_hub)) return false;
  // The limits in a JWT that comes from a hub are meant for the hub, which may have far more storage.
  jwt::ServerStorage storage;
  if (const auto settings = broker_.settings(); !from_hub && settings->options.jetstream.enabled)
    storage = {settings->options.jetstream.max_memory_store,
               settings->options.jetstream.max_file_store};
  claims_of(broker_)->post([this, storage, subject = std::string(message.subject),
                            reply = std::string(message.reply),
                            body = std::string(message.payload)] {
    requests_.answer(subject, body, storage, [this, &reply](jwt::ClaimsRequests::Reply answer) {
      if (reply.empty()) return;
      const bool awaits = answer.confirms_change;
      std::function<void()> send = [this, reply, answer = std::move(answer)] {
        publish(reply, answer);
      };
      if (awaits)
        broker_.owner->await_accounts(send);
      else
        Logins::of(broker_).answers->post(broker_.reactors[0]->mailbox(), std::move(send));
    });
  });
  return true;
}

void ClaimsService::publish(std::string_view reply, const jwt::ClaimsRequests::Reply& answer) {
  if (host_ == nullptr) return;
  const std::string text =
      answer.with_server ? "{\"server\":" + stamp() + answer.text : answer.text;
  host_->publish({reply, {}, {}, text});
}

std::string ClaimsService::stamp() {
  const std::shared_ptr<const Settings> settings = broker_.settings();
  std::string text;
  proto::JsonWriter w(text);
  w.begin_object().field("name", settings->tcp_info.server_name);
  w.field("host", settings->tcp_info.host).field("id", broker_.server_id);
  w.field("ver", settings->tcp_info.version).field("jetstream", broker_.jetstream != nullptr);
  w.field("flags", 0).field("seq", ++seq_);
  w.field("time", proto::format_unix_ns(broker_.wall_ns(broker_.reactors[0]->now())));
  w.end_object();
  return text;
}

}  // namespace pipit

// Sets few fields of each public structure, as programs do. It has to compile without a warning under
// -Wall -Wextra, also if a later release has added fields.
#include <pipit/client.h>
#include <pipit/jetstream.h>
#include <pipit/key_value.h>
#include <pipit/server.h>

#include <cstddef>

int main() {
  const pipit::ClientOptions client{.name = "program"};
  const pipit::User user{"ann", "secret", {}, {}};
  const pipit::Options options{.host = "127.0.0.1"};
  const pipit::TlsCertificate certificate{.cert_file = "site.pem"};
  const pipit::TlsOptions tls{.ca_file = "ca.pem"};
  const pipit::WebsocketOptions websocket{.port = 8080};
  const pipit::JetStreamOptions jetstream{.enabled = true};
  const pipit::Authorization authorization{.user = "ann"};
  const pipit::AccountOptions account{.name = "shop"};
  const pipit::StreamExport stream_export{.subject = "news.>"};
  const pipit::ServiceImport service_import{.account = "shop", .subject = "orders"};
  const pipit::SubjectPermissions permissions{.allow = {"news.>"}};
  const pipit::StreamConfig stream{.name = "NEWS"};
  const pipit::ConsumerConfig consumer{.name = "worker"};
  const pipit::PublishOptions publish{.id = "1"};
  const pipit::BucketConfig bucket{.bucket = "lamps"};
  const pipit::WatchOptions watch{.keys = {"lamp.*"}};
  const size_t names = client.name.size() + user.name.size() + options.host.size() +
                       certificate.cert_file.size() + tls.ca_file.size() + websocket.host.size() +
                       jetstream.domain.size() + authorization.user.size() + account.name.size() +
                       stream_export.subject.size() + service_import.subject.size() +
                       permissions.allow.size() + stream.name.size() + consumer.name.size() +
                       publish.id.size() + bucket.bucket.size() + watch.keys.size();
  return names > 0 ? 0 : 1;
}

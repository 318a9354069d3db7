// Uses what the C++ headers of 0.5.0 declare or promise beyond api.cc to api-8.cc: four OpenID
// settings with their keys, JetStream::request(), PEM text, a reload that keeps the run mode, and a
// drain that waits for a reader. It runs the command openssl.
// Do not change it: each later release must build it without a warning, and it must print "ok".
#include <pipit/await.h>
#include <pipit/connect.h>
#include <pipit/jetstream.h>
#include <pipit/server.h>

#include <cstdio>
#include <cstdlib>
#include <future>
#include <thread>

static_assert(PIPIT_VERSION_NUMBER >= 500);

using namespace std::chrono_literals;
using pipit::Errc;
using Strings = std::vector<std::string>;

namespace {

// After an error, value() prints it and aborts.
void check(bool good, const char* what, int line) {
  if (good) return;
  std::fprintf(stderr, "api-9.cc:%d: failed: %s\n", line, what);
  std::_Exit(1);
}
#define CHECK(...) check(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)

bool fails(const auto& result, Errc code) { return !result && result.error().code == code; }
bool has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

void settings() {
  const pipit::OpenIdProvider plain, set = pipit::parse_options(R"(authorization { openid {
    issuer: login, audience: chat, secret: "a shared secret of thirty-two bytes or more", audience_claims: [azp, aud]
    connection_types: [WEBSOCKET], max_msgs_per_second: 10, max_bytes_per_second: 2000 } })")
                                               .value()
                                               .authorization.openid.at(0);
  CHECK(plain.connection_types.empty() && plain.audience_claims == Strings{"aud"});
  CHECK(plain.max_msgs_per_second == -1 && plain.max_bytes_per_second == -1);
  CHECK(set.connection_types == Strings{"WEBSOCKET"} &&
        set.audience_claims == Strings{"azp", "aud"});
  CHECK(set.max_msgs_per_second == 10 && set.max_bytes_per_second == 2000);

  const auto polled = pipit::Server::create({.dont_listen = true, .reactors = 0}).value();
  polled->start().value();
  polled->reload(pipit::parse_options("max_payload: 2000").value()).value();
  CHECK(polled->poll() && polled->client_port() == 0);
}

struct Task {
  struct promise_type {
    Task get_return_object() { return {}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::abort(); }
  };
};
Task list_streams(pipit::JetStream js, std::promise<std::string> names) {
  names.set_value((co_await pipit::request(js, "STREAM.NAMES", "{}")).value());
}

void requests(pipit::Server& server) {
  const auto client = server.connect().value();
  pipit::JetStream js(*client, 20s);
  const pipit::Result<std::string> missing = js.request("STREAM.INFO.LOG");
  CHECK(fails(missing, Errc::not_found) && missing.error().api_error == 10059);
  CHECK(has(js.request("STREAM.CREATE.LOG", R"({"name":"LOG","subjects":["log.*"]})").value(),
            "log.*"));
  CHECK(fails(js.request("CONSUMER.MSG.NEXT.LOG.all"), Errc::invalid_argument) &&
        fails(js.request("DIRECT.GET.LOG"), Errc::invalid_argument));
  std::promise<std::string> called, awaited;
  std::future<std::string> answers[] = {called.get_future(), awaited.get_future()};
  js.request("STREAM.NAMES", "",
             [names = std::move(called)](pipit::Result<std::string> json) mutable {
               names.set_value(json.value());
             })
      .value();
  list_streams(js, std::move(awaited));
  for (auto& each : answers)
    CHECK(each.wait_for(20s) == std::future_status::ready && has(each.get(), "\"LOG\""));
}

void drains(pipit::Server& server) {
  const auto asker = server.connect().value(), worker = server.connect().value();
  pipit::SyncSubscription replies = asker->subscribe_sync("replies").value(),
                          questions = worker->subscribe_sync("questions").value();
  worker->flush(20s).value();
  asker->publish("nobody", "", "replies").value();
  CHECK(replies.next(20s).value()->status() == "503");
  for (int n = 0; n < 10; ++n) asker->publish("questions", "", "replies").value();
  asker->flush(20s).value();
  std::thread reader([&] {
    while (const auto question = questions.next(20s)) {
      std::this_thread::sleep_for(10ms);
      worker->respond(**question, "yes").value();
    }
  });
  CHECK(replies.next(20s).value()->payload == "yes");
  worker->drain(20s).value();
  reader.join();
  for (int n = 1; n < 10; ++n) CHECK(replies.next(20s).value()->payload == "yes");
}

pipit::TlsCertificate new_certificate() {
  FILE* const openssl = popen(
      "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj "
      "/CN=api-9"
      " -addext subjectAltName=IP:127.0.0.1 2>/dev/null",
      "r");
  CHECK(openssl);
  std::string text(8000, ' ');
  text.resize(std::fread(text.data(), 1, text.size(), openssl));
  const size_t middle = text.find("-----BEGIN CERTIFICATE");
  CHECK(pclose(openssl) == 0 && middle != std::string::npos);
  return {.cert_file = text.substr(middle), .key_file = text.substr(0, middle)};
}

void certificates() {
  const pipit::TlsCertificate first = new_certificate(), second = new_certificate();
  pipit::Options options{.host = "127.0.0.1",
                         .port = -1,
                         .tls = {.certificates = {first}, .timeout_ns = 20 * pipit::kNsPerSecond}};
  const auto server = pipit::Server::create(options).value();
  server->start().value();
  const auto presents = [&](const pipit::TlsCertificate& trusted) {
    const pipit::ConnectOptions own{
        .tls = {.ca_file = trusted.cert_file, .timeout_ns = 20 * pipit::kNsPerSecond},
        .timeout = 20s};
    return pipit::connect("tls://127.0.0.1:" + std::to_string(server->client_port()), own).ok();
  };
  options.tls.certificates = {{first.cert_file, second.key_file}};
  const pipit::Result<void> refused = server->reload(options);
  CHECK(!refused && has(refused.error().text, "(PEM text)") && !has(refused.error().text, "BEGIN"));
  CHECK(presents(first) && !presents(second));
  options.tls.certificates = {second};
  std::promise<void> reloaded;
  const std::future<void> applied = reloaded.get_future();
  server->reload(options, [done = std::move(reloaded)]() mutable { done.set_value(); }).value();
  CHECK(applied.wait_for(20s) == std::future_status::ready && presents(second) && !presents(first));
}

}  // namespace

int main() {
  settings();
  certificates();
  pipit::Options options{.dont_listen = true};
  options.jetstream.enabled = true;
  options.jetstream.store_dir = ":memory:";
  const auto server = pipit::Server::create(options).value();
  server->start().value();
  requests(*server);
  drains(*server);
  std::puts("ok");
}

// Uses everything that <pipit/asio.h> of 2026-12-28 declares. It is kept as it is: each later
// release has to build it without a warning, and it has to end with the line "ok".
#include <pipit/asio.h>
#include <pipit/service.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <thread>

#ifdef PIPIT_BOOST_ASIO
namespace asio = boost::asio;
#endif
using namespace std::chrono_literals;
using pipit::Errc, pipit::KeyValue, pipit::Message, pipit::ObjectInfo, pipit::ObjectStore,
    pipit::Result;
using Texts = std::vector<std::string>;

namespace {

std::string folder;

[[noreturn]] void give_up(const char* what, int line, const std::string& why = "") {
  std::fprintf(stderr, "api-4-asio.cc:%d: failed: %s %s\n", line, what, why.c_str());
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  std::_Exit(1);
}
#define CHECK(...) (static_cast<bool>(__VA_ARGS__) ? void() : give_up(#__VA_ARGS__, __LINE__))
#define MUST(...) must((__VA_ARGS__), #__VA_ARGS__, __LINE__)
template <class T>
T must(Result<T> result, const char* what, int line) {
  if (!result.ok()) give_up(what, line, result.error().text);
  if constexpr (!std::is_void_v<T>) return std::move(result).value();
}
// Each result gets a name, and options are variables, as await.h asks.
#define AWAIT(call, ...) MUST(co_await pipit::call(__VA_ARGS__, asio::use_awaitable))

pipit::Options without_disk() {
  pipit::Options options{.host = "127.0.0.1", .port = -1};
  options.jetstream = {.enabled = true, .store_dir = ":memory:"};
  return options;
}

asio::awaitable<void> messages(pipit::Server& server, pipit::Client& client) {
  auto echo = MUST(client.subscribe(
      "echo", [&](const pipit::MessageView& m) { MUST(client.respond(m, m.payload)); }));
  const Message reply = AWAIT(async_request, client, "echo", "hello", 10s);
  CHECK(reply->payload == "hello");
  AWAIT(async_drain, echo, 10s);
  auto service = MUST(pipit::Service::create(client, {.name = "idle", .version = "1.0.0"}));
  AWAIT(async_drain, service, 10s);
  auto feed = MUST(pipit::subscribe(client, "news"));
  MUST(client.publish("news", "one"));
  AWAIT(async_flush, client, 10s);
  const Message one = AWAIT(async_next, feed);
  const Result<Message> late = co_await pipit::async_next(feed, 10ms, asio::use_awaitable);
  CHECK(one->payload == "one" && !late.ok() && late.error().code == Errc::timeout);

  const pipit::ClientOptions options;
  const std::unique_ptr<pipit::Client> second = AWAIT(async_connect, server, options);
  AWAIT(async_flush, *second, 10s);
  const std::vector<pipit::ConnectionInfo> clients = AWAIT(async_connections, server);
  const std::vector<pipit::LeafnodeInfo> links = AWAIT(async_leafnodes, server);
  CHECK(clients.size() == 2 && links.empty());
  pipit::Options smaller = without_disk();
  smaller.reactors = 0, smaller.max_payload = 500'000;
  AWAIT(async_reload, server, smaller);
}

asio::awaitable<void> streams(pipit::JetStream& js) {
  pipit::StreamConfig config;
  config.name = "JOBS", config.subjects.push_back("jobs.*");
  AWAIT(async_create_stream, js, config);
  config.max_msgs = 10;
  AWAIT(async_update_stream, js, config);
  config.max_bytes = 10'000;
  AWAIT(async_create_or_update_stream, js, config);
  AWAIT(async_publish, js, "jobs.a", "one");
  const pipit::PubAck ack = AWAIT(async_publish, js, "jobs.a", "two");
  const pipit::StreamInfo info = AWAIT(async_stream, js, "JOBS");
  const pipit::StreamInfo same = AWAIT(async_stream_info, js, "JOBS");
  const std::vector<pipit::StreamInfo> all = AWAIT(async_streams, js);
  CHECK(ack.seq == 2 && info.config.max_bytes == 10'000 && same.messages == 2 && all.size() == 1);
  const pipit::StoredMessage one = AWAIT(async_message, js, "JOBS", 1);
  const pipit::StoredMessage two = AWAIT(async_get_message, js, "JOBS", 2);
  const pipit::StoredMessage last = AWAIT(async_last_message, js, "JOBS", "jobs.a");
  CHECK(one.payload == "one" && two.payload == "two" && last.seq == 2);

  pipit::ConsumerConfig worker;
  worker.name = "worker";
  AWAIT(async_create_consumer, js, "JOBS", worker);
  worker.max_deliver = 4;
  AWAIT(async_update_consumer, js, "JOBS", worker);
  const Message job = AWAIT(async_next, js, "JOBS", "worker", 10s);
  AWAIT(async_ack_and_wait, js, *job);
  const std::vector<Message> more = AWAIT(async_fetch, js, "JOBS", "worker", 1, 10s);
  CHECK(job->payload == "one" && more.size() == 1 && more[0]->payload == "two");
  const pipit::ConsumerInfo state = AWAIT(async_consumer, js, "JOBS", "worker");
  const pipit::ConsumerInfo again = AWAIT(async_consumer_info, js, "JOBS", "worker");
  const std::vector<pipit::ConsumerInfo> consumers = AWAIT(async_consumers, js, "JOBS");
  CHECK(state.acked_seq == 1 && again.config.max_deliver == 4 && consumers.size() == 1);
  AWAIT(async_delete_consumer, js, "JOBS", "worker");
  AWAIT(async_delete_message, js, "JOBS", 2);
  const uint64_t purged = AWAIT(async_purge, js, "JOBS");
  CHECK(purged == 1);
  AWAIT(async_delete_stream, js, "JOBS");
}

asio::awaitable<void> buckets(pipit::JetStream& js) {
  pipit::BucketConfig config;
  config.bucket = "lamps";
  AWAIT(async_create_bucket, js, config);
  config.history = 5;
  AWAIT(async_create_or_update_bucket, js, config);
  KeyValue lamps = AWAIT(async_open_bucket, js, "lamps");
  const Texts names = AWAIT(async_buckets, js);
  pipit::Feed<pipit::KeyValueEntry> changes = AWAIT(async_watch, lamps);
  const uint64_t first = AWAIT(async_create, lamps, "hall", "on");
  const pipit::KeyValueEntry change = AWAIT(async_next, changes, 10s);
  AWAIT(async_update, lamps, "hall", "off", first);
  AWAIT(async_put, lamps, "yard", "on");
  const pipit::KeyValueEntry now = AWAIT(async_get, lamps, "hall");
  CHECK(names == Texts{"lamps"} && change.key == "hall" && now.value == "off");
  AWAIT(async_erase, lamps, "hall");
  const std::vector<pipit::KeyValueEntry> history = AWAIT(async_history, lamps, "hall");
  const Texts keys = AWAIT(async_keys, lamps);
  const pipit::BucketInfo info = AWAIT(async_info, lamps);
  CHECK(history.size() == 3 && keys == Texts{"yard"} && info.values == 4);
  AWAIT(async_delete_bucket, js, "lamps");
}

asio::awaitable<void> objects(pipit::JetStream& js) {
  pipit::ObjectStoreConfig config;
  config.store = "maps";
  AWAIT(async_create_store, js, config);
  ObjectStore maps = AWAIT(async_open_store, js, "maps");
  const Texts names = AWAIT(async_stores, js);
  const std::string path = folder + "/object";
  std::string rest = "def", text;
  const ObjectStore::Source source = [&](std::span<char> room) -> Result<size_t> {
    return std::exchange(rest, "").copy(room.data(), room.size());
  };
  const ObjectStore::Sink sink = [&](std::string_view piece) -> Result<void> {
    text += piece;
    return {};
  };
  AWAIT(async_put_from, maps, "one", source);
  AWAIT(async_get_file, maps, "one", path);
  AWAIT(async_put_file, maps, "two", path);
  AWAIT(async_get_to, maps, "two", sink);
  const std::vector<ObjectInfo> list = AWAIT(async_list, maps);
  const pipit::ObjectStoreStatus status = AWAIT(async_status, maps);
  CHECK(names == Texts{"maps"} && text == "def" && list.size() == 2 && status.bytes > 6);
  AWAIT(async_delete_store, js, "maps");
}

asio::awaitable<void> everything(pipit::Server& server, bool& ended) {
  {
    const auto client = MUST(server.connect());
    pipit::JetStream js(*client, 10s);
    co_await messages(server, *client);
    co_await streams(js);
    co_await buckets(js);
    co_await objects(js);
  }
  AWAIT(async_lame_duck, server);
  AWAIT(async_stop, server);
  ended = true;
}

// The server runs on the io_context, which has no more work when it has stopped.
void on_the_io_context() {
  asio::io_context io;
  const std::shared_ptr<pipit::Server> server = MUST(pipit::serve(io, without_disk()));
  CHECK(server->client_port() > 0);
  bool ended = false;
  asio::co_spawn(io, everything(*server, ended), asio::detached);
  io.run_for(40s);
  CHECK(ended && io.stopped());
}

// Other tokens: a future, a handler with an executor, and its cancellation.
void on_threads_of_its_own() {
  asio::io_context io;
  const auto server = MUST(pipit::Server::create(without_disk()));
  MUST(server->start());
  const auto client = MUST(server->connect());
  auto feed = MUST(pipit::subscribe(*client, "news"));
  std::future<Result<void>> flushed = pipit::async_flush(*client, 10s, asio::use_future);
  CHECK(flushed.wait_for(20s) == std::future_status::ready && flushed.get().ok());

  const auto home = std::this_thread::get_id();
  std::string heard;
  const auto note = [&](Result<Message> got) {
    CHECK(std::this_thread::get_id() == home && (got.ok() || got.error().code == Errc::closed));
    heard += got.ok() ? got.value()->payload : "cancelled ";
  };
  asio::cancellation_signal cancel;
  pipit::async_next(feed,
                    asio::bind_cancellation_slot(cancel.slot(), asio::bind_executor(io, note)));
  cancel.emit(asio::cancellation_type::terminal);
  pipit::async_next(feed, asio::bind_executor(io, note));
  MUST(client->publish("news", "one"));
  io.run_for(10s);
  CHECK(heard == "cancelled one");
}

}  // namespace

int main() {
  folder = (std::filesystem::temp_directory_path() / "pipit-api-4-XXXXXX").string();
  if (::mkdtemp(folder.data()) == nullptr) return 2;
  on_the_io_context();
  on_threads_of_its_own();
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  std::puts("ok");
}

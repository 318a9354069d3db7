// Proves that object stores keep objects whole, leave no chunks and no half files behind, and say what went wrong.
#include "pipit/object_store.h"

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "pipit/server.h"
#include "protocol/base64.h"
#include "tests/server/streams_world.h"

namespace object_store_test {

using namespace pipit;
using namespace pipit::test;
namespace fs = std::filesystem;

std::string bytes_of(size_t size) {
  std::string bytes(size, '\0');
  for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(i * 7 + i / 251);
  return bytes;
}

std::string file_text(const fs::path& path) {
  std::ostringstream text;
  text << std::ifstream(path, std::ios::binary).rdbuf();
  return text.str();
}

auto files_in(const TempDir& folder) {
  return std::distance(fs::directory_iterator(folder.path()), fs::directory_iterator());
}

template <class T>
void check_error(const Result<T>& result, Errc code, std::string_view words = "") {
  REQUIRE(!result.ok());
  INFO(result.error().text);
  CHECK(result.error().code == code);
  CHECK(result.error().text.find(words) != std::string::npos);
}

// Starts a call with a callback that can only be moved.
template <class T>
std::future<Result<T>> launch(const std::function<Result<void>(Callback<void(Result<T>)>)>& start) {
  std::promise<Result<T>> promise;
  auto future = promise.get_future();
  good(start([promise = std::move(promise)](Result<T> result) mutable {
    promise.set_value(std::move(result));
  }));
  return future;
}
template <class T>
Result<T> outcome(std::future<Result<T>> future) {
  REQUIRE(future.wait_for(kLong) == std::future_status::ready);
  return future.get();
}
template <class T>
Result<T> called_back(const std::function<Result<void>(Callback<void(Result<T>)>)>& start) {
  return outcome(launch<T>(start));
}

struct Shelf {
  explicit Shelf(Options options = local_options(), ObjectStoreConfig config = {.store = "shelf"})
      : world(2, std::move(options)), store(good(ObjectStore::create_store(js, config))) {}
  uint64_t messages() { return good(js.stream("OBJ_shelf")).messages; }
  // Stores a description as another client would. `name` has 3 or 6 bytes, which base64 does not pad.
  void describe(const std::string& name, const std::string& members) {
    good(js.publish("$O.shelf.M." + proto::base64url_encode(name),
                    R"({"name":")" + name + "\"," + members + "}"));
  }

  StreamsWorld world;
  const std::unique_ptr<Client> client = world.client();
  JetStream js{*client, kLong};
  ObjectStore store;
  const TempDir folder;
  const std::string file = (folder.path() / "file").string();
};

TEST_CASE("objects: stores are created, opened, listed and deleted") {
  Shelf shelf(local_options(), {.store = "shelf", .description = "tools", .max_bytes = 1 << 20});
  JetStream& js = shelf.js;
  good(js.create_stream(stream_of("other", {"other"})));
  CHECK(good(ObjectStore::stores(js)) == std::vector<std::string>{"shelf"});
  ObjectStore again = good(ObjectStore::open(js, "shelf"));
  CHECK(again.store() == "shelf");
  CHECK(good(again.list()).empty());
  good(again.put("a", "abc"));
  const ObjectStoreStatus status = good(again.status());
  CHECK(status.config.description == "tools");
  CHECK(status.config.max_bytes == 1 << 20);
  CHECK(status.bytes > 3);
  check_error(ObjectStore::create_store(js, {.store = "shelf"}), Errc::conflict);
  check_error(ObjectStore::create_store(js, {.store = "a.b"}), Errc::invalid_argument);
  check_error(ObjectStore::open(js, "shelf", nullptr), Errc::invalid_argument);
  good(ObjectStore::delete_store(js, "shelf"));
  check_error(ObjectStore::open(js, "shelf"), Errc::not_found);
  // Only a request that nats.go does not send shows that the stream is missing.
  const Errc missing = chosen_way() == "least" ? Errc::denied : Errc::not_found;
  const char* const words = missing == Errc::denied ? "OBJ_shelf" : "stream";
  check_error(again.put("a", "abc"), missing, words);
  check_error(again.get("a"), missing, words);
  check_error(again.list(), Errc::not_found);
}

TEST_CASE("objects: each size is read as it was put, and replaces the chunks before it") {
  Shelf shelf;
  for (const size_t size : {0U, 1U, 999U, 1000U, 1001U, 100'000U, 0U, 2000U}) {
    const std::string data = bytes_of(size);
    const ObjectInfo info = good(shelf.store.put("a", data, {.chunk_size = 1000}));
    CHECK(info.size == size);
    CHECK(info.chunks == (size + 999) / 1000);
    CHECK(shelf.messages() == info.chunks + 1);
    CHECK(good(shelf.store.get("a")) == data);
    CHECK(good(shelf.store.get_file("a", shelf.file)).revision == info.revision);
    CHECK(file_text(shelf.file) == data);
  }
  CHECK(files_in(shelf.folder) == 1);
  good(shelf.store.put("a", "abc",
                       {.description = "d", .metadata = {{"k", "v"}}, .headers = {{"H", {"1"}}}}));
  const ObjectInfo info = good(shelf.store.info("a"));
  CHECK(info.digest == "SHA-256=ungWv48Bz-pBQUDeXa4iI7ADYaOWF3qctBD_YfIAFa0=");
  CHECK(info.description == "d");
  CHECK(info.metadata.at("k") == "v");
  CHECK(info.headers.at("H").at(0) == "1");
  good(shelf.store.erase("a"));
  CHECK(shelf.messages() == 1);
  check_error(shelf.store.erase("a"), Errc::not_found);
  check_error(shelf.store.erase("never"), Errc::not_found);
  check_error(shelf.store.info("a"), Errc::not_found);
  check_error(shelf.store.get("a"), Errc::not_found);
}

TEST_CASE("objects: any text is a name, and a watch reports each change") {
  Shelf shelf;
  const std::vector<std::string> names = {std::string("\0", 1), " \"\r\n", "*", "../a.b/>",
                                          "größe"};
  for (const std::string& name : names) good(shelf.store.put(name, name));
  for (const std::string& name : names) CHECK(good(shelf.store.get(name)) == name);
  check_error(shelf.store.put("", "x"), Errc::invalid_argument);
  check_error(shelf.store.put("\xff", "x"), Errc::invalid_argument, "UTF-8");
  // This name fits only into requests that nats.go does not send.
  check_error(shelf.store.put(std::string(5000, 'n'), "x"),
              chosen_way() == "least" ? Errc::denied : Errc::exhausted);
  CHECK(shelf.messages() == 2 * names.size());
  good(shelf.js.publish("$O.shelf.M.YmFk", "no JSON"));
  check_error(shelf.store.get("bad"), Errc::io, "its metadata cannot be read");

  std::vector<std::string> seen;
  Tally told;
  const auto note = [&](const std::string& text) {
    seen.push_back(text);
    told.add();
  };
  Subscription watch =
      good(shelf.store.watch({.on_current = [&] { note("current"); }}, [&](const ObjectInfo& info) {
        note(info.deleted ? "deleted " + info.name : info.name);
      }));
  REQUIRE(told.reaches(names.size() + 1));
  good(shelf.store.erase("*"));
  REQUIRE(told.reaches(names.size() + 2));
  watch.close();
  std::vector<std::string> expected = names;
  expected.insert(expected.end(), {"current", "deleted *"});
  CHECK(seen == expected);
  const auto list = good(shelf.store.list());
  REQUIRE(list.size() == names.size() - 1);
  CHECK(list.back().name == "größe");
}

TEST_CASE("objects: calls with a callback start at home, and report progress there") {
  Shelf shelf;
  const std::string data = bytes_of(300'000);
  const std::string original = shelf.folder.write("original", data).string();
  std::thread::id home;
  std::vector<uint64_t> steps;
  const OnProgress progress = [&](uint64_t bytes, uint64_t size) {
    steps.push_back(std::this_thread::get_id() == home && size == data.size() ? bytes : 0);
    return true;
  };
  std::promise<Result<ObjectInfo>> done;
  const auto or_fail = [&](Result<void> started) {
    if (!started.ok()) done.set_value(started.take_error());
  };
  Errc waiting = Errc::ok;
  good(ObjectStore::open(shelf.js, "shelf", [&](const Result<ObjectStore>& opened) {
    home = std::this_thread::get_id();
    const ObjectStore& store = opened.value();
    waiting = store.get("a").error().code;
    or_fail(store.put_file("a", original, {.on_progress = progress}, [&, store](auto) mutable {
      or_fail(store.get_file("a", shelf.file, {progress},
                             [&](Result<ObjectInfo> info) { done.set_value(std::move(info)); }));
    }));
  }));
  CHECK(good(outcome(done.get_future())).size == data.size());
  CHECK(waiting == Errc::invalid_argument);
  CHECK(steps == std::vector<uint64_t>{131'072, 262'144, 300'000, 131'072, 262'144, 300'000});
  CHECK(file_text(shelf.file) == data);

  ObjectStore& store = shelf.store;
  CHECK(good(called_back<std::string>(
            [&](auto then) { return store.get("a", std::move(then)); })) == data);
  good(called_back<void>([&](auto then) { return store.erase("a", std::move(then)); }));
  CHECK(good(called_back<std::vector<ObjectInfo>>([&](auto then) {
          return store.list(std::move(then));
        })).empty());
}

TEST_CASE("objects: a transfer is only a few chunks ahead of the other side") {
  Options options = local_options();
  if (by_socket()) options.max_pending = 4 << 20;  // a quarter of it may be under way
  Shelf shelf(options);
  constexpr size_t kChunk = 128 << 10, kChunks = 32;
  size_t given = 0;
  good(shelf.store.put_from("a", [&](std::span<char> room) -> Result<size_t> {
    // Nine: the window of 1 MiB, and the chunk that is read.
    CHECK(given <= (shelf.messages() + 9) * kChunk);
    given += room.size();
    return given > kChunks * kChunk ? 0 : room.size();
  }));
  if (by_socket()) {
    if (chosen_way() == "least") return;  // the server decides how much it pushes
    uint64_t pieces = 0;
    good(shelf.store.get_to("a", [&](std::string_view) {
      ++pieces;
      for (const ConsumerInfo& reader : good(shelf.js.consumers("OBJ_shelf")))
        CHECK(reader.delivered_seq <= pieces + 8);
      return Result<void>();
    }));
    return;
  }
  std::atomic<size_t> requests{0};
  const auto counter =
      subscribed(*shelf.client, "$JS.API.DIRECT.GET.>", [&](const MessageView&) { ++requests; });
  size_t taken = 0;
  good(shelf.store.get_to("a", [&](std::string_view) {
    good(shelf.client->flush(kLong));
    CHECK(requests <= ++taken + 1);
    return Result<void>();
  }));
  good(shelf.client->flush(kLong));
  CHECK(requests == kChunks);
}

TEST_CASE("objects: a put that fails leaves the old object and no chunks") {
  Shelf shelf(local_options(), {.store = "shelf", .max_bytes = 50'000});
  ObjectStore& store = shelf.store;
  good(store.put("a", "old"));
  const PutOptions cancelled{.chunk_size = 100,
                             .on_progress = [](uint64_t bytes, uint64_t) { return bytes < 5000; }};
  const std::string path = shelf.folder.write("data", bytes_of(9000)).string();
  check_error(store.put_file("a", path, cancelled), Errc::closed, "cancelled");
  CHECK(store.put_file("a", path, cancelled).error().cancelled);
  check_error(called_back<ObjectInfo>(
                  [&](auto then) { return store.put_file("a", path, cancelled, std::move(then)); }),
              Errc::closed, "cancelled");
  int calls = 0;
  const auto failing = [&](std::span<char> room) -> Result<size_t> {
    if (++calls < 5) return room.size();
    return Error{Errc::io, 5, "mine", "the tape is torn"};
  };
  check_error(store.put_from("a", failing, {.chunk_size = 100}), Errc::io, "tape");
  check_error(store.put_from("a", [](std::span<char> room) { return room.size() + 1; }),
              Errc::invalid_argument);
  check_error(store.put_from("a", nullptr), Errc::invalid_argument);
  check_error(store.put("a", bytes_of(90'000), {.chunk_size = 1000}), Errc::refused, "bytes");
  check_error(store.put_file("a", shelf.file), Errc::io, shelf.file);
  check_error(store.put_file("a", shelf.folder.path().string()), Errc::io);
  check_error(store.put_file("a", path + '\0'), Errc::invalid_argument);
  CHECK(good(store.get("a")) == "old");
  CHECK(shelf.messages() == 2);
}

TEST_CASE("objects: an object is erased from a store that is full") {
  Shelf shelf;
  good(shelf.store.put("a", bytes_of(5000)));
  StreamInfo stream = good(shelf.js.stream("OBJ_shelf"));
  stream.config.max_bytes = static_cast<int64_t>(stream.bytes) + 1;
  good(shelf.js.update_stream(stream.config));
  check_error(shelf.store.put("b", "x"), Errc::refused);
  good(shelf.store.erase("a"));
  CHECK(shelf.messages() == 1);
  good(shelf.store.put("b", "x"));
}

TEST_CASE("objects: a put keeps its chunks if another subscriber answers its description") {
  Shelf shelf;
  const Subscription other =
      good(shelf.client->subscribe("$O.shelf.M.*", [&](const MessageView& description) {
        (void)shelf.client->respond(description, "hello");
      }));
  // The stream may answer first.
  for (int round = 0; round < 20; ++round) {
    const std::string name = std::to_string(round);
    (void)shelf.store.put(name, "new");
    const Deadline deadline(kPatience);
    while (!shelf.store.info(name).ok()) REQUIRE_FALSE(deadline.passed());
    CHECK(good(shelf.store.get(name)) == "new");
  }
}

TEST_CASE("objects: of many puts of one name at a time, the chunks of one stay") {
  Shelf shelf;
  std::vector<std::future<Result<ObjectInfo>>> puts;
  for (char letter = 'a'; letter < 'i'; ++letter)
    puts.push_back(launch<ObjectInfo>([&](auto then) {
      return shelf.store.put("a", std::string(500, letter), {.chunk_size = 100}, std::move(then));
    }));
  for (auto& put : puts) good(outcome(std::move(put)));
  CHECK(shelf.messages() == 6);
  const std::string data = good(shelf.store.get("a"));
  CHECK(data == std::string(500, data.at(0)));
}

TEST_CASE("objects: a get that fails says why, and leaves the file as it was") {
  Options options = local_options();
  if (by_socket()) options.max_pending = 2 << 20;  // a quarter of it may be under way
  Shelf shelf(options);
  ObjectStore& store = shelf.store;
  const ObjectInfo info = good(store.put("abc", bytes_of(1000), {.chunk_size = 100}));
  uint64_t first_chunk = 100;
  // Over a socket, a small object has arrived whole before its first chunk is written.
  const auto keep_chunks_at_server = [&] {
    if (!by_socket()) return;
    first_chunk = 20'000;
    good(store.put("abc", bytes_of(2'000'000), {.chunk_size = 20'000}));
  };
  shelf.folder.write("file", "before");
  const auto fails = [&](Errc code, const char* words, const std::function<void()>& meanwhile) {
    const auto progress = [&](uint64_t bytes, uint64_t) {
      if (bytes == first_chunk && meanwhile) meanwhile();
      return code != Errc::closed;
    };
    check_error(store.get_file("abc", shelf.file, {progress}), code, words);
    if (meanwhile) return;
    check_error(called_back<ObjectInfo>([&](auto then) {
                  return store.get_file("abc", shelf.file, {progress}, std::move(then));
                }),
                code, words);
  };
  const std::string chunks = R"("chunks":10,"nuid":")" + info.id + "\",";
  SUBCASE("cancelled") { fails(Errc::closed, "cancelled", nullptr); }
  SUBCASE("a wrong digest") {
    shelf.describe("abc", chunks + R"("size":1000,"digest":"SHA-256=AAAA")");
    fails(Errc::io, "digest", nullptr);
  }
  SUBCASE("a wrong size") {
    shelf.describe("abc", chunks + R"("size":500,"digest":")" + info.digest + '"');
    fails(Errc::io, "size", nullptr);
  }
  SUBCASE("a missing chunk") {
    good(shelf.js.delete_message("OBJ_shelf", 4));
    fails(Errc::io, "missing", nullptr);
  }
  // A consumer that pushes has sent all chunks by then.
  if (chosen_way() != "least") SUBCASE("replaced") {
      keep_chunks_at_server();
      fails(Errc::conflict, "replaced", [&] { good(store.put("abc", "new")); });
    }
  if (chosen_way() != "least") SUBCASE("deleted") {
      keep_chunks_at_server();
      fails(Errc::not_found, "deleted", [&] { good(store.erase("abc")); });
    }
  if (!by_socket()) SUBCASE("the server stops") {
      fails(Errc::closed, "", [&] { shelf.world.world.server->stop(); });
    }
  SUBCASE("no place for the file") {
    check_error(store.get_file("abc", shelf.file + "/below"), Errc::io, "below");
    check_error(store.get_file("abc", shelf.folder.path().string()), Errc::io, "regular");
  }
  CHECK(file_text(shelf.file) == "before");
  CHECK(files_in(shelf.folder) == 1);
}

TEST_CASE("objects: a get follows links, and descriptions of other clients are not trusted") {
  Shelf shelf;
  ObjectStore other = good(ObjectStore::create_store(shelf.js, {.store = "other"}));
  good(other.put("far", "away"));
  good(shelf.store.put("kept", "data"));
  shelf.describe("one", R"("options":{"link":{"bucket":"other","name":"far"}})");
  shelf.describe("two", R"("options":{"link":{"bucket":"shelf","name":"one"}})");
  CHECK(good(shelf.store.get("two")) == "away");
  CHECK(good(shelf.store.info("two")).link_name == "one");
  CHECK(good(shelf.store.info("one")).link_store == "other");
  good(shelf.store.erase("one"));
  CHECK(good(other.get("far")) == "away");
  check_error(shelf.store.get("two"), Errc::not_found, "link");
  shelf.describe("one", R"("options":{"link":{"bucket":"shelf","name":"two"}})");
  check_error(shelf.store.get("two"), Errc::exhausted, "links");
  shelf.describe("all", R"("options":{"link":{"bucket":"other"}})");
  check_error(shelf.store.get("all"), Errc::invalid_argument, "whole store");
  shelf.describe("big", R"("size":99999999999,"chunks":1,"nuid":"x")");
  check_error(shelf.store.get("big"), Errc::exhausted, "too large");
  shelf.describe("any", R"("size":4,"chunks":1,"nuid":">")");
  check_error(shelf.store.get("any"), Errc::io, "id");
  good(shelf.store.erase("any"));
  CHECK(good(shelf.store.get("kept")) == "data");
}

TEST_CASE("objects: small limits, and a stream without direct gets, only make transfers slower" *
          needs_right_to_pull()) {
  Options options = local_options();
  options.max_payload = 4096;
  options.max_pending = 16'384;
  Shelf shelf(options);
  SUBCASE("as created") {}
  SUBCASE("without direct gets") {
    StreamConfig config = good(shelf.js.stream("OBJ_shelf")).config;
    config.allow_direct = false;
    config.max_msg_size = 2000;
    good(shelf.js.update_stream(config));
    shelf.store = good(ObjectStore::open(shelf.js, "shelf"));
  }
  const std::string data = bytes_of(60'000);
  const uint64_t chunks = good(shelf.store.put("a", data, {.chunk_size = 1 << 20})).chunks;
  std::vector<std::future<Result<std::string>>> gets;
  gets.reserve(8);
  for (int i = 0; i < 8; ++i)
    gets.push_back(
        launch<std::string>([&](auto then) { return shelf.store.get("a", std::move(then)); }));
  for (auto& get : gets) CHECK(good(outcome(std::move(get))) == data);
  check_error(shelf.store.put("a", "x", {.description = std::string(5000, 'd')}), Errc::exhausted);
  CHECK(shelf.messages() == chunks + 1);
}

TEST_CASE("objects: a user without a right is denied before anything changes" * in_process()) {
  Options options = local_options();
  for (const auto& [name, subject] : {std::pair{"chunks", "$O.shelf.C.>"},
                                      {"descriptions", "$O.shelf.M.>"},
                                      {"purge", "$JS.API.STREAM.PURGE.>"}}) {
    Permissions rights;
    rights.publish.deny = {subject};
    options.authorization.users.push_back({name, "secret", rights, {}});
  }
  Shelf shelf(options);
  good(shelf.store.put("a", "old"));
  for (const std::string user : {"chunks", "descriptions", "purge"}) {
    const auto client =
        good(shelf.world.world.server->connect({.user = user, .password = "secret"}));
    JetStream js(*client, kLong);
    ObjectStore store = good(ObjectStore::open(js, "shelf"));
    check_error(store.put("a", "new"), Errc::denied);
    if (user != "chunks") check_error(store.erase("a"), Errc::denied);
    CHECK(good(store.get("a")) == "old");
    CHECK(shelf.messages() == 2);
  }
}

TEST_CASE("objects: transfers end with their server or their client") {
  Shelf shelf;
  good(shelf.store.put("a", "old"));
  Tally begun;
  auto put = launch<ObjectInfo>([&](auto then) {
    const auto endless = [&](std::span<char> room) {
      begun.add();
      return room.size();
    };
    return shelf.store.put_from("a", endless, {.chunk_size = 10}, std::move(then));
  });
  REQUIRE(begun.reaches(3));
  if (!by_socket()) SUBCASE("the server stops") {
      shelf.world.world.server->stop();
      REQUIRE(put.wait_for(kLong) == std::future_status::ready);
      check_error(put.get(), Errc::closed);
    }
  SUBCASE("the client is closed") {
    shelf.client->close();
    CHECK(is_abandoned(put));  // the callback was only destroyed
    const auto client = shelf.world.client();
    JetStream js(*client, kLong);
    CHECK(good(good(ObjectStore::open(js, "shelf")).get("a")) == "old");
  }
  check_error(shelf.store.put("a", "new"), Errc::closed);
}

TEST_CASE("objects: an orderly stop removes the chunks of an unfinished put, and no others" *
          in_process()) {
  Shelf shelf;
  good(shelf.store.put("a", "old"));
  good(shelf.js.publish("$O.shelf.C.another", "a chunk of a put of another client"));
  Tally begun;
  const auto endless = [&](std::span<char> room) {
    begun.add();
    return room.size();
  };
  good(shelf.store.put_from("a", endless, {.chunk_size = 10}, [](const Result<ObjectInfo>&) {}));
  REQUIRE(begun.reaches(100));
  SUBCASE("the client is open") {}
  SUBCASE("the client was closed just before") { shelf.client->close(); }
  shelf.world.world.server->stop();

  ThreadsWorld again(1, shelf.world.with_streams(local_options()));
  const auto client = again.client();
  JetStream js(*client, kLong);
  CHECK(good(js.stream("OBJ_shelf")).messages == 3);
  CHECK(good(good(ObjectStore::open(js, "shelf")).get("a")) == "old");
}

TEST_CASE("objects: a program without a store keeps them at its hub" * in_process()) {
  Options hub = local_options();
  hub.leafnodes.host = "127.0.0.1";
  hub.leafnodes.port = -1;
  hub.jetstream.domain = "hub";
  hub.max_payload = 16'384;
  Shelf shelf(hub);
  Options front = local_options();
  front.max_payload = hub.max_payload;
  front.leafnodes.remotes = {
      {.urls = {"nats://127.0.0.1:" + std::to_string(shelf.world.world.server->leafnode_port())}}};
  front.default_js_domain = {{"$G", "hub"}};
  ThreadsWorld near(1, front);
  const auto client = near.client();
  JetStream js(*client, kLong);
  // The link needs a moment. The subjects of the new store may come even later, which a put has to allow for.
  const auto deadline = std::chrono::steady_clock::now() + kLong;
  while (!ObjectStore::open(js, "shelf") && std::chrono::steady_clock::now() < deadline)
    std::this_thread::yield();
  ObjectStore store = good(ObjectStore::create_store(js, {.store = "far"}));
  const std::string data = bytes_of(100'000);
  good(store.put("a", "old"));
  const ObjectInfo info = good(store.put("a", data));
  CHECK(good(store.get("a")) == data);
  CHECK(good(store.list()).size() == 1);
  CHECK(good(good(ObjectStore::open(shelf.js, "far")).get("a")) == data);
  CHECK(good(shelf.js.stream("OBJ_far")).messages == info.chunks + 1);
}

}  // namespace object_store_test

// The program of embedded_buckets.test.mjs: hosts a broker, has a bucket "lamps" of its own and follows it.
// It echoes what others write to "node.*", and reads "greeting" of a bucket whose name it finds in "open".
// It also copies each object of the store "inbox" to its store "copies", by way of a file.
// Its first line is its URL; it ends with its standard input.
//
//     embedded_buckets FOLDER
#include <pipit/client.h>
#include <pipit/key_value.h>
#include <pipit/object_store.h>
#include <pipit/server.h>

#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>

namespace {

void check(const pipit::Error& error) {
  std::fprintf(stderr, "%s: %s\n", error.where, error.text.c_str());
  std::exit(1);
}
template <class T>
T value_of(pipit::Result<T>&& result) {
  if (!result.ok()) check(result.error());
  return std::move(result).value();
}
void started(const pipit::Result<void>& result) {
  if (!result.ok()) check(result.error());
}

// Reads an object into `path`, and puts that file with the same name and the same attributes.
void copy_object(pipit::ObjectStore& from, pipit::ObjectStore& to, const pipit::ObjectInfo& object,
                 const std::string& path) {
  if (object.deleted) return started(to.erase(object.name, started));
  started(from.get_file(object.name, path, {}, [&to, object, path](auto read) {
    value_of(std::move(read));
    started(to.put_file(object.name, path, {object.description, object.metadata, object.headers},
                        [](auto put) { value_of(std::move(put)); }));
  }));
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  pipit::Options options;
  options.host = "127.0.0.1";
  options.port = -1;
  options.reactors = 2;
  options.jetstream.enabled = true;
  options.jetstream.store_dir = argv[1];
  const auto server = value_of(pipit::Server::create(options));
  started(server->start());
  const auto client = value_of(server->connect());
  pipit::JetStream js(*client);
  pipit::BucketConfig config;
  config.bucket = "lamps";
  config.history = 3;
  pipit::KeyValue lamps = value_of(pipit::KeyValue::create_bucket(js, config));
  value_of(lamps.put("hall", "off"));
  value_of(lamps.put("hall", "on"));
  const auto echo = [&lamps](const std::string& value) {
    const auto sent = lamps.put("echo", value, [](const pipit::Result<uint64_t>& revision) {
      if (!revision.ok()) check(revision.error());
    });
    if (!sent.ok()) check(sent.error());
  };
  const auto watch = value_of(lamps.watch({}, [&](const pipit::KeyValueEntry& entry) {
    if (entry.key.starts_with("node.")) return echo(entry.value);
    if (entry.key != "open") return;
    const auto opened =
        pipit::KeyValue::open(js, entry.value, [&](pipit::Result<pipit::KeyValue> bucket) {
          const auto asked =
              value_of(std::move(bucket))
                  .get("greeting", [&](pipit::Result<pipit::KeyValueEntry> greeting) {
                    echo(value_of(std::move(greeting)).value);
                  });
          if (!asked.ok()) check(asked.error());
        });
    if (!opened.ok()) check(opened.error());
  }));
  auto inbox = value_of(pipit::ObjectStore::create_store(js, {.store = "inbox"}));
  auto copies = value_of(pipit::ObjectStore::create_store(js, {.store = "copies"}));
  const auto objects = value_of(inbox.watch({}, [&](const pipit::ObjectInfo& object) {
    copy_object(inbox, copies, object, argv[1] + ("/copy" + std::to_string(object.revision)));
  }));
  std::printf("nats://127.0.0.1:%d\n", server->client_port());
  std::fflush(stdout);
  while (std::getchar() != EOF) {
  }
  client->close();
}

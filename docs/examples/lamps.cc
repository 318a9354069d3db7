// A bucket that remembers which lamps are on: here, or at the server whose URL is given.
#include <pipit/connect.h>
#include <pipit/key_value.h>
#include <pipit/server.h>

#include <cstdio>
#include <future>
#include <string>

int main(int argc, char** argv) {
  pipit::Options options;
  options.dont_listen = true;
  options.jetstream.enabled = true;
  options.jetstream.store_dir = "lamps";  // a folder; the values stay there
  auto server = argc > 1 ? nullptr : pipit::Server::create(options).value();
  if (server && !server->start()) return 1;
  const auto print = [](const pipit::Error& error) {
    (void)std::fprintf(stderr, "%s\n", error.text.c_str());
  };
  auto client =
      server ? server->connect({.on_error = print}) : pipit::connect(argv[1], {.on_error = print});
  if (!client) return 1;
  pipit::JetStream js(**client);
  pipit::BucketConfig config;
  config.bucket = "lamps";
  auto lamps = pipit::KeyValue::create_bucket(js, config);
  if (!lamps) return 1;
  std::promise<std::string> reported;
  pipit::WatchOptions changes;
  changes.updates_only = true;
  auto watch = lamps->watch(changes, [&](const pipit::KeyValueEntry& entry) {
    reported.set_value(entry.key + " is " + entry.value);
  });
  if (!watch || !lamps->put("hall", "on")) return 1;
  std::puts(reported.get_future().get().c_str());
  auto hall = lamps->get("hall");
  return hall && hall->value == "on" ? 0 : 1;
}

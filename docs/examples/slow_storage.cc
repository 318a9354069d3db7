// A worker thread writes each message to slow storage, while the server keeps serving its clients.
#include <pipit/server.h>

#include <chrono>
#include <cstdio>
#include <fstream>
#include <string>
#include <thread>

using namespace std::chrono_literals;

namespace {

void log_error(const pipit::Error& error) {
  (void)std::fprintf(stderr, "%s: %s\n", error.where, error.text.c_str());
}

void store_rows(pipit::SyncSubscription& rows, std::ofstream& file) {
  for (;;) {
    const auto row = rows.next(1s);
    if (row) {
      file << row->payload << '\n' << std::flush;
      std::this_thread::sleep_for(5ms);  // as long as a database commit
    } else if (row.error().code == pipit::Errc::slow_consumer) {
      log_error(row.error());  // the queue was full, so rows are missing here
    } else if (row.error().code != pipit::Errc::timeout) {
      return;  // the subscription has ended
    }
  }
}

}  // namespace

int main() {
  auto server = pipit::Server::create({.dont_listen = true});
  if (!server || !server->start()) return 1;
  auto client = server->connect({.on_error = log_error});
  if (!client) return 1;
  auto rows = client->subscribe_sync("rows");
  std::ofstream file("rows.txt");
  if (!rows || !file) return 1;
  std::thread worker([&] { store_rows(*rows, file); });

  for (int n = 1; n <= 100; ++n)
    if (auto sent = client->publish("rows", "row " + std::to_string(n)); !sent)
      log_error(sent.error());

  const bool drained = client->drain(5s).ok();  // the worker still gets all queued rows
  worker.join();
  return drained && file ? 0 : 1;
}

// For next_address_test.py: exits with 0 once it has logged in at the URL in its argument.
#include <chrono>
#include <thread>

#include "pipit/client.h"
#include "pipit/connect.h"

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  pipit::ConnectOptions options;
  options.retry_on_failed_connect = true;
  const auto client = pipit::connect(argv[1], options);
  if (!client.ok()) return 1;
  while (client.value()->status().state != pipit::ClientStatus::State::connected)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  return 0;
}

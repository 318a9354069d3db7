// A back end with Pipit's own client: see protected_mode_test.py.
#include <iostream>
#include <limits>
#include <span>

#include "pipit/client.h"
#include "pipit/connect.h"

int main(int argc, char** argv) {
  const std::span arguments(argv, static_cast<size_t>(argc));
  if (arguments.size() != 3) return 2;
  const auto client = pipit::connect(arguments[1]);
  if (!client) {
    std::cerr << client.error().text << '\n';
    return 1;
  }
  const auto subscription = client.value()->subscribe(
      arguments[2],
      [&](const pipit::MessageView& message) { (void)client.value()->respond(message, "done"); });
  if (!subscription) return 1;
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
  return 0;
}

// pipit_load: puts a NATS server under load, and says what that cost it.
//
//   pipit_load SCENARIO --port N [--ws-port N] [--mqtt-port N] [--leaf-port N] [--pid N]
//              [--seconds S] [--rate N] [--count N] [--server floor]
//   pipit_load floor --port N
//   pipit_load startup --port N [--cpu N] -- SERVER [ARGUMENT ...]
//   pipit_load list
//
// One JSON object on stdout. Exit code 0, 1 if the run failed ("error" says why), 2 if messages
// were lost or came out of order, 64 for a wrong command line.
#include <signal.h>
#include <sys/resource.h>

#include <cstdio>
#include <cstdlib>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "bench/load_run.h"

namespace {

using namespace pipit::load;

struct Arguments {
  std::string scenario;
  Target target;
  double seconds = 1;
  double rate = 0;
  uint32_t count = 0;  // 0: that of the plan
  bool floor = false;
  int cpu = -1;
  std::vector<std::string> command;
};

[[noreturn]] void usage() {
  std::fputs(
      "usage: pipit_load SCENARIO --port N [--ws-port N] [--mqtt-port N] [--leaf-port N] [--pid "
      "N]\n"
      "                  [--seconds S] [--rate N] [--count N] [--server floor]\n"
      "       pipit_load floor --port N\n"
      "       pipit_load startup --port N [--cpu N] -- SERVER [ARGUMENT ...]\n"
      "       pipit_load list\n",
      stderr);
  std::exit(64);
}

Arguments arguments_of(std::span<char*> words) {
  if (words.empty()) usage();
  Arguments arguments;
  arguments.scenario = words[0];
  for (size_t i = 1; i < words.size(); i += 2) {
    const std::string_view flag = words[i];
    if (flag == "--") {
      arguments.command.assign(words.begin() + static_cast<std::ptrdiff_t>(i) + 1, words.end());
      break;
    }
    if (i + 1 == words.size()) usage();
    const char* value = words[i + 1];
    if (flag == "--port")
      arguments.target.port = static_cast<uint16_t>(std::atoi(value));
    else if (flag == "--ws-port")
      arguments.target.websocket_port = static_cast<uint16_t>(std::atoi(value));
    else if (flag == "--mqtt-port")
      arguments.target.mqtt_port = static_cast<uint16_t>(std::atoi(value));
    else if (flag == "--leaf-port")
      arguments.target.leaf_port = static_cast<uint16_t>(std::atoi(value));
    else if (flag == "--rate")
      arguments.rate = std::atof(value);
    else if (flag == "--count")
      arguments.count = static_cast<uint32_t>(std::atoi(value));
    else if (flag == "--server" && std::string_view(value) == "floor")
      arguments.floor = true;
    else if (flag == "--pid")
      arguments.target.pid = std::atoi(value);
    else if (flag == "--seconds")
      arguments.seconds = std::atof(value);
    else if (flag == "--cpu")
      arguments.cpu = std::atoi(value);
    else
      usage();
  }
  return arguments;
}

void raise_descriptor_limit() {
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

bool run(const Arguments& arguments, Report& report) {
  const Target& target = arguments.target;
  if (arguments.scenario == "startup") {
    if (arguments.command.empty()) usage();
    return run_startup(arguments.command, target.port, arguments.cpu, report);
  }
  if (arguments.scenario == "floor") run_floor(target.port);
  auto plan = find_plan(arguments.scenario);
  if (!plan) usage();
  if (arguments.count > 0) plan->count = arguments.count;
  if (arguments.floor) plan = for_floor(*plan);
  switch (plan->kind) {
    case Kind::kDelay:
      return run_delay(*plan, target, arguments.seconds, arguments.rate, report);
    case Kind::kSite:
      return run_site(*plan, target, arguments.seconds, report);
    case Kind::kQuiet:
      return run_quiet(*plan, target, arguments.seconds, report);
    case Kind::kBucket:
      return run_bucket(*plan, target, report);
    case Kind::kWorkQueue:
      return run_work_queue(*plan, target, report);
    case Kind::kMqttRetained:
      return run_mqtt_retained(*plan, target, report);
    case Kind::kMqttFilters:
      return run_mqtt_filters(*plan, target, report);
    case Kind::kRequest:
      return run_requests(*plan, target, arguments.seconds, report);
    case Kind::kInterest:
      return run_interest(*plan, target, arguments.seconds, report);
    case Kind::kStream:
      if (plan->floor) return run_synced_writes(*plan, arguments.seconds, report);
      return run_stream(*plan, target, arguments.seconds, report);
    case Kind::kConsume:
      return run_consumers(*plan, target, report);
    case Kind::kIdle:
      return run_idle(*plan, target, report);
    case Kind::kMqttFlow:
      return run_mqtt_flow(*plan, target, arguments.seconds, report);
    case Kind::kMqttFleet:
      return run_mqtt_fleet(*plan, target, arguments.seconds, report);
    case Kind::kMqttIdle:
      return run_mqtt_idle(*plan, target, report);
    case Kind::kMqttReturn:
      return run_mqtt_return(*plan, target, report);
    case Kind::kFlow:
      break;
  }
  return run_flow(*plan, target, arguments.seconds, report);
}

}  // namespace

int main(int argc, char** argv) {
  signal(SIGPIPE, SIG_IGN);
  raise_descriptor_limit();
  const Arguments arguments =
      arguments_of(std::span(argv, static_cast<size_t>(argc)).subspan(argc > 0 ? 1 : 0));
  if (arguments.scenario == "list") {
    for (const std::string& name : plan_names()) std::puts(name.c_str());
    return 0;
  }
  Report report;
  report.set("scenario", arguments.scenario);
  const bool whole = run(arguments, report);
  report.print();
  return whole ? 0 : 2;
}

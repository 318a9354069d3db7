#include "bench/routing/sublist.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <memory>

namespace pipit::routing {
namespace {

using TemporaryFile = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

bool run_program(char* path, std::FILE* input, std::FILE* output) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, fileno(input), STDIN_FILENO);
  posix_spawn_file_actions_adddup2(&actions, fileno(output), STDOUT_FILENO);
  char* const arguments[] = {path, nullptr};
  char* const environment[] = {nullptr};
  pid_t child = 0;
  int status = posix_spawn(&child, path, &actions, nullptr, arguments, environment);
  posix_spawn_file_actions_destroy(&actions);
  return status == 0 && waitpid(child, &status, 0) == child && status == 0;
}

}  // namespace

std::optional<SublistMeasurement> measure_sublist(const Workload& workload,
                                                  const Settings& settings,
                                                  size_t counted_subjects) {
  char* const program = std::getenv(kSublistProgram);
  const TemporaryFile input(std::tmpfile(), std::fclose), output(std::tmpfile(), std::fclose);
  if (program == nullptr || !input || !output) return {};
  std::fprintf(input.get(), "%u %d %u %d %zu %zu %u %u\n", settings.readers,
               settings.writer ? 1 : 0, settings.runs, kRunMs, counted_subjects,
               workload.subscriptions.size(), workload.matches_per_inbox_change, kOpenInboxes);
  for (const Subscription& each : workload.subscriptions)
    std::fprintf(input.get(), "%s %s\n", each.subject.c_str(), each.queue.c_str());
  for (const std::string& subject : workload.subjects)
    std::fprintf(input.get(), "%s\n", subject.c_str());
  SublistMeasurement result;
  if (std::fseek(input.get(), 0, SEEK_SET) != 0 ||
      !run_program(program, input.get(), output.get()) ||
      std::fseek(output.get(), 0, SEEK_SET) != 0 ||
      std::fscanf(output.get(), "%" SCNu64 " %lf", &result.subscribers, &result.ns) != 2)
    return {};
  return result;
}

}  // namespace pipit::routing

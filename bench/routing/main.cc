// Measures subject routing without sockets: matching, adding and removing subscriptions, and their
// memory. Exits with 1 for an unusable list or a failed comparison, and with 64 for bad arguments.
#include <algorithm>
#include <charconv>
#include <cinttypes>
#include <cstdio>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "bench/routing/measurement.h"
#include "bench/routing/sublist.h"
#include "server/router/epoch.h"

namespace pipit::routing {
namespace {

constexpr uint32_t kMaxCount = router::Epoch::kMaxSlots;
constexpr uint32_t kMaxMatchesPerChange = 1'000'000;
constexpr int kExitUsage = 64;

constexpr const char* kUsage = R"(usage: ./dev bench routing [OPTION...] [SUBJECTS SUBSCRIPTIONS]
Both are text files with one entry per line. A subscription may have wildcards, and a queue
group after a space. Without files, the benchmark runs its built-in lists.

  --reactors N  give each reader the cache of one of N reactors (default: the number of CPUs);
                with more than one, each result is kept as if it went to another reactor
  --readers N   match on N threads (default: 1)
  --inboxes N   subscribe to or unsubscribe from a request inbox after every N matches
  --writer      subscribe and unsubscribe on another thread meanwhile
  --runs N      report the median of N runs (default: 5)
  --only TEXT   run only the built-in lists whose names contain TEXT
  --sublist     also run nats-server's Sublist, and compare the numbers of subscribers
)";

constexpr const char* kLegend = R"(subjects     distinct subjects that are published to
receivers    of a message, on average; a queue group counts as one
match        ns to find them as the server does, with its cache; includes the changes of inboxes
spread       between the slowest and the fastest run
matches/s    of all readers together
hits         matches that the cache answers
uncached     ns to find the receivers without the cache
hash         ns to find the subject in a std::unordered_set, which supports no wildcards
add, remove  ns for a subscription
bytes        memory of a subscription in the trie
)";

struct CommandLine {
  Settings settings{.reactors = std::clamp(std::thread::hardware_concurrency(), 1U, kMaxCount)};
  bool with_sublist = false, wants_help = false;
  uint32_t matches_per_inbox_change = 0;  // 0: as each list says
  std::string only;
  std::vector<std::string> files;
};

bool parse_count(std::string_view text, uint32_t max, uint32_t& count) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  return error == std::errc() && end == text.data() + text.size() && count >= 1 && count <= max;
}

// Returns the error, or an empty string.
std::string parse_command_line(const std::vector<std::string>& words, CommandLine& given) {
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    uint32_t* const count = word == "--reactors"  ? &given.settings.reactors
                            : word == "--readers" ? &given.settings.readers
                            : word == "--runs"    ? &given.settings.runs
                            : word == "--inboxes" ? &given.matches_per_inbox_change
                                                  : nullptr;
    if (count != nullptr) {
      const uint32_t max = word == "--inboxes" ? kMaxMatchesPerChange : kMaxCount;
      if (++i == words.size() || !parse_count(words[i], max, *count))
        return word + " needs a number from 1 to " + std::to_string(max);
    } else if (word == "--only") {
      if (++i == words.size()) return "--only needs a text";
      given.only = words[i];
    } else if (word == "--writer") {
      given.settings.writer = true;
    } else if (word == "--sublist") {
      given.with_sublist = true;
    } else if (word == "--help") {
      given.wants_help = true;
    } else if (word.starts_with("--")) {
      return "unknown option " + word;
    } else {
      given.files.push_back(word);
    }
  }
  return given.files.empty() || given.files.size() == 2 ? "" : "expected two files, or none";
}

void print_head(const CommandLine& given) {
  std::printf("%s\nreactors: %u, readers: %u\n", kLegend, given.settings.reactors,
              given.settings.readers);
  std::printf(
      "list           subscriptions  subjects receivers  match spread  matches/s  hits uncached"
      "   hash    add remove  bytes%s%s\n",
      given.settings.writer ? "  changes/s" : "", given.with_sublist ? "  Sublist" : "");
}

bool print_sublist(const Workload& workload, const Settings& settings, const Measurement& ours) {
  const auto theirs = measure_sublist(workload, settings, ours.counted_subjects);
  if (!theirs) {
    std::fprintf(stderr, "cannot run the program in $%s; ./dev bench routing --sublist builds it\n",
                 kSublistProgram);
    return false;
  }
  std::printf(" %8.0f", theirs->ns);
  if (theirs->subscribers == ours.subscribers) return true;
  std::fprintf(stderr, "Pipit finds %" PRIu64 " subscribers, but the Sublist finds %" PRIu64 "\n",
               ours.subscribers, theirs->subscribers);
  return false;
}

bool print_row(const std::string& name, Workload workload, const CommandLine& given) {
  if (given.matches_per_inbox_change != 0)
    workload.matches_per_inbox_change = given.matches_per_inbox_change;
  const Measurement row = measure(workload, given.settings);
  std::printf("%-14s %13zu %9zu %9.2f %6.0f %5.0f%% %10.0f %4.0f%% %8.0f %6.0f %6.0f %6.0f %6.0f",
              name.c_str(), workload.subscriptions.size(), row.distinct_subjects,
              static_cast<double>(row.receivers) / static_cast<double>(row.counted_subjects),
              row.cached.ns, 100 * row.cached.spread, row.cached.per_second, 100 * row.hit_rate,
              row.uncached.ns, row.hashed.ns, row.add_ns, row.remove_ns, row.bytes);
  if (given.settings.writer) std::printf(" %10.0f", row.changes_per_second);
  const bool agrees = !given.with_sublist || print_sublist(workload, given.settings, row);
  std::puts("");
  std::fflush(stdout);
  return agrees;
}

int run_built_in(const CommandLine& given) {
  std::vector<NamedWorkload> workloads = built_in_workloads();
  std::erase_if(workloads, [&](const NamedWorkload& each) {
    return each.name.find(given.only) == std::string::npos;
  });
  if (workloads.empty()) {
    std::fputs("--only matches no built-in list\n", stderr);
    return kExitUsage;
  }
  print_head(given);
  for (const NamedWorkload& each : workloads)
    if (!print_row(each.name, each.generate(), given)) return 1;
  return 0;
}

int run_files(const CommandLine& given) {
  std::string error;
  auto subjects = read_subjects(given.files[0], error);
  auto subscriptions = subjects ? read_subscriptions(given.files[1], error) : std::nullopt;
  if (!subscriptions) {
    std::fprintf(stderr, "%s\n", error.c_str());
    return 1;
  }
  print_head(given);
  return print_row("your lists", {std::move(*subjects), std::move(*subscriptions)}, given) ? 0 : 1;
}

}  // namespace
}  // namespace pipit::routing

int main(int argc, char** argv) {
  using namespace pipit::routing;
  CommandLine given;
  if (const std::string error = parse_command_line({argv + 1, argv + argc}, given);
      !error.empty()) {
    std::fprintf(stderr, "%s\n%s", error.c_str(), kUsage);
    return kExitUsage;
  }
  if (given.wants_help) return std::fputs(kUsage, stdout) < 0 ? 1 : 0;
  return given.files.empty() ? run_built_in(given) : run_files(given);
}

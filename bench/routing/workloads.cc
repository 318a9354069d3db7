#include "bench/routing/workloads.h"

#include <cmath>
#include <cstdint>
#include <random>

namespace pipit::routing {
namespace {

std::string site_of(uint32_t device) { return "site." + std::to_string(device / 1000); }
std::string prefix_of(uint32_t device) { return site_of(device) + '.' + std::to_string(device); }

std::vector<std::string> uniform_traffic(uint32_t devices, uint32_t messages) {
  std::mt19937 random(1);
  std::vector<std::string> subjects(messages);
  for (std::string& subject : subjects) subject = prefix_of(random() % devices) + ".x";
  return subjects;
}

Workload literals(uint32_t devices, uint32_t messages = 65'536) {
  Workload workload{uniform_traffic(devices, messages), {}};
  for (uint32_t i = 0; i < devices; ++i)
    workload.subscriptions.push_back({prefix_of(i) + ".x", ""});
  return workload;
}

// A quarter each of the subscriptions are `a.b.c.d`, `a.b.c.*`, `a.b.c.>` and `a.*.c.d`.
Workload wildcards(uint32_t devices) {
  Workload workload = literals(devices);
  for (uint32_t i = 0; i < devices; ++i) {
    std::string& subject = workload.subscriptions[i].subject;
    subject.back() = "x*>x"[i % 4];
    if (i % 4 == 3) subject = "site.*." + std::to_string(i) + ".x";
  }
  return workload;
}

// Zipf's law: the nth device gets a share of the traffic that is proportional to 1/n.
Workload skewed(uint32_t devices) {
  Workload workload = literals(devices, 400'000);
  std::mt19937 random(1);
  for (std::string& subject : workload.subjects) {
    const double exponent = std::ldexp(static_cast<double>(random()), -32);
    subject = prefix_of(static_cast<uint32_t>(std::pow(devices, exponent)) - 1) + ".x";
  }
  return workload;
}

// Each subject matches its own subscription and five wildcards.
Workload overlapping(uint32_t devices) {
  Workload workload = literals(devices);
  for (uint32_t i = 0; i < devices; i += 1000)
    for (const char* end : {".>", ".*.x"}) workload.subscriptions.push_back({site_of(i) + end, ""});
  for (const char* pattern : {">", "site.>", "*.*.*.x"})
    workload.subscriptions.push_back({pattern, ""});
  return workload;
}

// Each reply has a new subject.
Workload replies(uint32_t inboxes) {
  const auto inbox = [](uint32_t i) {
    return "_INBOX." + std::to_string(100 + i) + "pH2dK0Zq0T8aX4bW9cR.";
  };
  Workload workload;
  std::mt19937 random(1);
  for (uint32_t i = 0; i < inboxes; ++i) workload.subscriptions.push_back({inbox(i) + '*', ""});
  for (uint32_t i = 0; i < 400'000; ++i)
    workload.subjects.push_back(inbox(random() % inboxes) + std::to_string(i));
  return workload;
}

// Clients that subscribe to a new inbox for each request, beside traffic that fits in the cache.
Workload changing_inboxes(uint32_t matches_per_change) {
  Workload workload = literals(10'000);
  workload.matches_per_inbox_change = matches_per_change;
  return workload;
}

Workload queue_groups(uint32_t groups, uint32_t members) {
  Workload workload{uniform_traffic(1'000'000, 100'000), {}};
  for (uint32_t i = 0; i < groups * members; ++i)
    workload.subscriptions.push_back({"site.*.*.x", "workers" + std::to_string(i % groups)});
  return workload;
}

Workload news(const char* published, uint32_t subscribers) {
  return {{published}, std::vector<Subscription>(subscribers, {"news", ""})};
}

}  // namespace

std::vector<NamedWorkload> built_in_workloads() {
  return {{"literal", [] { return literals(1'000); }},
          {"literal", [] { return literals(100'000); }},
          {"literal", [] { return literals(1'000'000); }},
          {"wildcards", [] { return wildcards(1'000); }},
          {"wildcards", [] { return wildcards(100'000); }},
          {"wildcards", [] { return wildcards(1'000'000); }},
          {"beyond cache", [] { return literals(500'000, 500'000); }},
          {"skewed", [] { return skewed(500'000); }},
          {"overlapping", [] { return overlapping(100'000); }},
          {"one subject", [] { return news("news", 100); }},
          {"one subject", [] { return news("news", 10'000); }},
          {"no subscriber", [] { return news("weather", 100); }},
          {"replies", [] { return replies(1); }},
          {"replies", [] { return replies(100); }},
          {"inboxes 1:100", [] { return changing_inboxes(100); }},
          {"inboxes 1:2", [] { return changing_inboxes(2); }},
          {"queue groups", [] { return queue_groups(1, 200); }},
          {"queue groups", [] { return queue_groups(20, 20); }}};
}

}  // namespace pipit::routing

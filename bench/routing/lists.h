// A user's list of subjects or subscriptions for bench_routing: a text file with one on each line.
//
// Any line end, a byte order mark of UTF-8, blank lines and blanks around the words are accepted.
#pragma once
#include <optional>
#include <string>
#include <vector>

namespace pipit::routing {

struct Subscription {
  std::string subject;
  std::string queue;  // empty: none
};

// Both return nothing if the file cannot be read, has a bad line or has no entry. `fault` then names the file,
// the line and the cause.
std::optional<std::vector<std::string>> read_subjects(const std::string& path, std::string& fault);
// The name of a queue group may follow the subject.
std::optional<std::vector<Subscription>> read_subscriptions(const std::string& path,
                                                            std::string& fault);

}  // namespace pipit::routing

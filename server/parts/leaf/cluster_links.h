// ClusterLinks lists the leaf links that lead to a nats-server cluster, so that a publisher on any reactor can learn whether its
// message would reach one. protocol/jetstream/expected_id.h says why that matters. One for each server. Any thread.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

namespace pipit {

class Endpoint;
class LeafRules;

// `hello`: the LeafInfo or LeafConnect of another server. A standalone server with remotes gives its own name as that of its
// cluster, and a Pipit is standalone whatever it says.
template <class Hello>
bool is_cluster_member(const Hello& hello) {
  return !hello.knows_senders && !hello.cluster.empty() && hello.cluster != hello.server_name;
}

// Returns `headers` in a form in which no nats-server finds Nats-Expected-Last-Msg-Id.
std::string without_expected_id(std::string_view headers);

class ClusterLinks {
 public:
  // Adds `link`, or replaces its rules. Call remove() before another endpoint gets its slot.
  void set(const Endpoint& link, std::shared_ptr<const LeafRules> rules);
  void remove(const Endpoint& link);
  // [the publisher's reactor] Follows mappings and imports. A link that is a member of a queue group counts.
  bool would_receive(const Endpoint& publisher, std::string_view subject) const;

 private:
  mutable std::mutex mutex_;
  // By reactor and slot.
  std::map<std::pair<uint16_t, uint32_t>, std::shared_ptr<const LeafRules>> links_;
};

}  // namespace pipit

// LeafDirectory: the servers that are connected to this one as leaf nodes. One for each server. Any thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "server/parts/leaf/cluster_links.h"
#include "server/threads/mailbox.h"

namespace pipit {

struct Account;

class LeafDirectory {
 public:
  struct Leaf {
    std::string server_id, server_name, cluster;
    std::string remote_account;        // the account on the leaf node; empty: unknown
    const Account* account = nullptr;  // the local account
    Origin link;
  };

  // The number of a cluster, for link_id(), which stays the same until leave_cluster() was called as often. 0: `name` is
  // empty. A cluster has another number in each account of this server, so that an import leads from one of its links to another.
  uint32_t enter_cluster(const std::string& name, const Account& account);
  void leave_cluster(uint32_t number);

  // Adds `leaf`, unless its account has `max` already; -1: no limit.
  bool join(const Leaf& leaf, int64_t max);
  void leave(const Origin& link);
  // Removes `leaf` if its account has more than `max`, and returns true then.
  bool leave_if_surplus(const Leaf& leaf, int64_t max);
  // Finds another link with the same server name, remote account and local account.
  std::optional<Leaf> twin_of(const Leaf& leaf);
  size_t count(const Account& account) const;

  // The "host:port" addresses that are advertised to leaf nodes. Set before the reactors run.
  std::vector<std::string> urls;
  int port = 0;  // 0: there is no listener for leaf nodes
  ClusterLinks cluster_links;

 private:
  mutable std::mutex mutex_;
  struct Cluster {
    std::string name;
    const Account* account = nullptr;
    size_t links = 0;
  };
  std::map<uint32_t, Cluster> clusters_;  // by number
  uint32_t last_cluster_ = 0;
  std::vector<Leaf> leaves_;
};

}  // namespace pipit

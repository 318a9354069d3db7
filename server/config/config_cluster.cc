#include "server/config/config_cluster.h"

#include <string>
#include <vector>

#include "server/config/config_reader.h"
#include "server/config/own_routes.h"

namespace pipit {
namespace {

class ClusterReader : private ConfigReader {
 public:
  ClusterReader(ConfigOrigins& origins, ConfigFaults& faults) : ConfigReader(origins, faults) {}

  void block(const ConfigValue& v) {
    if (asks_for_nothing(v) || !expect(v, Type::map)) return;
    std::vector<std::string> routes;
    std::string host;
    int port = 0;
    // These keys have no effect on a single server.
    const Handler ignored = [](const ConfigValue&) {};
    Table table = {{"name", [this](const ConfigValue& value) { name(value); }},
                   {"routes",
                    [this, &routes](const ConfigValue& value) {
                      if (!asks_for_nothing(value)) strings(value, routes);
                    }},
                   {"listen", listen(host, port)},
                   {"port", integer(port, -1, 65535)}};
    for (const char* key : {"host", "net", "authorization", "tls", "cluster_advertise", "advertise",
                            "no_advertise", "connect_retries", "connect_backoff", "permissions",
                            "pool_size", "accounts", "compression", "ping_interval", "ping_max",
                            "write_deadline", "write_timeout", "enabled", "enable"})
      table[key] = ignored;
    walk(v, table, {}, "cluster");
    if (const std::string other = foreign_route(routes, port); !other.empty())
      error(v.at, "\"cluster\" is not supported; the route " + other + " leads to another server" +
                      unsupported_key_advice("routes"));
    else
      faults_.notices.push_back(v.at.error(routes.empty() ? kAloneInCluster : kOnlyMember));
  }

 private:
  void name(const ConfigValue& v) {
    std::string& out = origins_.options.cluster_name;
    text(out)(v);
    if (out.find(' ') != std::string::npos) error(v.at, "cluster name cannot contain spaces");
  }
};

}  // namespace

void read_cluster(const ConfigValue& v, ConfigOrigins& origins, ConfigFaults& faults) {
  ClusterReader(origins, faults).block(v);
}

}  // namespace pipit

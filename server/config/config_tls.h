// What `tls` blocks of a configuration say: of the client port, and of websocket.
#pragma once
#include <memory>

#include "pipit/result.h"
#include "server/config/config_origins.h"
#include "transport/tls/tls_context.h"

namespace pipit {

// The block `v` -> `out`, which lies in the options of `origins`. `client_port`: keys that only
// mean something there are welcome.
void read_tls(const ConfigValue& v, bool client_port, TlsOptions& out, ConfigOrigins& origins,
              ConfigFaults& faults);
// The block `tls` of a remote of `leafnodes`.
void read_hub_tls(const ConfigValue& v, LeafTls& out, ConfigOrigins& origins, ConfigFaults& faults);
// What clients need for a connection to this hub. May read files.
Result<std::shared_ptr<const net::TlsContext>> load_hub_tls(
    const LeafTls& tls, const net::TlsContext::PlaceOf& place_of = {});
// What no single field of the TLS options shows.
void validate_tls(const Options& options, ConfigFaults& faults);

}  // namespace pipit

// Warns if a server seems to be local but is not: each listener has its own `host`, which defaults to all addresses.
#pragma once
#include "pipit/options.h"

namespace pipit {

class Listeners;
class Log;

// If Options::host is a loopback address, logs each bound listener that has the default host. A program that sets a field to its
// default cannot be told from one that leaves it, unlike a configuration.
void warn_of_open_addresses(const Options& options, const Listeners& listeners, const Log& log);

}  // namespace pipit

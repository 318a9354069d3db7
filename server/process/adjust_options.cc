#include "server/process/adjust_options.h"

namespace pipit {

void adjust_options(Options& /*options*/) {}

}  // namespace pipit

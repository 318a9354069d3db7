#include "jetstream/setup/stream_setup.h"

#include <cstdint>

#include "jetstream/store/store.h"

namespace pipit::js {

void StreamSetup::note_removal(uint64_t last_seq) const {
  const auto state = store->state_now(id);
  if (!state || state.value().first_seq > last_seq) return;
  // A reactor and a worker may both be here, and the ticket must not go backwards.
  store::Ticket known = hidden_removals->ticket;
  while (known < state.value().ticket &&
         !hidden_removals->ticket.compare_exchange_weak(known, state.value().ticket)) {
  }
  ++hidden_removals->count;
}

}  // namespace pipit::js

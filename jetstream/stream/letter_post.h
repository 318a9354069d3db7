// Step 2 of consumer/jobs.h: reads the jobs of a LetterOrder on a thread that may block, and stores
// their dead letters on the dead-letter stream's reactor.
//
// Each dead letter's record contains an id, so a crash cannot separate the two. A dead letter whose
// id the store knows is not written again. Ids outlive deleted dead letters by kLetterIdLifeNs,
// regardless of the stream's duplicate_window.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/consumer/letter_order.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/homes.h"

namespace pipit::js {

// Only the server may mark a message as a dead letter. This removes every line that a client could
// mistake for a dead-letter header. Returns nothing if the block has no such line.
std::optional<std::string> without_letter_headers(std::string_view block);

// Calls `done` on the dead-letter stream's reactor when the order has its results, unless the
// server stops first.
void post_letters(Homes& homes, DirectReader& reader, const SetupRef& origin,
                  const LetterOrderRef& order, const std::function<void()>& done);

}  // namespace pipit::js

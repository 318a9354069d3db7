// Step 2 of consumer/jobs.h: reads the jobs of a LetterOrder on a thread that may wait, and has the receiver store their
// letters on its reactor.
//
// The store keeps an id in the record of each letter, so no crash leaves one without the other. A letter whose id the store
// knows is not written again. Ids outlive deleted letters by kLetterIdLifeNs, whatever the receiver's duplicate_window is.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "jetstream/consumer/letter_order.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/homes.h"

namespace pipit::js {

// Only the server may say that a message is a dead letter, so a receiver removes from other messages every line that a client
// could take for a header of one. Nothing: the block has no such line.
std::optional<std::string> without_letter_headers(std::string_view block);

// `done` is called on the receiver's reactor, when the order has its results; never if the server stops first.
void post_letters(Homes& homes, DirectReader& reader, const SetupRef& origin,
                  const LetterOrderRef& order, const std::function<void()>& done);

}  // namespace pipit::js

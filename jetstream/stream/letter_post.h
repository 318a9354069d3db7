// Step 2 of consumer/jobs.h: reads the jobs of a LetterOrder on a thread that may wait, and has the receiver store their
// letters on its reactor.
//
// The store keeps an id in the record of each letter, so no crash leaves one without the other. A letter whose id the store
// knows is not written again. Ids outlive deleted letters by kLetterIdLifeNs, whatever the receiver's duplicate_window is.
#pragma once
#include <functional>

#include "jetstream/consumer/letter_order.h"
#include "jetstream/stream/direct_reader.h"
#include "jetstream/stream/homes.h"

namespace pipit::js {

// `done` is called on the receiver's reactor, when the order has its results; never if the server stops first.
void post_letters(Homes& homes, DirectReader& reader, const SetupRef& origin,
                  const LetterOrderRef& order, const std::function<void()>& done);

}  // namespace pipit::js

// DirectRead: the reading that one direct get asks for, done piece by piece, so that nobody waits
// long behind a large one and its answers never stand in memory all together. Asks the store, which
// may wait for the disk: for the DirectReader's thread.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "jetstream/formats/api_types.h"
#include "jetstream/read/direct_answer.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class DirectRead {
 public:
  virtual ~DirectRead() = default;
  // Adds the next answers. False: that was all.
  virtual bool read(std::vector<DirectAnswer>& answers) = 0;
};

// [the reading thread] Counts a message of a batch, which has passed the sequences from `first` on to find it. False: the batch
// ends with the status 429 instead. The request has paid for the first message, so that is not counted.
using DirectCharge = std::function<bool(uint64_t first, const store::StoredMessage& message)>;

// `request`: one that read_direct_request() accepted. `max_bytes`: of one that does not say.
// `max_answer_bytes`: a batch ends when its answers reach this size on the wire, even if the request asks for more.
std::unique_ptr<DirectRead> direct_read(SetupRef stream, MessageGetRequest request,
                                        int64_t max_bytes, int64_t max_answer_bytes = INT64_MAX,
                                        DirectCharge charge = nullptr);

// A message, or why there is none.
DirectAnswer direct_answer(const StreamSetup& stream, store::Lookup<store::StoredMessage> found,
                           bool no_headers);

}  // namespace pipit::js

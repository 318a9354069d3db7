// QuickInfo: answers CONSUMER.INFO on the reactor of the stream, if nothing has to be waited for. Clients ask this often, and
// the changes between threads cost more than the answer. In every other case the worker answers, with the same text.
//
// Requests keep their order: this takes one only while the worker has nothing to do, and the worker waits until it is answered.
#pragma once
#include <functional>
#include <string>
#include <utility>

#include "jetstream/api/api.h"
#include "jetstream/api/catalogue.h"
#include "jetstream/api/worker.h"

namespace pipit::js {

class QuickInfo {
 public:
  // [any thread] Sends the response to a request.
  using Answer = std::function<void(const ApiRequest&, std::string response)>;

  // All of them outlive this, and this outlives the tasks that it posts: Worker::finish() waits for them.
  QuickInfo(Api& api, Catalogue& catalogue, Worker& worker, Answer answer)
      : api_(api), catalogue_(catalogue), worker_(worker), answer_(std::move(answer)) {}

  // [the first reactor] True: it has moved from `request`, which will be answered. False: the caller gives it to the worker.
  bool take(ApiRequest& request);

 private:
  Api& api_;
  Catalogue& catalogue_;
  Worker& worker_;
  const Answer answer_;
};

}  // namespace pipit::js

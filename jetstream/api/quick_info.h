// QuickInfo: answers CONSUMER.INFO on the stream's reactor if that needs no wait. Clients send this
// request often, and switching threads costs more than the reply. Otherwise the worker sends the
// same reply.
//
// Requests keep their order: QuickInfo takes one only while the worker is idle, and the worker
// waits until it is answered.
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

  // The arguments outlive this object, which outlives the tasks that it posts: Worker::finish()
  // waits for them.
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

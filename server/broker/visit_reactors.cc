#include "server/broker/visit_reactors.h"

#include <atomic>
#include <memory>
#include <utility>

#include "server/broker/broker.h"
#include "server/broker/reactor.h"

namespace pipit {

void visit_reactors(Reactor& home, std::function<void(Reactor&)> step, std::function<void()> then) {
  const auto at_once = [step = std::move(step)](Reactor& reactor, const VisitDone& done) {
    step(reactor);
    done();
  };
  visit_reactors(home, at_once, std::move(then));
}

void visit_reactors(Reactor& home, const std::function<void(Reactor&, const VisitDone&)>& step,
                    std::function<void()> then) {
  const auto left = std::make_shared<std::atomic<size_t>>(home.broker().reactors.size());
  const auto last = std::make_shared<std::function<void()>>(std::move(then));
  for (Reactor* const reactor : home.broker().reactors) {
    const VisitDone done = [&home, reactor, left, last] {
      reactor->mailbox().publish();
      if (--*left == 0) home.mailbox().post([last] { std::exchange(*last, nullptr)(); });
    };
    reactor->mailbox().post([reactor, step, done] { step(*reactor, done); });
  }
}

}  // namespace pipit

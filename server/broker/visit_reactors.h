// Runs a step on every reactor, and then continues on one of them.
#pragma once
#include <functional>

namespace pipit {

class Reactor;
using VisitDone = std::function<void()>;

// [any thread] Posts `step` to each reactor of the server of `home`. Afterwards `home` delivers all that the reactors had
// published by the end of their steps, and calls and destroys `then`. If a reactor has ended, `then` is never called.
void visit_reactors(Reactor& home, std::function<void(Reactor&)> step, std::function<void()> then);
// The same for a step that may take several turns. It calls its VisitDone once, on its reactor and outside a delivery.
void visit_reactors(Reactor& home, const std::function<void(Reactor&, const VisitDone&)>& step,
                    std::function<void()> then);

}  // namespace pipit

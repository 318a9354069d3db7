// Asks the authenticators of login.h about a client on a wire or a leaf node.
#pragma once
#include <functional>
#include <memory>

#include "server/auth/login.h"
#include "server/threads/mailbox.h"

namespace pipit {

class Endpoint;
class Reactor;

using LoginRequestRef = std::shared_ptr<const LoginRequest>;
// Called on the reactor of `client`, if that is still there. `verdict` is null if the rules have changed meanwhile: then
// ask again.
using LaterVerdict = std::function<void(Endpoint& client, const LoginRequestRef& request,
                                        const AuthResult* verdict)>;

// [home] `self`: who logs in. The caller calls settle() of the result next: either the verdict is there, or `later` is
// called with it.
LoginDecision ask_judges(Reactor& home, const Origin& self, const LoginRequestRef& request,
                         LaterVerdict later);

}  // namespace pipit

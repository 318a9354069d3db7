// Which accounts have JetStream, at the start and after each reload.
#pragma once
#include <functional>
#include <vector>

#include "jetstream/config/account_limits.h"
#include "pipit/accounts.h"
#include "pipit/result.h"

namespace pipit {

struct Account;
struct Broker;
namespace js {
class JetStream;
}

js::AccountLimits jetstream_limits(const AccountJetStream& said);

// Before the reactors run: opens the stored streams of all such accounts.
Result<void> open_jetstream_accounts(Broker& broker, js::JetStream& jetstream);
// After that: creates and updates the streams of the options. Fails, and changes none, only for a mistake that
// shows without the store, too.
Result<void> open_configured_streams(Broker& broker, js::JetStream& jetstream);
// [any thread] Those that have it now get it soon; others lose it, and their streams stay on the disk.
void change_jetstream_accounts(Broker& broker, js::JetStream& jetstream);
// [any thread] These lose it and their streams in memory, even if their names are defined again at once.
void end_jetstream_accounts(Broker& broker, js::JetStream& jetstream,
                            const std::vector<Account*>& removed);
// [reactor 0] Calls `then` there when the accounts that change_jetstream_accounts() is just adding have their stored
// streams, unless the server stops first.
void await_jetstream_accounts(Broker& broker, const std::function<void()>& then);
// [a reactor] Gives all accounts the streams of the current settings, also those accounts that
// change_jetstream_accounts() is just adding. Then calls `done` on reactor 0, unless the server stops first.
void change_configured_streams(Broker& broker, const std::function<void()>& done);

}  // namespace pipit

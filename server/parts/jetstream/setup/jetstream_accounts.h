// Enables and disables JetStream for accounts, at startup and after each reload.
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

// Opens the stored streams of all enabled accounts. Call it before the reactors run.
Result<void> open_jetstream_accounts(Broker& broker, js::JetStream& jetstream);
// Then creates and updates the configured streams. It fails, without changing any, only for errors
// that do not depend on the store's contents.
Result<void> open_configured_streams(Broker& broker, js::JetStream& jetstream);
// [any thread] Enables or disables JetStream for each account asynchronously, following the current
// settings. The streams of a disabled account stay on disk.
void change_jetstream_accounts(Broker& broker, js::JetStream& jetstream);
// [any thread] Disables JetStream for these accounts and drops their memory streams, even if
// accounts with the same names are defined again immediately.
void end_jetstream_accounts(Broker& broker, js::JetStream& jetstream,
                            const std::vector<Account*>& removed);
// [reactor 0] Calls `then` there when the accounts that change_jetstream_accounts() is just adding have their stored
// streams, unless the server stops first.
void await_jetstream_accounts(Broker& broker, const std::function<void()>& then);
// [a reactor] Gives all accounts the streams of the current settings, also those accounts that
// change_jetstream_accounts() is just adding. Then calls `done` on reactor 0, unless the server stops first.
void change_configured_streams(Broker& broker, const std::function<void()>& done);

}  // namespace pipit

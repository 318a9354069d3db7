// Compares the options before and after a reload. option_fields.h lists the changes that a running server refuses.
#pragma once
#include <string>

#include "pipit/options.h"

namespace pipit {

// Returns an error that lists the changed fields that a running server cannot apply, with their
// full key paths and the position in the configuration. Empty: there are none.
std::string unreloadable(const Options& was, const Options& now);

// True if only the lists of users and accounts, the options of accounts, or fields that concern no open connection differ.
bool differ_in_users_only(const Options& was, const Options& now);

// Copies the run mode and dont_listen, which the program has chosen, into options that do not ask for others.
void keep_run_mode(const Options& running, Options& fresh);

}  // namespace pipit

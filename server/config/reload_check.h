// Compares the options before and after a reload. option_fields.h lists the changes that a running server refuses.
#pragma once
#include <string>

#include "pipit/options.h"

namespace pipit {

// An error that names the fields of `now` that differ from `was` and that a running server cannot
// change, by the whole paths of their keys, and where a configuration says them; empty: there are none.
std::string unreloadable(const Options& was, const Options& now);

// True if only the lists of users and accounts, the options of accounts, or fields that concern no open connection differ.
bool differ_in_users_only(const Options& was, const Options& now);

// Copies the run mode and dont_listen, which the program has chosen, into options that do not ask for others.
void keep_run_mode(const Options& running, Options& fresh);

}  // namespace pipit

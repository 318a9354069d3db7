// Finds the parts of an account's JWT that the server could not apply. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

#include "pipit/accounts.h"

namespace pipit::jwt {

// The maximum bytes that one account may reserve; 0 or less: no limit.
struct ServerStorage {
  int64_t memory = 0, file = 0;
};

// One text for each faulty mapping, export, import and storage limit. Accounts are pushed in any order, so nothing
// here depends on the JWT of another account: an import that is not exported yet is no fault.
std::vector<std::string> faults_of(const AccountOptions& account, ServerStorage storage);

}  // namespace pipit::jwt

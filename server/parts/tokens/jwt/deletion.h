// An operator's signed request to delete accounts. It arrives on $SYS.REQ.CLAIMS.DELETE, and later serves as each account's
// tombstone, which proves the deletion to servers that have missed it.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/result.h"
#include "server/parts/tokens/jwt/claim_accounts.h"

namespace pipit::jwt {

// In an answer to $SYS.REQ.CLAIMS.PACK, a tombstone is the line "-ACCOUNT|REQUEST".
inline constexpr char kTombstoneMark = '-';

struct Deletion {
  std::string requester;  // the subject of the request; empty if it cannot be decoded
  int64_t issued_at = 0, expires = 0;
  std::vector<std::string> accounts;
  std::string fault;  // empty: a valid, trusted operator has signed it
};

// [any thread] Does not check `expires`, because a tombstone outlasts its request.
Deletion verify_deletion(const ClaimAccounts& accounts, std::string_view request,
                         std::string_view system_account);

}  // namespace pipit::jwt

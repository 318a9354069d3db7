// ClaimsRequests handles the system account's requests with which tools such as `nsc push` and `nsc
// pull` upload, list, fetch and delete account JWTs. Subjects and responses match nats-server's.
//
//   $SYS.REQ.CLAIMS.UPDATE            body: a JWT           resolvers with a directory
//   $SYS.REQ.CLAIMS.LIST              all accounts          the same
//   $SYS.REQ.CLAIMS.PACK              JWTs and tombstones   the same; body: what the asker has, as a hash
//   $SYS.REQ.CLAIMS.DELETE            body: a JWT of the operator, about himself, with "accounts"
//   $SYS.REQ.ACCOUNT.<id>.CLAIMS.LOOKUP
//   $SYS.REQ.ACCOUNT.<id>.CLAIMS.UPDATE, $SYS.ACCOUNT.<id>.CLAIMS.UPDATE      every resolver
#pragma once
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/operators.h"
#include "server/parts/tokens/jwt/claim_accounts.h"

namespace pipit::jwt {

inline constexpr std::string_view kPackSubject = "$SYS.REQ.CLAIMS.PACK";
std::string lookup_subject(std::string_view account);

// All JWTs of a resolver.
struct Pack {
  std::vector<std::string> lines;  // "ACCOUNT|JWT"
  std::string hash;                // 32 bytes: the SHA-256 digests of the JWTs, combined by xor
};
Pack pack_of(Resolver& resolver);

class ClaimsRequests {
 public:
  struct Reply {
    // True: `text` follows {"server":{...} in the response. False: it is the whole response.
    bool with_server = false;
    std::string text;
    bool confirms_change = false;  // send it only when the server has applied the change
  };
  using Send = std::function<void(Reply)>;

  ClaimsRequests(ClaimAccounts& accounts, const OperatorOptions& options,
                 std::string_view system_account)
      : accounts_(accounts), options_(options), system_account_(system_account) {}

  // [any thread] True for the subjects listed above. A cache does not serve JWTs to a hub, because
  // that would restore deleted accounts there.
  bool takes(std::string_view subject, bool from_hub) const;
  // [the resolver's thread] May send any number of replies. A pushed JWT must fit into `storage`.
  void answer(std::string_view subject, const std::string& body, ServerStorage storage,
              const Send& send);

 private:
  bool is_cache() const { return options_.resolver.type == ResolverOptions::Type::cache; }
  Reply update(std::string_view account, const std::string& token, ServerStorage storage);
  Reply remove(const std::string& token);
  void pack(const std::string& their_hash, const Send& send);
  void send_tombstones(const Send& send);

  ClaimAccounts& accounts_;
  const OperatorOptions options_;
  const std::string system_account_;
};

}  // namespace pipit::jwt

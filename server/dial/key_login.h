// The part of a login at another server that proves the possession of a key.
#pragma once
#include <string>
#include <string_view>

#include "pipit/result.h"

namespace pipit {

// The fields of CONNECT. All are empty for a login without a key.
struct KeyLogin {
  std::string jwt, nkey, signature;
};

// Signs with the key in the file `credentials` or, if that is empty, with `seed`. It may read a file, so no event loop
// may call it. Errc::invalid_argument: the file or the seed cannot be used.
Result<KeyLogin> sign_nonce(const std::string& credentials, const std::string& seed,
                            const std::string& nonce);
// Does the same with the text of such a file.
Result<KeyLogin> sign_nonce_by_text(std::string_view credentials, const std::string& seed,
                                    const std::string& nonce);

}  // namespace pipit

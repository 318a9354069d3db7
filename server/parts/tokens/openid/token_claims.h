// TokenClaims gives access to a token's claims by name. Immutable.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/json_reader.h"

namespace pipit::openid {

class TokenClaims {
 public:
  TokenClaims() = default;
  // Returns nullopt if `json` is not an object.
  static std::optional<TokenClaims> parse(std::string_view json);

  bool has(std::string_view name) const { return members_.contains(name); }
  struct Values {
    std::vector<std::string> texts;
    bool is_list = false;
    bool is_empty_list = false;  // not so for a list of objects, which has no texts either
  };
  // Returns a string, number or boolean as text, or each such element of a list. "a.b" is `b`
  // inside `a`, unless a claim has exactly that name. Names may contain dots:
  // "kubernetes.io.namespace" is `namespace` inside `kubernetes.io`. No texts: the claim is
  // missing, or is an object.
  Values find(std::string_view name) const;
  std::vector<std::string> values(std::string_view name) const { return find(name).texts; }
  // Like values(), for a claim that is a single text.
  std::optional<std::string> text(std::string_view name) const;
  // The claim of any type as the token has it, found as by find(). Empty: it is missing.
  std::string json(std::string_view name) const;
  // A time claim such as "exp", in Unix seconds.
  std::optional<double> time(std::string_view name) const;
  // The error text for a claim that is missing or is not `expected`, such as "a number". It never contains the claim's value.
  std::string fault_of(std::string_view name, std::string_view expected) const;

 private:
  std::map<std::string, proto::JsonText, std::less<>> members_;
};

}  // namespace pipit::openid

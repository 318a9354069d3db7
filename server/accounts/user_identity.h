// The identity of a client: the text that stands for its user in the header Pipit-User, in presence and in bans. A client
// cannot choose it, and it is the same on every port and in every account. Pure.
//
//   NAME            a configured user, also as no_auth_user: its name or its nkey
//   KEY             a user of operator mode: its public key
//   ISSUER#SUB      a token of an OpenID provider
//   callout#NAME    the name in the JWT that an auth callout has issued
//   program#NAME    the name that Options::on_login has accepted
//   leafnode#NAME   a user of the `leafnodes` block
//   certificate#NAME  the name that an `mqtt_login` has taken from a certificate
//
// It is empty for a client without a login, for an unchecked name, for the `token` of an `authorization` block, and where SUB or NAME is missing.
#pragma once
#include <string>
#include <string_view>

namespace pipit {

inline constexpr std::string_view kCalloutIssuer = "callout", kProgramIssuer = "program",
                                  kLeafIssuer = "leafnode", kCertificateIssuer = "certificate";

// `issuer` is empty for a configured user. Characters of `name` that the reader of a header would drop are written as %XX,
// so that two names never look the same. After an issuer, '%' is written as %25.
std::string identity_of(std::string_view issuer, std::string_view name);

}  // namespace pipit

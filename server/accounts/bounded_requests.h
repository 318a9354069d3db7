// The requests to JetStream for which it has to know a user whose permissions have a `reply` list: those that create, change
// or use a consumer, and those that name a subject to deliver to. Pure.
#pragma once
#include <string>
#include <string_view>

#include "server/accounts/permission_set.h"

namespace pipit {

// The value of the header Pipit-Requester for a message on `subject`. Empty: it needs none.
// `permitted` is the subject by which `rights` have judged the message; an import or a domain may have renamed it since.
//
// A user whose permissions name one consumer without a wildcard may pull from it and acknowledge, even if it is not the owner.
// Requires: rights.bounds_replies().
std::string requester_of(std::string_view subject, std::string_view permitted,
                         std::string_view identity, const PermissionSet& rights);
// Whether a message on `subject` can start deliveries that last, so that it needs the header Pipit-Permit.
bool needs_permit(std::string_view subject);

}  // namespace pipit

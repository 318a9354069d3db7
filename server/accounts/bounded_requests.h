// Identifies the JetStream requests that need a user's `reply` list or rate: those that create,
// change or use a consumer, name a delivery subject, read a batch, or create a schedule. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "protocol/permit.h"
#include "server/accounts/permission_set.h"

namespace pipit {

// Returns the Pipit-Requester value for a message on `subject`, or empty if it needs none. `permitted`
// is the subject that `rights` were checked against; an import or a domain may have renamed it since.
//
// A user whose permissions name one consumer without a wildcard may pull from it and acknowledge, even if it is not the owner.
// Requires: rights.bounds_replies().
std::string requester_of(std::string_view subject, std::string_view permitted,
                         std::string_view identity, const PermissionSet& rights);
// True for the requests whose body can contain a deliver subject or `republish`. They may have any prefix, because another server
// may import the API under it.
bool may_name_destinations(std::string_view subject);
// Whether a message on `subject` can start deliveries that last or repeat, so that it needs the header Pipit-Permit.
bool needs_permit(std::string_view subject);
// Whether these are the headers of a schedule that repeats, or copies a message after the Unix time `now_ns`. It needs the header
// Pipit-Schedule-Permit.
bool is_lasting_schedule(std::string_view headers, int64_t now_ns);
// Returns the header `name` for a client with a rate limit and no `reply` list. The client may be
// forwarding another user's request, so the permission in an existing permit is kept.
std::string permit_of_rate(std::string_view headers, std::string_view name,
                           proto::Permit::Rate rate);

}  // namespace pipit

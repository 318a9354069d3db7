// What the API allows a user whose permissions have a `reply` list (proto::BoundedUser): a limited number of ephemeral
// consumers of its own, and deliveries to the subjects of that list only.
//
// Each function takes the headers of the request. It returns nothing if they name no such user, or if the request is allowed.
#pragma once
#include <optional>
#include <string_view>

#include "jetstream/api/catalogue.h"
#include "jetstream/api/consumer_api.h"
#include "jetstream/config/consumer_config.h"
#include "jetstream/config/stream_config.h"
#include "jetstream/setup/stream_setup.h"
#include "protocol/jetstream/api_errors.h"

namespace pipit::js {

// [worker] For a consumer that is to be created or updated. Writes the owner and its permit into `config`, and lowers the
// time for which it lives without use. If the user has too many, it deletes one that the user has abandoned. The push consumer
// of any other client gets the permit of that client's rate.
std::optional<ApiError> bound_consumer(std::string_view headers, std::string_view server_id,
                                       const Catalogue& catalogue, ConsumerApi& consumers,
                                       const StreamSetup& stream, ConsumerConfig& config);
std::optional<ApiError> check_owner(std::string_view headers, const ConsumerSetup& consumer);
std::optional<ApiError> check_destination(std::string_view headers, std::string_view subject);
// Checks where a stream republishes, and that it stores only what the user may read: no other subjects, no messages of other
// streams, and no dead letters.
std::optional<ApiError> check_destinations(std::string_view headers, const StreamConfig& config);
// A backup can contain arbitrary consumers, and messages that claim any sender.
std::optional<ApiError> check_restore(std::string_view headers);
std::optional<ApiError> check_replay(std::string_view headers);

}  // namespace pipit::js

// The configuration of a copy: the mirror that a front keeps of a stream in `history`. Its metadata say what pages need to know
// of the origin, so that the front can serve it after a restart without its hub. Pure.
#pragma once
#include <cstdint>
#include <string_view>

#include "jetstream/config/stream_config.h"

namespace pipit::fronts {

// `hub_api`: see Front::hub_api(). `created_ns` is that of the origin.
js::StreamConfig copy_config(const js::StreamConfig& origin, int64_t created_ns,
                             std::string_view hub_api, bool is_complete);

// The Unix time at which the origin was created; 0: the stream is no copy. The other functions are for copies only.
int64_t origin_created_ns(const js::StreamConfig& config);
// Lowers max_bytes to that of the origin. False: nothing has changed.
bool drop_spare_bytes(js::StreamConfig& config);
// True once it has had all that the origin had when the copy began.
bool is_complete_copy(const js::StreamConfig& config);
// Whether the origin listens to a subject that `pattern` matches.
bool origin_listens_to(const js::StreamConfig& config, std::string_view pattern);
// Whether it may also store other subjects, from other streams or by a transform.
bool origin_has_other_subjects(const js::StreamConfig& config);

}  // namespace pipit::fronts

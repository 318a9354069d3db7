// The headers that most units of jetstream/ include; see meson.build in this folder.
#pragma once

#include "jetstream/consumer/consumer.h"
#include "jetstream/stream/homes.h"
#include "jetstream/stream/shard.h"
#include "jetstream/stream/stream.h"
#include "server/pch/standard.h"

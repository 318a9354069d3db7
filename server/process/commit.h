// The commit from which the broker was built. The build writes commit.cc from commit.cc.in.
#pragma once

namespace pipit {

// The abbreviated hash, or "unknown" for sources without git. Uncommitted changes do not show.
const char* built_commit();

}  // namespace pipit

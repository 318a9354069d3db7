// How a repair gives a definition to a stream of which only the messages are left. That happens if damage has taken both copies, or
// the only one that an earlier release kept.
#pragma once
#include <functional>
#include <string>
#include <string_view>

#include "jetstream/store/store.h"
#include "jetstream/store/vfs.h"

namespace pipit::js::store {

class State;
struct Stream;

struct Definition {
  std::string name;
  StreamSettings settings;
};
// Makes a definition under which a stream keeps all of its messages. `former_name` is empty if it is not known.
using MakeDefinition = std::function<Definition(StreamId id, std::string_view former_name)>;

// Gives the stream the newest of its definitions that a segment still has, also a released one with damage. If there is none,
// or another stream has that name by now, it asks `make`. False: the stream stays as it is.
bool define_again(Vfs& vfs, const State& state, Stream& stream, const MakeDefinition& make);

}  // namespace pipit::js::store

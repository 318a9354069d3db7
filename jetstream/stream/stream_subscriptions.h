// StreamSubscriptions: the subscriptions by which one stream receives publishes.
//
// The Stream owns it, and uses it on its reactor. The destructor does not unsubscribe. `host` is null after the reactor has
// closed, and then the methods do nothing.
#pragma once
#include <string>
#include <vector>

#include "jetstream/runtime/host.h"
#include "jetstream/setup/stream_setup.h"

namespace pipit::js {

class StreamSubscriptions {
 public:
  // Subscribes to the subjects of `setup`, and ends all other subscriptions. A subject that stays is not interrupted, so
  // `receiver` is the same in each call. Returns false if the host has refused a subject.
  bool follow(Host* host, const StreamSetup& setup, Receiver& receiver);
  void clear(Host* host);

 private:
  struct Entry {
    std::string subject;
    Host::Subscription subscription = 0;
  };
  std::vector<Entry> entries_;
};

}  // namespace pipit::js

// The scenes of failure_sweep.cc: short uses of JetStream, each with what has to hold whichever call to the disk fails.
#pragma once
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "tests/sim/sim_jetstream.h"

namespace pipit::sim {

// Each run has a new one, which remembers what its client was told. The methods throw std::runtime_error for a fault.
class Scene {
 public:
  virtual ~Scene() = default;
  // On a sound disk, once for all runs. The store is closed afterwards, so nothing of it is in memory.
  virtual void prepare(SimJetStream& server) = 0;
  // While the disk fails.
  virtual void act(SimJetStream& server) = 0;
  // When it has recovered, and again after a power cut: the work goes on, and its result is checked.
  virtual void finish(SimJetStream& server) = 0;
  // True if the calls of the start before act() fail, too.
  virtual bool includes_start() const { return false; }
};

struct NamedScene {
  std::string name;
  std::function<std::unique_ptr<Scene>()> make;
  SimJetStream::Cache cache = SimJetStream::Cache::least;
};
std::vector<NamedScene> failure_scenes();
std::vector<NamedScene> confirmation_scenes();

inline void expect(bool holds, const std::string& what) {
  if (!holds) throw std::runtime_error(what);
}

}  // namespace pipit::sim

// Any call to the disk may fail, and nothing is lost. Each scene of failure_scenes.h runs once for every call that it makes, and
// for every way in which the disk fails from that call on. Then the disk recovers, the work goes on, the power is cut, and the
// store is opened again.
//
//   failure_sweep [STEP [SCENE [WAY CALL]]]
//
// The scenes named "uncached_..." have no cache for indexes while the disk fails, so each step of a search can fail.
//
// With STEP n, each call fails in every n-th of the ways. A failure prints the arguments that repeat it.
#include <array>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/failing_vfs.h"
#include "tests/sim/failure_scenes.h"

namespace pipit::sim {
namespace {

using Outage = FailingVfs::Outage;

struct Way {
  const char* name;
  Outage outage;
  enum class Then : uint8_t { recovers, kill, power_cut } then;
};
constexpr std::array kWays{Way{"once", Outage::once, Way::Then::recovers},
                           Way{"reads", Outage::reads, Way::Then::recovers},
                           Way{"all", Outage::all, Way::Then::recovers},
                           Way{"full", Outage::full, Way::Then::recovers},
                           Way{"kill", Outage::all, Way::Then::kill},
                           Way{"power", Outage::all, Way::Then::power_cut}};

// A scene without a cache makes many reads. These leave the disk as it is, so crashes are tried only at the other calls.
constexpr std::array kWaysOfUncachedRead{Way{"shortage", Outage::shortage, Way::Then::recovers},
                                         Way{"reads", Outage::reads, Way::Then::recovers}};

struct Prepared {
  SimVfs disk{1};
  SimClock clock;
};

class Run {
 public:
  Run(const Prepared& prepared, const NamedScene& scene, uint64_t seed)
      : disk_(prepared.disk, seed),
        clock_(prepared.clock),
        scene_(scene.make()),
        cache_(scene.cache) {}

  // Returns FailingVfs::reads() for the calls that could have failed.
  std::vector<bool> play(const Way& way, uint64_t call) {
    if (!scene_->includes_start()) {
      start();
      server_->chill();
    }
    failing_.plan(way.outage, call);
    if (scene_->includes_start()) server_ = SimJetStream::start(failing_, clock_, cache_);
    if (server_) scene_->act(*server_);
    std::vector<bool> reads = failing_.reads();
    failing_.plan(Outage::none);
    if (way.then != Way::Then::recovers || !server_) crash(way.then == Way::Then::power_cut);
    finish();
    crash(true);
    finish();
    for (const auto& [id, name] : server_->files().streams())
      expect(way.then == Way::Then::power_cut || way.outage != Outage::reads ||
                 server_->files().lost(id).value().empty(),
             "messages of " + name + " count as lost");
    return reads;
  }
  const std::string& struck() const { return failing_.struck(); }

 private:
  void start() {
    server_ = SimJetStream::start(failing_, clock_, cache_);
    expect(server_ != nullptr, "the store does not open on a sound disk");
  }
  void crash(bool cuts_power) {
    server_.reset();
    cache_ = SimJetStream::Cache::least;
    if (cuts_power)
      disk_.power_cut();
    else
      disk_.kill();
    start();
  }
  void finish() {
    server_->pass(2);
    scene_->finish(*server_);
    for (const Received& late : server_->take_late_replies())
      expect(false, "a reply has waited for the disk to recover: " + late.payload);
  }

  SimVfs disk_;
  FailingVfs failing_{disk_};
  SimClock clock_;
  const std::unique_ptr<Scene> scene_;
  SimJetStream::Cache cache_;
  std::unique_ptr<SimJetStream> server_;
};

struct Choice {
  uint64_t step = 1;
  std::string scene, way;
  uint64_t call = 0;
};

// Returns the number of runs that have failed.
uint64_t sweep(const NamedScene& scene, const Choice& choice) {
  constexpr uint64_t kShownMost = 4;
  const bool has_cache = scene.cache != SimJetStream::Cache::none;
  Prepared prepared;
  {
    const auto server = SimJetStream::start(prepared.disk, prepared.clock);
    if (has_cache) server->add_ballast();
    scene.make()->prepare(*server);
    expect(server->close(), "the store does not close");
  }
  const std::vector<bool> reads =
      Run(prepared, scene, 0).play({"sound", Outage::none, Way::Then::recovers}, 0);
  const uint64_t calls = reads.size();
  uint64_t runs = 0, failures = 0;
  for (size_t call = 0; call < calls; ++call) {
    std::span<const Way> ways = kWays;
    if (!has_cache && reads[call]) ways = kWaysOfUncachedRead;
    for (size_t i = 0; i < ways.size(); ++i) {
      const Way& way = ways[i];
      if (choice.way.empty() ? (call + i) % choice.step != 0
                             : choice.way != way.name || choice.call != call)
        continue;
      ++runs;
      Run run(prepared, scene,
              call + 2);  // with the seed of the prepared disk, keys of segments would repeat
      try {
        (void)run.play(way, call);
      } catch (const std::runtime_error& fault) {
        if (++failures <= kShownMost)
          std::printf("failure_sweep 1 %s %s %llu (%s): %s\n", scene.name.c_str(), way.name,
                      static_cast<unsigned long long>(call), run.struck().c_str(), fault.what());
      }
    }
  }
  std::printf("%s: %llu calls, %llu runs, %llu failed\n", scene.name.c_str(),
              static_cast<unsigned long long>(calls), static_cast<unsigned long long>(runs),
              static_cast<unsigned long long>(failures));
  return failures;
}

}  // namespace
}  // namespace pipit::sim

int main(int count, char** arguments) {
  pipit::sim::Choice choice;
  if (count > 1) choice.step = std::max<uint64_t>(std::strtoull(arguments[1], nullptr, 10), 1);
  if (count > 2) choice.scene = arguments[2];
  if (count > 4) {
    choice.way = arguments[3];
    choice.call = std::strtoull(arguments[4], nullptr, 10);
  }
  (void)std::setvbuf(stdout, nullptr, _IONBF, 0);
  uint64_t failures = 0, scenes = 0;
  std::vector<pipit::sim::NamedScene> all = pipit::sim::failure_scenes();
  for (const pipit::sim::NamedScene& scene : pipit::sim::confirmation_scenes())
    all.push_back(scene);
  for (const pipit::sim::NamedScene& scene : all) {
    if (!choice.scene.empty() && choice.scene != scene.name) continue;
    ++scenes;
    try {
      failures += pipit::sim::sweep(scene, choice);
    } catch (const std::runtime_error& fault) {
      std::printf("%s on a sound disk: %s\n", scene.name.c_str(), fault.what());
      ++failures;
    }
  }
  return failures == 0 && scenes > 0 ? 0 : 1;
}

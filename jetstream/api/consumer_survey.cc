// Reports the state of all consumers of a stream, for monitoring.
#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "jetstream/api/consumer_api.h"
#include "jetstream/manager.h"
#include "jetstream/stream/stream.h"

namespace pipit::js {
namespace {

// The stream's reactor looks at so many before it does something else.
constexpr size_t kSurveyStep = 128;

}  // namespace

uint64_t count_pending(const StreamSetup& stream, const ConsumerReport& report) {
  PIPIT_ASSERT(report.filter != nullptr);
  const auto counted = report.filter->count(*stream.store, stream.id, report.next_seq);
  return report.lasts + (counted ? counted.value().messages : 0);
}

// As settle(), but waits for the reactors and for the disk once.
void ConsumerApi::settle_all(const std::vector<SetupRef>& streams) {
  homes_.catch_up();
  commits_.begin();
  store::Ticket latest = 0;
  AckWhen when = AckWhen::at_once;
  for (const SetupRef& stream : streams) {
    if (stream->consumers->count() == 0) continue;
    const auto state = stream->store->state(stream->id);
    if (!state) continue;
    latest = std::max(latest, state.value().ticket);
    when = std::min(when, stream->ack_when);
  }
  (void)commits_.wait(latest, when);
}

// The reactors look at consumers of several streams at a time, as each wait for a reactor takes longer than its work.
ConsumerApi::Survey ConsumerApi::look_at_all(const std::vector<SetupRef>& streams) {
  settle_all(streams);
  Survey survey;
  // That reactor may still write here when this thread has given up.
  struct Step {
    std::vector<std::pair<SetupRef, ConsumerRef>> consumers;
    std::vector<std::optional<ConsumerReport>> found;
  };
  std::vector<std::shared_ptr<Step>> steps(homes_.count());
  const auto look = [&](size_t home) {
    const std::shared_ptr<Step> step = std::move(steps[home]);
    if (step == nullptr) return;
    const bool seen = homes_.run(home, [step](Shard& shard) {
      step->found.reserve(step->consumers.size());
      for (const auto& [stream, consumer] : step->consumers) {
        Stream* const there = shard.find(stream->name());
        step->found.push_back(there == nullptr ? std::nullopt
                                               : there->consumers().report(consumer->name()));
      }
    });
    if (!seen) return;
    for (size_t i = 0; i < step->found.size(); ++i) {
      if (!step->found[i]) continue;
      const auto& [stream, consumer] = step->consumers[i];
      const uint64_t pending = count_pending(*stream, *step->found[i]);
      survey[stream->name()].push_back({consumer, std::move(*step->found[i]), pending});
    }
  };
  for (const SetupRef& stream : streams) {
    if (stream->consumers->count() == 0) continue;
    const size_t home = homes_.of(stream->name());
    for (const ConsumerRef& consumer : stream->consumers->all()) {
      std::shared_ptr<Step>& step = steps[home];
      if (step == nullptr) step = std::make_shared<Step>();
      step->consumers.emplace_back(stream, consumer);
      if (step->consumers.size() == kSurveyStep) look(home);
    }
  }
  for (size_t home = 0; home < steps.size(); ++home) look(home);
  return survey;
}

std::vector<Manager::StreamGlance> Manager::glance(std::string_view only) {
  std::vector<StreamGlance> all;
  // What is looked at together on one reactor. That reactor may still write here when this thread has given up.
  struct Step {
    std::vector<std::pair<SetupRef, ConsumerRef>> consumers;
    std::vector<size_t> of;  // the stream of each, in `all`
    std::vector<std::optional<ConsumerStats>> found;
  };
  std::vector<std::shared_ptr<Step>> steps(homes_.count());
  const auto look = [&](size_t home) {
    const std::shared_ptr<Step> step = std::move(steps[home]);
    if (step == nullptr) return;
    const bool seen = homes_.run(home, [step](Shard& shard) {
      step->found.reserve(step->consumers.size());
      for (const auto& [stream, consumer] : step->consumers) {
        Stream* const there = shard.find(stream->name());
        step->found.push_back(there == nullptr ? std::nullopt
                                               : there->consumers().glance(consumer->name()));
      }
    });
    if (!seen) return;
    for (size_t i = 0; i < step->found.size(); ++i)
      if (step->found[i]) all[step->of[i]].consumers.push_back(std::move(*step->found[i]));
  };
  for (const SetupRef& stream : catalogue_->all()) {
    if (!only.empty() && stream->name() != only) continue;
    all.push_back({stream, {}});
    if (stream->consumers->count() == 0) continue;
    all.back().consumers.reserve(stream->consumers->count());
    const size_t home = homes_.of(stream->name());
    for (const ConsumerRef& consumer : stream->consumers->all()) {
      std::shared_ptr<Step>& step = steps[home];
      if (step == nullptr) step = std::make_shared<Step>();
      step->consumers.emplace_back(stream, consumer);
      step->of.push_back(all.size() - 1);
      if (step->consumers.size() == kSurveyStep) look(home);
    }
  }
  for (size_t home = 0; home < steps.size(); ++home) look(home);
  return all;
}

}  // namespace pipit::js

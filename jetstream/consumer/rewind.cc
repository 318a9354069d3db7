#include "jetstream/consumer/rewind.h"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "jetstream/config/stream_config_json.h"
#include "jetstream/consumer/consumer_log.h"
#include "jetstream/store/file_store.h"
#include "jetstream/store/restored_ranges.h"
#include "jetstream/store/varint.h"
#include "protocol/jetstream/outbox_restored.h"

namespace pipit::js {
namespace {

class StreamRewind {
 public:
  StreamRewind(store::FileStore& files, store::StreamId stream, store::StreamId notes,
               store::SequenceRange restored)
      : files_(files), stream_(stream), notes_(notes), restored_(restored) {}

  Result<void> run() {
    const auto settings = files_.settings(stream_);
    if (!settings) return settings.error();
    const auto stored = read_stored_stream(settings.value().config);
    if (!stored || stored->config.retention == Retention::limits) return {};
    ConsumerLog log(files_, notes_);
    (void)log.take_cleaned_mark();  // it does not cover the restored messages
    ConsumerLog::Damage damage;
    auto consumers = log.recover(&damage);
    if (damage.unread) return *damage.unread;
    for (ConsumerLog::Remembered& each : consumers) {
      if (stored->config.metadata.contains(kOutboxKey)) {
        std::string& last = each.config.metadata[kOutboxRestoredKey];
        if (std::strtoull(last.c_str(), nullptr, 10) < restored_.last)
          last = std::to_string(restored_.last);
      }
      PIPIT_TRY(rewind(each));
      if (files_.is_behind()) PIPIT_TRY(commit());
    }
    return commit();
  }

 private:
  // Returns the lowest sequence that the consumer's deliver policy may include.
  Result<uint64_t> start_of(const ConsumerLog::Remembered& consumer) {
    const ConsumerConfig& config = consumer.config;
    if (config.deliver_policy == DeliverPolicy::newest)
      return files_.first_since(stream_, consumer.created_ns);
    if (config.opt_start_time) return files_.first_since(stream_, config.opt_start_time->unix_ns());
    return config.opt_start_seq;
  }

  Result<void> rewind(ConsumerLog::Remembered& consumer) {
    const auto start = start_of(consumer);
    if (!start) return start.error();
    const ConsumerSetup setup(consumer.config, consumer.created_ns, notes_);
    const auto first =
        files_.list(stream_, setup.filter().for_store(), std::max(start.value(), restored_.first),
                    1, store::Patience::wait);
    if (!first) return first.error();
    if (first.value().empty() || first.value().front() > restored_.last) return {};
    const uint64_t position = first.value().front() - 1;
    consumer.state.roll_back(position);
    if (!consumer.jobs.empty()) {
      consumer.jobs += kRewindRecord;
      put_varint(consumer.jobs, position);
    }
    ConsumerLog::Chain chain{consumer.whole};
    PIPIT_TRY(ConsumerLog(files_, notes_, true, consumer.written_ns)
                  .keep(setup, consumer.state, chain, consumer.proven_from, consumer.jobs));
    return {};
  }

  Result<void> commit() {
    while (files_.turn())
      if (const auto fault = files_.fault()) return *fault;
    return {};
  }

  store::FileStore& files_;
  const store::StreamId stream_, notes_;
  const store::SequenceRange restored_;
};

}  // namespace

Result<void> rewind_consumers(store::Vfs& vfs, store::FileStore& files, InternalStreams& internal) {
  const auto restored = store::RestoredRanges::load(vfs);
  if (!restored) return restored.error();
  if (restored.value().streams.empty()) return {};
  for (const auto& [stream, range] : restored.value().streams)
    if (const store::StreamId notes = internal.find(stream, ConsumerLog::kKind); notes != 0)
      PIPIT_TRY(StreamRewind(files, stream, notes, range).run());
  PIPIT_TRY(vfs.remove(store::RestoredRanges::kName));
  return vfs.sync_names();
}

}  // namespace pipit::js

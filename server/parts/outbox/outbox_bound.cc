// This part of Outbox configures its consumer, whose metadata stores the SentBound.
#include <algorithm>
#include <utility>

#include "protocol/jetstream/outbox_restored.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/client/js_api/stream_records.h"
#include "server/parts/jetstream/setup/outbox_stream.h"
#include "server/parts/outbox/outbox.h"

namespace pipit {

void Outbox::load_bound(const std::string& record, uint64_t last_seq) {
  const OutboxStore store = find_outbox_store(broker_, status_.account, options_.stream);
  const std::string life = marks_.names().id() + ' ' + std::to_string(store.restored_ns) + ' ' +
                           std::to_string(marks_.restored());
  bound_.set_store(store.folder, store.syncs_always ? life : std::string());
  sent_before_ = bound_.load(record, last_seq);
}

// `action`: as in the JetStream API.
void Outbox::write_consumer(uint64_t bound, std::string_view action, const Then& then) {
  const SentBound::Write write = bound_.begin_write(bound);
  ConsumerConfig config;
  config.name = kOutboxConsumer;
  config.description = "passes messages to the hub";
  config.ack_wait = std::chrono::hours(24 * 365 * 10);  // outages may be long
  config.max_ack_pending = -1;
  if (marks_.restored() != 0)
    config.metadata[js::kOutboxRestoredKey] = std::to_string(marks_.restored());
  if (!write.record.empty()) config.metadata[SentBound::kMetadataKey] = write.record;
  ask(js::api::create_consumer({.stream = options_.stream,
                                .name = kOutboxConsumer,
                                .config = write_consumer_config(config),
                                .action = action}),
      [this, write, then](Result<MessageView> answer) {
        if (bound_.must_remove_stamp(answer.ok() && !js::read_api_error(answer.value().payload)))
          remove_stamp(write);
        else
          bound_.end_write(write);
        then(std::move(answer));
      });
}

// Ends `write` afterwards. The outbox also sends if the removal fails: the hub is the only safe place for the messages of a failing disk.
void Outbox::remove_stamp(const SentBound::Write& write) {
  const auto task = [weak = weak_from_this(), &home = home_, folder = bound_.folder(), write] {
    const Result<void> removed = SentBound::remove_stamp(folder);
    home.mailbox().post([weak, write, why = removed.ok() ? std::string() : removed.error().text] {
      const auto self = weak.lock();
      if (!self || self->stopped_) return;
      if (!why.empty())
        self->say(true, "cannot record which messages it sends: " + why +
                            ". To avoid duplicates, delete the file outbox-stamp in " +
                            self->bound_.folder() + " before the next start");
      self->bound_.end_write(write);
      self->pump_soon();
    });
  };
  if (!broker_.background.try_post(task)) task();
}

// `next_seq`: as for SentBound::wanted().
void Outbox::update_bound(uint64_t next_seq) {
  if (const auto bound = bound_.wanted(next_seq))
    write_consumer(*bound, "update", [this](const Result<MessageView>&) { pump_soon(); });
}

// `seq_at_hub`: as for SentBound::end_check().
void Outbox::end_bound_check(uint64_t seq_at_hub) {
  if (Entry* const entry = window_.find(bound_.checked_seq())) {
    entry->hub_from = 0;
    window_.send_again(*entry);
  }
  if (bound_.end_check(seq_at_hub)) return;
  say(true,
      "the hub has messages that the store records as unsent, so the outbox looks up its whole "
      "backlog");
  sent_before_ = std::max(sent_before_, bound_.sent());
  rewinds_ = true;
}

}  // namespace pipit

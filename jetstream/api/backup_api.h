// BackupApi: streams handed to clients as backups, and made of them. A request is answered at once; what
// follows runs on a thread of its own (transfer/), and comes back to the worker when a stream is to appear.
//
// [worker], but for what Transfers runs.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "jetstream/api/catalogue.h"
#include "jetstream/api/consumer_api.h"
#include "jetstream/config/settings.h"
#include "jetstream/formats/advisory.h"
#include "jetstream/transfer/backup_writer.h"
#include "jetstream/transfer/chunk_receiver.h"
#include "jetstream/transfer/chunk_sender.h"
#include "jetstream/transfer/new_stream.h"
#include "jetstream/transfer/transfers.h"

namespace pipit::js {

class BackupApi {
 public:
  using Advise = std::function<void(Advisory)>;

  BackupApi(const Settings& settings, Catalogue& catalogue, Homes& homes, store::Clock& clock,
            Transfers& transfers, Advise advise)
      : settings_(settings),
        catalogue_(catalogue),
        homes_(homes),
        clock_(clock),
        transfers_(transfers),
        advise_(std::move(advise)) {}

  // Begins a backup: what it holds is settled when this returns. `begin` hands it over; to be called when
  // the request was answered.
  struct Snapshot {
    ArchivedState state;
    std::function<void()> begin;
  };
  std::optional<ApiError> snapshot(const SetupRef& stream, const ChunkSender::Wish& wish,
                                   bool consumers, Snapshot& out);
  // Waits for the backup of `stream`, which begin_restore() has made. Where its chunks are to be
  // published.
  std::optional<ApiError> restore(const SetupRef& stream, std::string& deliver_subject);

 private:
  std::vector<ArchivedConsumer> consumers_of(const SetupRef& stream);
  void send(const SetupRef& stream, Backup& backup, const ChunkSender::Wish& wish);
  void receive(const SetupRef& stream, const std::shared_ptr<ChunkReceiver>& chunks,
               Host::Subscription subscription);
  std::optional<ApiError> finish(const SetupRef& stream, const NewStream& filled, SetupRef& out);

  const Settings& settings_;
  Catalogue& catalogue_;
  Homes& homes_;
  store::Clock& clock_;
  Transfers& transfers_;
  const Advise advise_;
};

}  // namespace pipit::js

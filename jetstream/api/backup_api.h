// BackupApi: sends stream backups to clients, and restores streams from backups. It answers each
// request immediately. The transfer then runs on its own thread (transfer/), and returns to the
// worker to publish a restored stream.
//
// [worker], except for the functions that Transfers runs.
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

  // Starts a backup, whose contents are fixed when snapshot() returns. Call `begin` after the reply
  // to start sending it.
  struct Snapshot {
    ArchivedState state;
    std::function<void()> begin;
  };
  std::optional<ApiError> snapshot(const SetupRef& stream, const ChunkSender::Wish& wish,
                                   bool consumers, Snapshot& out);
  // Starts receiving the backup of `stream`, which begin_restore() has created. Sets
  // `deliver_subject` to the subject for its chunks.
  std::optional<ApiError> restore(const SetupRef& stream, std::string& deliver_subject);

 private:
  Result<void> read_consumers(const SetupRef& stream, std::vector<ArchivedConsumer>& consumers);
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

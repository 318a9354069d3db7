#include "server/parts/http/static_files/file_download.h"

#include <utility>

#include "pipit/options.h"
#include "pipit/result.h"
#include "server/broker/broker.h"
#include "server/parts/http/static_files/file_answer.h"
#include "server/parts/http/static_files/private_files.h"

namespace pipit::static_files {

struct FileDownload::State {
  Receiver* receiver;  // on the reactor only; null: the download has ended
  FileAnswer answer;
  bool is_reading = false;  // a worker has `answer`
};

FileDownload::FileDownload(Reactor& reactor, Receiver& receiver, const net::HttpHead& head,
                           std::string extra, bool close)
    : reactor_(reactor) {
  const Options& options = reactor.settings().options;
  for (const auto& [name, value] : options.websocket.headers)
    extra.append(name).append(": ").append(value).append("\r\n");
  state_ = std::make_shared<State>(State{
      &receiver,
      FileAnswer(options.websocket.files, private_files(options, reactor.broker().store_folder),
                 options.websocket.single_page_app, head, std::move(extra), close)});
}

FileDownload::~FileDownload() { state_->receiver = nullptr; }

bool FileDownload::is_reading() const { return state_->is_reading; }

bool FileDownload::complete() const { return !is_reading() && state_->answer.complete(); }

bool FileDownload::read_piece(net::WorkerPool& workers,
                              const std::shared_ptr<ContentHashes>& hashes) {
  PIPIT_ASSERT(!is_reading() && !complete());
  state_->is_reading = true;
  return workers.try_post([state = state_, hashes, &mailbox = reactor_.mailbox()] {
    mailbox.post([state, piece = state->answer.next(*hashes)]() mutable {
      state->is_reading = false;
      if (state->receiver != nullptr) state->receiver->on_piece(std::move(piece));
    });
  });
}

}  // namespace pipit::static_files

// The requests of a Session that need no login: files and /healthz.
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "pipit/options.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/web/http/answer.h"
#include "server/web/http/file_answer.h"
#include "server/web/http/private_files.h"
#include "server/web/http/request.h"
#include "server/web/http/session.h"
#include "transport/http/head.h"
#include "transport/worker_pool.h"

namespace pipit::http_api {
namespace {

constexpr int64_t kStalledDownloadNs = 60 * kNsPerSecond;

}  // namespace

struct Session::Download {
  Session* session;  // on the reactor only; null: it has ended
  FileAnswer answer;
  bool reading = false;  // the thread for files has `answer`
};

bool Session::is_public(const net::HttpHead& head) const {
  const WebsocketOptions& options = reactor_.settings().options.websocket;
  if (!options.http_api || (options.healthz && head.path() == "/healthz")) return true;
  return !options.files.empty() && !is_api_path(head.path());
}

void Session::serve_public(const net::HttpHead& head) {
  const WebsocketOptions& options = reactor_.settings().options.websocket;
  const bool asks_health = options.healthz && head.path() == "/healthz";
  client_->admission().suspend_login_timeout();
  if (!asks_health && options.files.empty()) return refuse(404, "this port serves WebSockets");
  if (head.method != "GET" && !head_only_) {
    cors_ += "Allow: GET, HEAD\r\n";
    return refuse(405, "this path takes GET and HEAD");
  }
  // Everybody may ask here, so the reasons are on the monitoring port only.
  if (asks_health)
    return answer(health_answer(shared_.is_healthy(reactor_.broker()), cors_, !keeps_alive_));
  std::string headers = cors_;
  for (const auto& [name, value] : options.headers)
    headers.append(name).append(": ").append(value).append("\r\n");
  download_ = std::make_shared<Download>(Download{
      this, FileAnswer(options.files,
                       private_files(reactor_.settings().options, reactor_.broker().store_folder),
                       head, std::move(headers), !keeps_alive_)});
  step_ = Step::file;
  set_deadline(kStalledDownloadNs);
  read_piece();
}

void Session::read_piece() {
  if (download_ == nullptr || download_->reading || !out_.empty()) return;
  if (download_->answer.complete()) {
    drop_download();
    return answer({});
  }
  download_->reading = true;
  const bool posted =
      shared_.file_reads->try_post([download = download_, &mailbox = reactor_.mailbox()] {
        mailbox.post([download, piece = download->answer.next()]() mutable {
          if (download->session != nullptr) download->session->on_piece(std::move(piece));
        });
      });
  if (posted) return;
  drop_download();
  refuse(503, "no thread can be started to read the file");
}

void Session::on_piece(std::optional<std::string> piece) {
  download_->reading = false;
  if (!piece) return end(EIO);
  out_ += *piece;
  if (send()) read_piece();
  client_->count_buffers();
}

// The kernel reports room only when much has been read, so this looks at what it holds.
void Session::check_download() {
  const size_t unsent = below_->unsent_bytes();
  if (unsent >= std::exchange(unsent_, unsent) && !download_->reading) return end(ETIMEDOUT);
  set_deadline(kStalledDownloadNs);
}

void Session::drop_download() {
  if (download_ != nullptr) std::exchange(download_, nullptr)->session = nullptr;
}

}  // namespace pipit::http_api

#include "server/parts/http/lingering_close.h"

#include <algorithm>
#include <utility>

#include "pipit/result.h"
#include "server/broker/reactor.h"

namespace pipit::http_api {
namespace {

constexpr int64_t kLongestNs = 30 * kNsPerSecond;
constexpr int64_t kQuietNs = 5 * kNsPerSecond;  // the idle timeout
constexpr size_t kTrash = 16 * 1024;

}  // namespace

class LingeringClose::Sender final : private net::StreamHandler {
 public:
  Sender(LingeringClose& all, Reactor& reactor, std::unique_ptr<net::ByteStream> stream,
         std::string unsent, const net::BodyDecoder& rest)
      : all_(all),
        reactor_(reactor),
        stream_(std::move(stream)),
        unsent_(std::move(unsent)),
        rest_(rest),
        timer_(*this, &Sender::on_timer),
        began_ns_(reactor.after(0)) {}
  ~Sender() override {
    reactor_.timers().cancel(timer_);
    stream_->close(0, "");
  }

  void begin() {
    reactor_.await_peer(timer_, kQuietNs);
    stream_->start(this);
    stream_->resume_reading();
    on_writable();
  }

 private:
  std::span<std::byte> on_alloc() override {
    reactor_.awake();
    return all_.trash_;
  }
  void on_read(size_t n) override {
    if (n == 0) return;
    std::string_view bytes(reinterpret_cast<const char*>(all_.trash_.data()), n);
    rest_.take(bytes, nullptr);
    heard_ = true;
    end_if_complete();
  }
  void on_writable() override {
    const iovec part{unsent_.data(), unsent_.size()};
    if (!unsent_.empty()) unsent_.erase(0, stream_->write({&part, 1}));
    end_if_complete();
  }
  void on_end(int sys_errno, uint16_t, std::string_view) override {
    rest_ = net::BodyDecoder();
    if (sys_errno != 0) unsent_.clear();
    end_if_complete();
  }

  void end_if_complete() {
    if (!rest_.complete() || !unsent_.empty()) return;
    // This may be a callback of the stream, which must not be destroyed there.
    over_ = true;
    reactor_.timers().arm(timer_, reactor_.now_ns());
  }
  void on_timer() {
    const int64_t left_ns =
        reactor_.peer_time().deadline_ns({began_ns_, kLongestNs}) - reactor_.now_ns();
    if (!over_ && std::exchange(heard_, false) && left_ns > 0)
      return reactor_.await_peer(timer_, std::min(left_ns, kQuietNs));
    std::erase_if(all_.senders_, [this](const auto& each) { return each.get() == this; });
  }

  LingeringClose& all_;
  Reactor& reactor_;
  std::unique_ptr<net::ByteStream> stream_;
  std::string unsent_;
  net::BodyDecoder rest_;
  MemberTimer<Sender> timer_;
  const int64_t began_ns_;
  bool heard_ = false;  // since the last call of on_timer()
  bool over_ = false;
};

LingeringClose::LingeringClose() = default;
LingeringClose::~LingeringClose() = default;

void LingeringClose::keep(Reactor& reactor, std::unique_ptr<net::ByteStream> stream,
                          std::string unsent, const net::BodyDecoder& rest) {
  PIPIT_ASSERT(!is_full());
  trash_.resize(kTrash);
  senders_.push_back(
      std::make_unique<Sender>(*this, reactor, std::move(stream), std::move(unsent), rest));
  senders_.back()->begin();
}

void LingeringClose::close_all() { senders_.clear(); }

}  // namespace pipit::http_api

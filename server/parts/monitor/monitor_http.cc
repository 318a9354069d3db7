#include "server/parts/monitor/monitor_http.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "pipit_config.h"
#include "server/broker/broker.h"
#include "server/broker/reactor.h"
#include "server/buffers/budget/limit_sizes.h"
#include "server/ingress/protected_mode.h"
#include "server/ingress/write_progress.h"
#include "server/parts/monitor/hang_watch.h"
#include "server/parts/monitor/health.h"
#include "server/parts/monitor/live_page.h"
#include "server/parts/monitor/metrics.h"
#include "server/parts/monitor/monitor_page.h"
#include "server/parts/monitor/overview.h"
#include "server/parts/monitor/page_access.h"
#include "server/parts/monitor/standby_port.h"
#include "server/parts/monitor/status_sources.h"
#include "transport/handover_stream.h"
#include "transport/http/body.h"
#include "transport/http/head.h"
#include "transport/http/response_writer.h"
#include "transport/platform/socket.h"
#include "transport/tcp_listener.h"
#include "transport/tcp_stream.h"

namespace pipit {
namespace {

constexpr size_t kMaxPeers = 256;                          // further ones wait in the kernel
constexpr int64_t kRequestDeadlineNs = 10 * kNsPerSecond;  // for the whole request
// How long a client may read nothing of its answer. The kernel reports room for more only after a
// megabyte or so, which a slow line takes a minute to carry.
constexpr int64_t kUnreadDeadlineNs = 60 * kNsPerSecond;
// When there is no room for further peers, these shorter deadlines apply.
constexpr int64_t kCrowdedRequestNs = kNsPerSecond, kCrowdedUnreadNs = 3 * kNsPerSecond;
constexpr int64_t kCrowdedAnswerNs = 10 * kNsPerSecond;  // for the server's own answer
constexpr int64_t kCrowdedLookNs = 100 * kNsPerMs;
constexpr int64_t kLostLookNs = kNsPerSecond;
constexpr size_t kFirstBuffer = 4096;      // of a request's head; it grows to net::kMaxHttpHead
constexpr size_t kPieceBytes = 32 * 1024;  // of an answer

// How long a connection that was just accepted has waited in the kernel without sending anything.
int64_t silent_in_backlog_ns(int fd) {
  return net::has_unread_input(fd) ? 0 : net::silent_for_ns(fd);
}

// Each connection carries one request.
std::string closing_head(int status, std::string_view type, size_t size,
                         std::string_view more_headers) {
  const std::string headers =
      std::string(more_headers) + net::date_header() + "Connection: close\r\n";
  return net::response_head(status, headers, type, size);
}

std::string response(int status, std::string_view type, std::string_view body,
                     std::string_view more_headers, bool head_only) {
  std::string out = closing_head(status, type, body.size(), more_headers);
  if (!head_only) out.append(body);
  return out;
}

constexpr std::string_view kText = net::kPlainTextType;
constexpr std::string_view kHtml = "text/html; charset=utf-8";
constexpr std::array<std::pair<std::string_view, MonitorPage>, 11> kPages = {{
    {"/varz", MonitorPage::varz},
    {"/connz", MonitorPage::connz},
    {"/subsz", MonitorPage::subsz},
    {"/jsz", MonitorPage::jsz},
    {"/healthz", MonitorPage::healthz},
    {"/accountz", MonitorPage::accountz},
    {"/accstatz", MonitorPage::accstatz},
    {"/routez", MonitorPage::routez},
    {"/gatewayz", MonitorPage::gatewayz},
    {"/leafz", MonitorPage::leafz},
    {"/metrics", MonitorPage::metrics},
}};
constexpr std::array<std::string_view, 5> kPagesNotBuilt = {"/ipqueuesz", "/stacksz", "/debug/vars",
                                                            "/expvarz", "/profilez"};

// `text` within the quotes of an attribute in HTML.
std::string as_attribute(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '"' || c == '&' || c == '<' || c == '>')
      out += "&#" + std::to_string(c) + ';';
    else
      out += c;
  }
  return out;
}

// Without repeated slashes and dot segments, as the paths of endpoints are.
std::string clean_path(std::string_view path) {
  std::vector<std::string_view> parts;
  for (size_t at = 0; at < path.size();) {
    const size_t end = std::min(path.find('/', at), path.size());
    const std::string_view part = path.substr(at, end - at);
    at = end + 1;
    if (part == ".." && !parts.empty()) parts.pop_back();
    if (!part.empty() && part != "." && part != "..") parts.push_back(part);
  }
  std::string clean;
  for (const std::string_view part : parts) clean.append("/").append(part);
  return clean.empty() || path.ends_with('/') ? clean + "/" : clean;
}

}  // namespace

struct MonitorHttp::Impl {
  using Body = std::shared_ptr<PageText>;  // null: none

  // One request and its answer; then the connection is closed.
  class Peer final : public net::StreamHandler {
   public:
    // `fd` is the socket of `stream`.
    Peer(Impl& owner, uint64_t id, int fd, std::unique_ptr<net::HandoverStream> stream)
        : owner_(owner),
          id_(id),
          fd_(fd),
          stream_(std::move(stream)),
          timer_(*this, &Peer::on_deadline) {
      progress_.note_unblocked(owner.now_ns() - silent_in_backlog_ns(fd));
      grow_buffer(kFirstBuffer);
      arm(kRequestDeadlineNs);
    }
    ~Peer() override {
      owner_.home().timers().cancel(timer_);
      owner_.heads.remove(buffer_.size());
    }
    void start() { stream_->start(this); }
    // `body` is sent after `text`, piece by piece.
    void answer(std::string text, Body body = nullptr) {
      out_ = std::move(text);
      body_ = std::move(body);
      send();
    }
    void send() {
      if (ended_) return;
      if (sent_ == out_.size() && body_ != nullptr) {
        out_.clear();
        sent_ = 0;
      }
      if (sent_ == 0 && body_ != nullptr) body_->read(place_, out_, kPieceBytes);
      if (out_.empty()) return end();
      const iovec rest = {out_.data() + sent_, out_.size() - sent_};
      sent_ += stream_->write({&rest, 1});
      if (sent_ == out_.size()) {
        if (body_ == nullptr || out_.size() < kPieceBytes) return end();
        owner_.send_later(id_);  // the reactor serves its clients between two pieces
      }
      progress_.restart(*stream_, owner_.now_ns());
      arm(kUnreadDeadlineNs);
    }
    void turn_away() {
      answer(response(503, kText, "too many requests are pending\n", "", head_only_));
      end();
    }
    bool ended() const { return ended_; }
    // True if the server has waited too long for this peer to send its request, or to read its answer. A peer that
    // waits for the server is idle only if it has given up, as scrapers do while a disk hangs.
    bool is_idle(int64_t now_ns) {
      if (ended_) return false;
      const PeerWait wait{waited_since_ns(), asked_ ? kCrowdedUnreadNs : kCrowdedRequestNs};
      if (now_ns < owner_.home().peer_time().deadline_ns(wait)) return false;
      if (!asked_) return !net::has_unread_input(fd_);
      return out_.empty() ? net::has_hung_up(fd_) : !progress_.check(*stream_, now_ns);
    }
    bool is_reading() const { return !ended_ && !out_.empty(); }
    bool waits_for_answer() const { return asked_ && !ended_ && out_.empty(); }
    // When the server began to wait for the peer: first for its request, then for it to read the response.
    int64_t waited_since_ns() const { return progress_.taken_ns(); }
    const net::PeerAddress& address() const { return stream_->peer(); }
    // The stream with all that was read from it, for the next handler. Not inside a callback.
    std::unique_ptr<net::ByteStream> give_up() {
      stream_->give_back(buffer_.substr(0, filled_));
      return std::move(stream_);
    }
    void end() {
      if (ended_) return;
      ended_ = true;
      stream_->close(0, "");
      owner_.forget(id_);
    }

   private:
    void grow_buffer(size_t bytes) {
      buffer_.resize(buffer_.size() + bytes);
      owner_.heads.add(bytes);
    }
    void await_rest_of_head() {
      if (filled_ < buffer_.size()) return;
      const size_t more = std::min(filled_, net::kMaxHttpHead - filled_);
      // kMaxPeers bounds the first buffers. If they counted here, idle peers would leave no room for a browser's cookies.
      const uint64_t grown = owner_.heads.bytes() - owner_.peers.size() * kFirstBuffer;
      const MemoryOwner& payer = *owner_.heads.owner();
      if (grown + more <= 2 * net::kMaxHttpHead || payer.may_grow(more)) return grow_buffer(more);
      stream_->pause_reading();
      answer(response(503, kText, payer.refuse(more) + '\n', "", false));
    }
    std::span<std::byte> on_alloc() override {
      if (!request_body_.complete()) return owner_.dropped_body;
      return {reinterpret_cast<std::byte*>(buffer_.data()) + filled_, buffer_.size() - filled_};
    }
    void on_read(size_t n) override {
      owner_.home().awake();
      if (!request_body_.complete())
        return drop_body({reinterpret_cast<const char*>(owner_.dropped_body.data()), n});
      const bool ends_line =
          std::string_view(buffer_).substr(filled_, n).find('\n') != buffer_.npos;
      filled_ += n;
      // A long head is parsed again only at a line end, or when the buffer is full.
      if (!ends_line && filled_ > kFirstBuffer && filled_ < buffer_.size()) return;
      net::HttpHead head;
      size_t size = 0;
      switch (parse_head(head, size)) {
        case net::HttpParse::need_more:
          return await_rest_of_head();
        case net::HttpParse::done:
          break;
        case net::HttpParse::bad:
          return refuse_malformed();
        case net::HttpParse::too_large:
          stream_->pause_reading();
          return answer(response(431, kText, net::status_text(431), "", false));
      }
      // Such a client does not send its body unless the server asks for it.
      if (!head.has_token("Expect", "100-continue")) request_body_ = net::BodyDecoder(head);
      drop_body(std::string_view(buffer_).substr(size, filled_ - size));
    }
    net::HttpParse parse_head(net::HttpHead& head, size_t& size) const {
      return net::parse_http_head({buffer_.data(), filled_}, head, size, net::HttpBody::allowed,
                                  net::HttpSyntax::lenient);
    }
    void refuse_malformed() {
      stream_->pause_reading();
      answer(response(400, kText, "400 Bad Request", "", false));
    }
    // Serves the request at the end of its body. A close with unread input would reset the connection, and lose the answer.
    void drop_body(std::string_view bytes) {
      request_body_.take(bytes, nullptr);
      if (!request_body_.fault().empty()) return refuse_malformed();
      if (!request_body_.complete()) return;
      net::HttpHead head;
      size_t size = 0;
      parse_head(head, size);
      stream_->pause_reading();
      asked_ = true;
      head_only_ = head.method == "HEAD";
      owner_.home().timers().cancel(timer_);  // gathering a large answer may take long
      owner_.serve(id_, head);
    }
    void on_writable() override { send(); }
    void on_end(int, uint16_t, std::string_view) override { end(); }
    void on_deadline() { end(); }
    void arm(int64_t span_ns) { owner_.home().await_peer(timer_, span_ns); }

    Impl& owner_;
    const uint64_t id_;
    const int fd_;
    std::unique_ptr<net::HandoverStream> stream_;
    MemberTimer<Peer> timer_;
    WriteProgress progress_;
    std::string buffer_, out_;
    net::BodyDecoder request_body_;
    Body body_;
    PageText::Place place_;
    size_t filled_ = 0, sent_ = 0;
    bool asked_ = false, head_only_ = false, ended_ = false;
  };

  // A request for a page that has to be gathered from the reactors.
  struct Reader {
    uint64_t id;
    bool head_only;
    std::string_view type;  // static text
    std::string cors;       // header lines
  };

  // A page that is being gathered. Requests that come meanwhile share the next answer, so that nobody gets figures that
  // are older than the request.
  struct Gathering {
    MonitorPage page;
    MonitorQuery query;
    std::vector<Reader> readers = {}, next_readers = {};
    std::weak_ptr<const std::string> work = {};  // expired: the callback was dropped
  };
  using Gatherings = std::map<std::string, Gathering>;  // by path and query

  explicit Impl(StatusSources& sources) : status(sources), broker(sources.broker) {}

  Reactor& home() { return *broker.reactors[0]; }
  int64_t now_ns() { return home().after(0); }

  void accept(net::Loop& loop, int fd, net::PeerAddress from, std::string read_already = {}) {
    home().awake();
    const uint64_t id = ++last_id;
    std::unique_ptr<net::ByteStream> stream =
        std::make_unique<net::TcpStream>(loop, fd, std::move(from), std::move(read_already));
    status.listeners.add_tls(kPageClient, stream, tls_scratch, home().mailbox(), false, {});
    auto peer = std::make_unique<Peer>(*this, id, fd,
                                       std::make_unique<net::HandoverStream>(std::move(stream)));
    Peer& started = *peer;
    peers.emplace(id, std::move(peer));
    started.start();
    keep_room();
  }

  // Idle peers must not keep a probe from its answer. If all peers are busy, new ones wait until one has ended.
  void keep_room() {
    const auto is_open = [](const auto& each) { return !each.second->ended(); };
    bool full = static_cast<size_t>(std::ranges::count_if(peers, is_open)) >= kMaxPeers;
    if (full) {
      const auto idle = std::ranges::find_if(
          peers, [now = now_ns()](const auto& each) { return each.second->is_idle(now); });
      if (idle != peers.end()) idle->second->end();
      full = idle == peers.end() && !turn_one_away();
      if (full) home().timers().arm(room_timer, home().after(kCrowdedLookNs));
    }
    listener.hold(full);
  }

  // If a request has waited very long, as while a disk hangs, the next oldest one gives up its place. The oldest stays, so
  // that the server also makes room at once for all that wait in the kernel. False if no place became free.
  bool turn_one_away() {
    const auto waits = [](const auto& each) { return each.second->waits_for_answer(); };
    const auto oldest = std::ranges::find_if(peers, waits);
    if (oldest == peers.end() || now_ns() - oldest->second->waited_since_ns() < kCrowdedAnswerNs)
      return false;
    const auto next = std::find_if(std::next(oldest), peers.end(), waits);
    if (next == peers.end()) return false;
    next->second->turn_away();
    return true;
  }

  // Not destroyed inside its own callback: at the end of the turn.
  void forget(uint64_t id) {
    home().mailbox().post([this, id] {
      peers.erase(id);
      keep_room();
      if (broker.memory.limit() != 0) gather_lost();
    });
  }

  void send_later(uint64_t id) {
    home().mailbox().post([this, id] {
      if (const auto found = peers.find(id); found != peers.end()) found->second->send();
    });
  }

  void serve(uint64_t id, const net::HttpHead& head);
  void reply(uint64_t id, std::string text, Body body = nullptr) {
    const auto found = peers.find(id);
    if (found != peers.end()) found->second->answer(std::move(text), std::move(body));
  }
  // True if protected mode refuses the peer, which has then got its answer.
  bool refuses_other_machine(uint64_t id, bool head_only);
  std::string base_path() const;
  std::string index_page() const;
  bool shows_page(const net::HttpHead& head) const;
  void forget_gone(std::vector<Reader>& readers) const {
    std::erase_if(readers, [this](const Reader& each) { return !peers.contains(each.id); });
  }
  void gather(Gatherings::iterator entry);
  void on_gathered(const std::string& target, const Body& text);
  void gather_lost();
  void answer_scrape_during_hang(const std::string& target, const MonitorQuery& query);
  bool has_room_for(MonitorPage page);
  void serve_overview(uint64_t id, const net::HttpHead& head);
  void serve_socket(uint64_t id, const net::HttpHead& head);

  StatusSources& status;
  Broker& broker;
  MemoryCharge answers{broker.memory, MemoryKind::monitoring};  // that readers have not taken yet
  MemoryCharge heads{broker.memory.request_heads(), MemoryKind::connections,
                     kFirstBuffer};  // the buffers of the peers
  ServePage serve_page;
  net::TcpListener listener;
  net::TlsScratch tls_scratch;
  std::array<std::byte, kFirstBuffer> dropped_body{};  // peers read request bodies into it
  std::map<uint64_t, std::unique_ptr<Peer>> peers;     // oldest first
  uint64_t last_id = 0;
  int64_t next_refusal_line_ns = 0;
  MemberTimer<Impl> room_timer{*this, &Impl::keep_room};
  Gatherings gatherings;
  MemberTimer<Impl> lost_timer{*this, &Impl::gather_lost};
};

bool MonitorHttp::Impl::refuses_other_machine(uint64_t id, bool head_only) {
  const auto found = peers.find(id);
  if (found == peers.end() ||
      !is_monitoring_closed(broker, listener.descriptor(), found->second->address()))
    return false;
  const std::string why = protection_text(broker.options, kPageClient);
  broker.incidents.shut_out(kPageClient, found->second->address().host, net::Loop::unix_ns());
  // Scrapers do not show the body, and ask again every few seconds.
  if (now_ns() >= next_refusal_line_ns) {
    next_refusal_line_ns = now_ns() + 60 * kNsPerSecond;
    broker.log.line(LogLevel::warning,
                    "Refused a request from " + found->second->address().host + ": " + why);
  }
  reply(id, response(403, kText, why + '\n', "", head_only));
  return true;
}

// What the paths of all endpoints begin with, as in "/nats"; empty: nothing.
std::string MonitorHttp::Impl::base_path() const {
  std::string_view base = broker.options.http_base_path;
  while (base.ends_with('/')) base.remove_suffix(1);
  return (base.empty() || base.starts_with('/') ? "" : "/") + std::string(base);
}

std::string MonitorHttp::Impl::index_page() const {
  const std::string base = as_attribute(base_path());
  std::string out =
      "<!DOCTYPE html>\n<html lang=\"en\"><head><title>pipit</title></head><body>\n"
      "<h1>pipit " PIPIT_VERSION "</h1>\n";
  for (const auto& [path, title] :
       {std::pair{"varz", "General"}, std::pair{"connz", "Connections"},
        std::pair{"subsz", "Subscriptions"}, std::pair{"jsz", "JetStream"},
        std::pair{"accountz", "Accounts"}, std::pair{"accstatz", "Account Statistics"},
        std::pair{"healthz", "Health Probe"}, std::pair{"metrics", "Metrics for Prometheus"}})
    out += "<a href=\"" + base + "/" + path + "\">" + title + "</a><br>\n";
  return out + "</body></html>\n";
}

// The page for people. Programs without gzip, and servers that have it switched off, get index_page().
bool MonitorHttp::Impl::shows_page(const net::HttpHead& head) const {
  return status.overview != nullptr && broker.settings()->options.monitor_page &&
         head.has_token("Accept-Encoding", "gzip");
}

void MonitorHttp::Impl::serve(uint64_t id, const net::HttpHead& head) {
  const std::string_view raw_path = head.path(), query_text = head.query();
  const bool head_only = head.method == "HEAD";
  if (const std::string clean = clean_path(raw_path); clean != raw_path) {
    std::string headers = "Location: " + clean;
    if (!query_text.empty()) headers.append("?").append(query_text);
    return reply(id, response(307, kText, "Temporary Redirect\n", headers + "\r\n", head_only));
  }
  std::string_view path = raw_path;
  const auto not_found = [&] {
    reply(id, response(404, kText, "404 page not found\n", "X-Content-Type-Options: nosniff\r\n",
                       head_only));
  };
  if (const std::string base = base_path(); !base.empty()) {
    if (!path.starts_with(base)) return not_found();
    path.remove_prefix(base.size());
    if (path.empty()) path = "/";
  }
  if (path != "/healthz" && refuses_other_machine(id, head_only)) return;
  if (path == "/subscriptionsz") path = "/subsz";
  if (std::find(kPagesNotBuilt.begin(), kPagesNotBuilt.end(), path) != kPagesNotBuilt.end())
    return reply(id,
                 response(501, kText, std::string(path) + " is not supported\n", "", head_only));
  if (path == "/raftz")
    return reply(id, response(404, kText, "No Raft nodes registered", "", head_only));
  const auto* const found = std::find_if(kPages.begin(), kPages.end(),
                                         [&](const auto& one) { return one.first == path; });
  const bool has_page = status.overview != nullptr && broker.settings()->options.monitor_page;
  const bool is_own =
      path == "/metrics" || (has_page && path == "/overviewz") || (path == "/" && shows_page(head));
  const std::shared_ptr<const Settings> now = broker.settings();
  // A probe may use any name, and the WebSocket has a login.
  if (path != "/healthz" && path != "/nats")
    if (const std::string fault = fault_of_monitor_request(now->options, head, is_own);
        !fault.empty())
      return reply(
          id, response(403, kText, fault + '\n', "X-Content-Type-Options: nosniff\r\n", head_only));
  if (has_page) {
    if (path == "/overviewz") return serve_overview(id, head);
    if (path == "/nats") return serve_socket(id, head);
  }
  if (path != "/" && found == kPages.end()) return not_found();
  ++status.monitor_requests[std::string(path)];
  if (path == "/")
    return reply(id, shows_page(head)
                         ? response(200, kHtml, live_page(), live_page_headers(), head_only)
                         : response(200, kHtml, index_page(), "", head_only));
  const MonitorPage page = found->second;
  std::string error;
  const std::optional<MonitorQuery> parsed = parse_monitor_query(page, query_text, error);
  if (parsed) error = fault_of_query(broker, page, *parsed);
  if (!error.empty()) return reply(id, response(400, kText, error, "", head_only));
  const MonitorQuery& query = *parsed;
  if (const std::string lack = lack_of_memory(broker, page, query); !lack.empty())
    return reply(id, response(503, kText, lack + '\n', "", head_only));
  const std::string cors = is_own ? "" : monitor_cors_headers(now->options, head);
  if (page == MonitorPage::healthz) {
    const Health health = health_of(status, query);
    return reply(id, response(health.status, "application/json", health.json, cors, head_only));
  }
  const std::string_view type = page == MonitorPage::metrics ? kPrometheusText : "application/json";
  const auto [entry, is_first] = gatherings.try_emplace(
      std::string(path) + '?' + std::string(query_text), Gathering{page, query});
  std::vector<Reader>& next = entry->second.next_readers;
  if (next.size() >= 2 * kMaxPeers) forget_gone(next);
  next.push_back({id, head_only, type, cors});
  if (is_first) gather(entry);
}

// For all readers of the entry that are still there. Without any, it erases the entry.
void MonitorHttp::Impl::gather(Gatherings::iterator entry) {
  Gathering& one = entry->second;
  for (const Reader& each : std::exchange(one.next_readers, {})) one.readers.push_back(each);
  forget_gone(one.readers);
  if (one.readers.empty()) {
    gatherings.erase(entry);
    return;
  }
  if (!lost_timer.armed()) home().timers().arm(lost_timer, home().after(kLostLookNs));
  if (!has_room_for(one.page)) return;
  const auto target = std::make_shared<const std::string>(entry->first);
  one.work = target;
  gather_page(status, one.page, one.query, true,
              [this, target](const Body& text) { on_gathered(*target, text); });
}

// Under `memory_limit`, a page with lists waits while two others are gathered, or while readers hold sizes::kUnreadPages.
// Readers that have stopped then make room.
bool MonitorHttp::Impl::has_room_for(MonitorPage page) {
  const uint64_t limit = broker.memory.limit();
  if (limit == 0 || page == MonitorPage::varz) return true;
  const auto is_gathered = [](const auto& each) {
    return each.second.page != MonitorPage::varz && !each.second.work.expired();
  };
  if (std::ranges::count_if(gatherings, is_gathered) >= 2) return false;
  if (answers.bytes() <= sizes::kUnreadPages.of(limit)) return true;
  for (const auto& [id, peer] : peers)
    if (peer->is_reading() && peer->is_idle(now_ns())) peer->end();
  return false;
}

void MonitorHttp::Impl::on_gathered(const std::string& target, const Body& text) {
  const auto entry = gatherings.find(target);
  if (entry == gatherings.end()) return;  // the port is closed
  entry->second.work.reset();
  const size_t bytes = text->memory() + kPieceBytes;
  answers.add(bytes);
  // Counted until its last reader has ended.
  const Body body(text.get(), [this, text, bytes](PageText*) { answers.remove(bytes); });
  for (const Reader& each : std::exchange(entry->second.readers, {}))
    reply(each.id, closing_head(200, each.type, body->size(), each.cors),
          each.head_only ? nullptr : body);
  gather(entry);
}

// Also for pages that have waited for memory. An account that loses JetStream by a reload drops the questions that wait for it.
void MonitorHttp::Impl::gather_lost() {
  for (auto entry = gatherings.begin(); entry != gatherings.end();)
    if (const auto each = entry++; each->second.work.expired()) gather(each);
  for (const auto& [target, one] : gatherings)
    if (one.page == MonitorPage::metrics && !(one.readers.empty() && one.next_readers.empty()))
      answer_scrape_during_hang(target, one.query);
  if (!gatherings.empty() && !lost_timer.armed())
    home().timers().arm(lost_timer, home().after(kLostLookNs));
}

// During a stall, sends partial metrics to the waiting readers. Gathering of the full page continues for later readers.
void MonitorHttp::Impl::answer_scrape_during_hang(const std::string& target,
                                                  const MonitorQuery& query) {
  const auto send = [this, target](const Body& body) {
    const auto entry = gatherings.find(target);
    if (entry == gatherings.end()) return;
    for (std::vector<Reader>* const readers : {&entry->second.readers, &entry->second.next_readers})
      for (const Reader& each : std::exchange(*readers, {}))
        reply(each.id, closing_head(200, each.type, body->size(), ""),
              each.head_only ? nullptr : body);
  };
  const Hangs hangs = broker.hangs->look();
  if (hangs.reactor_stalls) {
    const auto body = std::make_shared<PageText>();
    write_hang_metrics(*body, broker, hangs.reasons);
    send(body);
  } else if (hangs.disk_stalls) {
    gather_server_metrics(status, query, send);
  }
}

void MonitorHttp::Impl::serve_overview(uint64_t id, const net::HttpHead& head) {
  const bool head_only = head.method == "HEAD";
  ++status.monitor_requests["/overviewz"];
  std::string error;
  const std::optional<OverviewQuery> query = parse_overview_query(head.query(), error);
  if (!query) return reply(id, response(400, kText, error, "", head_only));
  status.overview->ask(*query, [this, id, head_only](const std::string& json) {
    reply(id, response(200, "application/json", json, "Cache-Control: no-store\r\n", head_only));
  });
}

void MonitorHttp::Impl::serve_socket(uint64_t id, const net::HttpHead& head) {
  ++status.monitor_requests["/nats"];
  const auto found = peers.find(id);
  if (found == peers.end()) return;
  if (const std::string fault = fault_of_page_client(broker, head, found->second->address());
      !fault.empty())
    return reply(id, response(403, kText, fault + "\n", "", false));
  home().mailbox().post([this, id] {
    const auto there = peers.find(id);
    if (there == peers.end() || there->second->ended()) return;
    std::unique_ptr<net::ByteStream> stream = there->second->give_up();
    peers.erase(there);
    keep_room();
    serve_page(std::move(stream));
  });
}

MonitorHttp::MonitorHttp(StatusSources& status) : impl_(std::make_unique<Impl>(status)) {}
MonitorHttp::~MonitorHttp() = default;

Result<void> MonitorHttp::bind(const std::string& host, int port) {
  PIPIT_TRY(impl_->listener.bind(host, port));
  impl_->status.monitor_port = impl_->listener.port();
  return {};
}

Result<void> MonitorHttp::start(net::Loop& loop, ServePage serve_page) {
  impl_->serve_page = std::move(serve_page);
  const auto accept_deferred = [this, &loop] {
    for (StandbyPort::Deferred& each : impl_->status.standby_port->take_deferred())
      impl_->accept(loop, each.socket, std::move(each.peer), std::move(each.read_already));
  };
  if (impl_->broker.options.https_port == 0)
    impl_->status.standby_port->use(impl_->listener.descriptor(), [this, accept_deferred] {
      impl_->home().mailbox().post(accept_deferred);
    });
  return impl_->listener.start(loop, [this, &loop](int fd, net::PeerAddress peer) {
    impl_->accept(loop, fd, std::move(peer));
  });
}

void MonitorHttp::close() {
  impl_->status.standby_port->close();
  impl_->listener.close();
  impl_->peers.clear();
  impl_->gatherings.clear();
  for (MemberTimer<Impl>* const timer : {&impl_->room_timer, &impl_->lost_timer})
    if (timer->armed()) impl_->home().timers().cancel(*timer);
}

int MonitorHttp::port() const { return impl_->listener.port(); }

}  // namespace pipit

// Floors: what the machine takes for the same work if no broker is involved.
//
// The floor server reads lines of a connection, PING and SUB, until the first one that begins with
// MSG. That line selects the receivers for good. From there on it passes the connection's bytes on
// without a look at them: one epoll_wait, one recv, and one send for each receiver.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "bench/load_meter.h"
#include "bench/load_run.h"

namespace pipit::load {
namespace {

// Blocks, which is safe because the generator always reads. A closed receiver is left out.
void send_whole(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t count = send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (count <= 0) return;
    bytes.remove_prefix(static_cast<size_t>(count));
  }
}

class FloorServer {
 public:
  explicit FloorServer(uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (bind(listener_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
        listen(listener_, SOMAXCONN) != 0)
      fail(std::string("listen: ") + std::strerror(errno));
    watch(listener_);
  }

  void turn() {
    std::array<epoll_event, 64> events;
    const int count = epoll_wait(epoll_, events.data(), static_cast<int>(events.size()), -1);
    for (int i = 0; i < count; ++i) {
      const int fd = events[static_cast<size_t>(i)].data.fd;
      if (fd == listener_)
        admit();
      else
        read_from(fd);
    }
  }

 private:
  struct Link {
    std::string rest;    // the start of a line, or of a message that is to be dealt
    std::string prefix;  // of the subjects that it has subscribed to
    bool in_group = false;
    std::vector<int> receivers;
    size_t dealt_bytes = 0;  // of each message, if the receivers are a queue group
    size_t next = 0;         // the receiver whose turn it is
  };

  void watch(int fd) const {
    epoll_event event{};
    event.events = EPOLLIN;
    event.data.fd = fd;
    if (epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) != 0) fail("epoll_ctl");
  }

  void admit() {
    const int fd = accept(listener_, nullptr, nullptr), on = 1;
    if (fd < 0) fail(std::string("accept: ") + std::strerror(errno));
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    watch(fd);
    send_whole(fd, "INFO {}\r\n");
  }

  void read_from(int fd) {
    const ssize_t count = recv(fd, buffer_.data(), buffer_.size(), 0);
    if (count <= 0) {
      links_.erase(fd);
      close(fd);
      return;
    }
    Link& link = links_[fd];
    const std::string_view bytes(buffer_.data(), static_cast<size_t>(count));
    if (!link.receivers.empty()) return pass_on(link, bytes);
    link.rest += bytes;
    for (size_t end; (end = link.rest.find('\n')) != std::string::npos;
         link.rest.erase(0, end + 1)) {
      obey(fd, link, link.rest.substr(0, end + 1));
      if (link.receivers.empty()) continue;
      std::string first;
      first.swap(link.rest);
      return pass_on(link, first);
    }
  }

  void obey(int fd, Link& link, const std::string& line) {
    std::istringstream words(line);
    std::string verb, subject, third, fourth;
    words >> verb >> subject >> third >> fourth;
    if (verb == "PING") send_whole(fd, "PONG\r\n");
    if (verb == "SUB") {
      link.prefix = subject.substr(0, subject.find('*'));
      link.in_group = !fourth.empty();
    }
    if (verb != "MSG") return;
    for (const auto& [other_fd, other] : links_) {
      if (other.prefix.empty() || !subject.starts_with(other.prefix)) continue;
      link.receivers.push_back(other_fd);
      if (other.in_group) link.dealt_bytes = line.size() + std::stoul(fourth) + 2;
    }
  }

  void pass_on(Link& link, std::string_view bytes) {
    if (link.dealt_bytes == 0) {
      for (const int receiver : link.receivers) send_whole(receiver, bytes);
      return;
    }
    link.rest += bytes;
    const size_t messages = link.rest.size() / link.dealt_bytes, group = link.receivers.size();
    for (size_t first = 0; first < messages && first < group; ++first) {
      share_.clear();
      for (size_t i = first; i < messages; i += group)
        share_.append(link.rest, i * link.dealt_bytes, link.dealt_bytes);
      send_whole(link.receivers[(link.next + first) % group], share_);
    }
    link.next = (link.next + messages) % group;
    link.rest.erase(0, messages * link.dealt_bytes);
  }

  const int listener_ = socket(AF_INET, SOCK_STREAM, 0), epoll_ = epoll_create1(0);
  std::map<int, Link> links_;  // by descriptor, which is the order in which they connected
  std::vector<char> buffer_ = std::vector<char>(256 * 1024);
  std::string share_;
};

}  // namespace

void run_floor(uint16_t port) {
  FloorServer server(port);
  for (;;) server.turn();
}

// The file is where the servers under test have their stores. Its blocks exist already, so that a sync has no
// metadata to write.
bool run_synced_writes(const Plan& plan, double seconds, Report& report) {
  constexpr size_t kPlaces = 64;
  std::string name = (std::filesystem::temp_directory_path() / "pipit_load.XXXXXX").string();
  const int fd = mkstemp(name.data());
  if (fd < 0) fail(name + ": " + std::strerror(errno));
  unlink(name.c_str());
  const auto write_synced = [fd](const std::string& bytes, size_t offset) {
    if (pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset)) < 0 ||
        fdatasync(fd) != 0)
      fail(std::string("a synced write: ") + std::strerror(errno));
  };
  const std::string batch(plan.payload_bytes * plan.outstanding, 'x');
  for (size_t place = 0; place < kPlaces; ++place) write_synced(batch, place * batch.size());
  std::vector<uint64_t> times_ns;
  const Sample from = take_sample(0);
  for (uint64_t now = now_ns(); now < from.wall_ns + static_cast<uint64_t>(seconds * 1e9);) {
    write_synced(batch, times_ns.size() % kPlaces * batch.size());
    times_ns.push_back(now_ns() - now);
    now += times_ns.back();
  }
  report_rate(report, from, take_sample(0), times_ns.size() * plan.outstanding);
  report.set("p50_us", quantile_us(times_ns, 0.5));
  close(fd);
  return true;
}

}  // namespace pipit::load

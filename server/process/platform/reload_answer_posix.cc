#include <signal.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <span>
#include <utility>

#include "server/process/platform/reload_answer.h"
#include "server/process/platform/reload_signal.h"
#include "transport/platform/posix_socket.h"
#include "transport/platform/random.h"
#include "transport/platform/socket.h"

namespace pipit {
namespace {

constexpr const char* kReloadWhere = "reload";
constexpr size_t kLongestAnswer = 16 * 1024;
constexpr int kPatienceMs = 10'000, kLookMs = 500;
// The first letter of an answer; the reason of a refusal follows it.
constexpr char kHeard = 'h', kDone = 'd', kRefused = 'r';

class AnswerSocket {
 public:
  AnswerSocket() : fd_(net::open_socket(AF_UNIX, SOCK_DGRAM, net::Blocking::no)) {
    // By default macOS and FreeBSD take datagrams of 2 KB.
    const int room = 4 * kLongestAnswer;
    for (const int buffer : {SO_SNDBUF, SO_RCVBUF})
      setsockopt(fd_, SOL_SOCKET, buffer, &room, sizeof room);
  }
  ~AnswerSocket() {
    if (!path_.empty()) unlink(path_.c_str());
    if (fd_ >= 0) close(fd_);
  }
  AnswerSocket(const AnswerSocket&) = delete;
  int fd() const { return fd_; }

  // Returns 0, or errno.
  int bind_to(const std::string& name) {
    if (fd_ < 0) return -fd_;
    const net::SystemAddress address = net::SystemAddress::local(name).value();
    if (bind(fd_, address.get(), address.size) != 0) return errno;
    if (name.starts_with('\0')) return 0;
    path_ = name;
    // The server may run as a different user than the command.
    return chmod(path_.c_str(), 0622) == 0 ? 0 : errno;
  }

 private:
  const int fd_;
  std::string path_;  // empty: it has no file
};

Error request_failed(const char* what, int number) {
  return {Errc::io, number, kReloadWhere, std::string(what) + ": " + std::strerror(number)};
}

}  // namespace

Result<void> request_reload(int server) {
  int number = 0;
  while (number <= 0) net::fill_random(&number, sizeof number);
  AnswerSocket socket;
  if (const int error = socket.bind_to(answer_socket_name(server, number)); error != 0)
    return request_failed("cannot wait for an answer", error);
  if (const int error = send_reload_signal(server, number); error != 0)
    return request_failed("cannot signal", error);

  bool heard = false;
  std::string answer(kLongestAnswer, '\0');
  for (int waited = 0; heard || waited < kPatienceMs; waited += kLookMs) {
    if (net::wait_for_socket(socket.fd(), net::Ready::to_read, -1, kLookMs) != 0) {
      if (kill(server, 0) == 0) continue;
      return Error{Errc::closed, 0, kReloadWhere, "the server has exited"};
    }
    const ptrdiff_t size =
        net::receive_bytes(socket.fd(), std::as_writable_bytes(std::span(answer)));
    if (size <= 0) continue;
    if (answer.front() == kDone) return {};
    if (answer.front() == kRefused)
      return Error{Errc::invalid_config, 0, kReloadWhere,
                   answer.substr(1, static_cast<size_t>(size) - 1)};
    heard = true;
  }
  return Error{Errc::timeout, 0, kReloadWhere,
               "the server did not confirm the reload; see its log for the result, or run this "
               "command in its network namespace"};
}

ReloadAnswer::ReloadAnswer(std::vector<std::string> answer_to) : answer_to_(std::move(answer_to)) {
  tell({kHeard});
}

void ReloadAnswer::ended(const Result<void>& reload) const {
  tell(reload ? std::string{kDone} : kRefused + reload.error().text);
}

void ReloadAnswer::tell(const std::string& answer) const {
  for (const std::string& name : answer_to_)
    if (const auto address = net::SystemAddress::local(name))
      (void)!sendto(AnswerSocket().fd(), answer.data(), std::min(answer.size(), kLongestAnswer),
                    net::kNoSigpipe, address->get(), address->size);
}

}  // namespace pipit

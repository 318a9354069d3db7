// For macOS, FreeBSD and -Dplatform=posix. A signal carries nothing, so the server looks in /tmp for sockets that are named
// after its pid. Each was bound before this reload began, so the reload is the right answer to all of them.
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <system_error>

#include "server/process/platform/reload_signal.h"

namespace pipit {
namespace {

// Not $TMPDIR, which differs between a service and a shell.
constexpr const char* kAnswerFolder = "/tmp";

std::string answer_prefix(int server) {
  return std::string(kAnswerFolder) + "/pipit-reload-" + std::to_string(server) + '-';
}

// An answer may quote the configuration, so it goes only to users who may signal this process.
bool may_get_answer(const std::string& path) {
  struct stat file;
  return lstat(path.c_str(), &file) == 0 && S_ISSOCK(file.st_mode) &&
         (file.st_uid == 0 || file.st_uid == getuid() || file.st_uid == geteuid());
}

}  // namespace

std::string answer_socket_name(int server, int number) {
  return answer_prefix(server) + std::to_string(number);
}

int send_reload_signal(int server, int) { return kill(server, SIGHUP) == 0 ? 0 : errno; }

int take_signal(const sigset_t& signals, std::vector<std::string>& answer_to) {
  int signal = 0;
  if (sigwait(&signals, &signal) != 0) return -1;
  if (signal != SIGHUP) return signal;
  const std::string prefix = answer_prefix(getpid());
  std::error_code error;
  for (std::filesystem::directory_iterator at(kAnswerFolder, error), end; !error && at != end;
       at.increment(error))
    if (const std::string& path = at->path().native();
        path.starts_with(prefix) && may_get_answer(path))
      answer_to.push_back(path);
  return signal;
}

}  // namespace pipit

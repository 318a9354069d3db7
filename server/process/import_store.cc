#include "server/process/import_store.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <system_error>
#include <utility>

#include "jetstream/storage.h"
#include "jetstream/store/disk/disk_vfs.h"
#include "jetstream/store/disk/memory_vfs.h"
#include "pipit/server.h"
#include "protocol/to_size.h"
#include "server/parts/jetstream/import/import_accounts.h"
#include "server/parts/jetstream/import/import_record.h"
#include "server/parts/jetstream/import/nats_store.h"
#include "server/parts/jetstream/import/store_secrets.h"
#include "server/parts/jetstream/import/stream_copier.h"
#include "server/parts/jetstream/setup/store_folder.h"
#include "server/process/default_store.h"
#include "server/server_impl.h"
#include "transport/platform/file.h"

namespace pipit {
namespace {

constexpr int kAllThere = 0, kSomeNot = 1, kNothing = 2;

std::string told_size(uint64_t bytes) {
  char text[32];
  std::snprintf(text, sizeof text, "%.1f MB", static_cast<double>(bytes) / 1e6);
  return text;
}

// Redraws one line on a terminal. Prints nothing to other outputs.
class ProgressBar {
 public:
  explicit ProgressBar(uint64_t total) : total_(std::max<uint64_t>(total, 1)) {}
  ~ProgressBar() { clear(); }

  void stream(std::string name) { name_ = std::move(name); }
  void add(uint64_t bytes) {
    done_ += bytes;
    const uint64_t share = std::min<uint64_t>(done_ * 1000 / total_, 1000);
    if (!shown_ || share == share_) return;
    share_ = share;
    constexpr size_t kWidth = 30;
    const size_t full = to_size(share * kWidth / 1000);
    std::fprintf(stderr, "\r\033[K[%s%s] %3u %%  %s", std::string(full, '#').c_str(),
                 std::string(kWidth - full, '.').c_str(), static_cast<unsigned>(share / 10),
                 name_.c_str());
  }
  void clear() {
    if (shown_ && share_ > 0) std::fputs("\r\033[K", stderr);
  }

 private:
  const bool shown_ = net::is_terminal(2);
  const uint64_t total_;
  uint64_t done_ = 0, share_ = 0;
  std::string name_;
};

}  // namespace

int import_store(const std::string& program, const ImportSource& source, Options options) {
  const std::string& folder = source.folder;
  const auto fail = [&](const std::string& text) {
    std::fprintf(stderr, "%s: %s\n", program.c_str(), text.c_str());
    return kNothing;
  };
  if (options.jetstream.store_dir == kNoDisk)
    return fail("the store_dir \":memory:\" would discard the import; specify a folder");
  const std::vector<NatsStream> streams = find_nats_streams(folder);
  if (streams.empty()) return fail("found no nats-server streams in " + folder);
  if (const std::string user = find_user_of(folder, streams); !user.empty())
    return fail("the store is in use by " + user + "; stop it first");
  if (std::error_code none; !std::filesystem::exists("/proc/self/fd", none))
    std::fprintf(stderr, "%s: this system does not show whether nats-server still uses the store\n",
                 program.c_str());
  auto secrets = store_secrets(source.nats_config);
  if (!secrets) return fail(secrets.error().text);
  open_accounts(options, streams);
  options.dont_listen = true;
  options.http_port = options.https_port = 0;
  // A server that imports must accept no other client, because its restores have no limits.
  options.websocket = {};
  options.mqtt = {};
  options.listeners.clear();
  options.leafnodes.port = 0;
  for (LeafRemote& remote : options.leafnodes.remotes) remote.disabled = true;  // outboxes stay
  options.jetstream.enabled = true;
  options.jetstream.import_nats_store = false;
  options.reactors = 1;
  options.log = [&](LogLevel level, std::string_view line) {
    if (level == LogLevel::error || level == LogLevel::fatal)
      std::fprintf(stderr, "%s: %s\n", program.c_str(), std::string(line).c_str());
  };
  const auto fallback = choose_default_store(options.jetstream);
  if (!fallback) return fail(fallback.error().text);
  if (options.jetstream.store_dir.empty()) options.jetstream.store_dir = fallback.value().dir;
  const std::string store =
      js::Storage::store_folder(find_jetstream_folder(options.jetstream.store_dir));
  // A start would wait for the lock, and this command shows no log meanwhile.
  if (const auto locked = js::store::DiskVfs::open_directory(store);
      !locked && locked.error().sys_errno == EWOULDBLOCK)
    return fail(locked.error().text + "; stop that broker first");
  const auto server = Server::create(options);
  if (!server) return fail(server.error().text);
  Server::Impl::broker_of(*server.value()).imports_store = true;
  if (const auto started = server.value()->start(); !started) return fail(started.error().text);
  uint64_t bytes = 0, taken = 0, whole = 0;
  for (const NatsStream& stream : streams) bytes += stream.bytes;
  {
    ProgressBar progress(2 * bytes);  // files are read twice
    const std::string advice =
        "name the configuration of that nats-server, which has the key, with --nats_config, or "
        "give the key in " +
        std::string(kSecretVariable);
    StreamCopier copier(*server.value(), *Server::Impl::broker_of(*server.value()).jetstream,
                        options, {std::move(secrets).value(), advice},
                        [&progress](uint64_t read) { progress.add(read); });
    for (const NatsStream& stream : streams) {
      progress.stream(stream.name);
      const auto copied = copier.copy(stream);
      progress.clear();
      std::printf("%s: %s\n", stream.full_name().c_str(),
                  (copied ? copied.value().text : "not imported: " + copied.error().text).c_str());
      taken += copied.ok();
      whole += copied.ok() && !copied.value().damaged;
    }
  }
  server.value()->stop();
  if (taken == streams.size()) {
    if (const auto written = write_import_record(store, streams); !written)
      std::fprintf(stderr, "%s: %s\n", program.c_str(), written.error().text.c_str());
  }
  const std::string losses =
      taken == whole ? "" : ", " + std::to_string(taken - whole) + " of them incomplete";
  std::printf("%llu of %llu streams imported%s (%s); nothing in %s was changed\n",
              static_cast<unsigned long long>(taken),
              static_cast<unsigned long long>(streams.size()), losses.c_str(),
              told_size(bytes).c_str(), folder.c_str());
  return whole == streams.size() ? kAllThere : kSomeNot;
}

}  // namespace pipit

#include "server/parts/jetstream/takeover.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "jetstream/jetstream.h"
#include "jetstream/store/disk/disk_vfs.h"
#include "jetstream/store/disk/memory_vfs.h"
#include "protocol/figure_text.h"
#include "server/address/host_port.h"
#include "server/files/file_path.h"
#include "server/ingress/protected_mode.h"
#include "server/parts/jetstream/import/import_accounts.h"
#include "server/parts/jetstream/import/import_record.h"
#include "server/parts/jetstream/import/nats_store.h"
#include "server/parts/jetstream/import/store_secrets.h"
#include "server/parts/jetstream/import/stream_copier.h"
#include "server/parts/jetstream/setup/store_folder.h"
#include "server/server_impl.h"
#include "transport/platform/file.h"

namespace pipit {
namespace {

namespace fs = std::filesystem;

constexpr int kImportAttempts = 10;
constexpr std::chrono::seconds kImportPause(1), kImportProgressPeriod(5);

Error import_error(std::string text) { return {Errc::io, 0, "import", std::move(text)}; }

// The first few of `texts`.
std::string some_of(const std::vector<std::string>& texts, std::string_view separator) {
  constexpr size_t kNamedMost = 5;
  std::string list;
  for (size_t i = 0; i < std::min(texts.size(), kNamedMost); ++i)
    list.append(i == 0 ? "" : separator).append(texts[i]);
  if (texts.size() > kNamedMost) list += " and " + count_text(texts.size() - kNamedMost) + " more";
  return list;
}

// Quotes a path for a shell, which would expand jetstream/$G to jetstream/, the folder of both
// stores.
std::string quoted_path(const std::string& path) { return '\'' + path + '\''; }

// The accounts, limits and monitoring port of `given`, and nothing that serves a client or creates a stream.
Options options_for_import(const Options& given, const std::vector<NatsStream>& streams) {
  Options options;
  options.dont_listen = true;
  options.config_file = given.config_file;
  options.server_name = given.server_name;
  options.host = given.host;
  if (!is_monitoring_protected(given)) options.http_host = given.monitor_host();
  options.http_port = given.http_port;
  options.https_port = given.https_port;
  options.http_base_path = given.http_base_path;
  options.monitor_page = false;  // the page would let clients connect
  if (given.https_port != 0) options.tls = given.tls;
  options.tls.verify_and_map = false;
  options.jetstream = given.jetstream;
  options.jetstream.streams = options.jetstream.buckets = {};
  options.jetstream.sync_always = true;
  options.jetstream.import_nats_store = false;
  options.operators = given.operators;
  options.system_account = given.system_account;
  options.accounts = given.accounts;
  for (const AccountOptions& account : given.account_options) {
    AccountOptions& copy = options.account_options.emplace_back();
    copy.name = account.name;
    copy.jetstream = account.jetstream;
    copy.jetstream.streams = copy.jetstream.buckets = {};
  }
  open_accounts(options, streams);
  return options;
}

Result<void> sync_folder(const fs::path& folder) {
  const auto opened = js::store::DiskVfs::open_unlocked(folder.string());
  if (!opened) return opened.error();
  return opened.value()->sync_names();
}

class Takeover {
 public:
  // `source`: the `store_dir`. `store`: the folder of Pipit's store in it.
  Takeover(Broker& broker, const PartList& parts, std::string source, std::string store)
      : broker_(broker),
        parts_(parts),
        source_(std::move(source)),
        store_(std::move(store)),
        streams_(find_nats_streams(source_)) {}

  Result<void> run();

 private:
  Result<void> import_all();
  Result<bool> fill_staging();
  Result<void> copy_streams(Server& server, const Options& options);
  Result<void> replace_store();
  Result<void> remove_staging() const;
  std::string room_text(Server& server) const;
  void report_unused_streams() const;

  // Resolves symbolic links, because a rename cannot cross file systems.
  fs::path real_store() const {
    std::error_code error;
    fs::path real = fs::canonical(system_path(store_), error);
    return error ? system_path(store_) : real;
  }
  // The `store_dir` of the server that imports.
  fs::path staging() const { return real_store() += ".import"; }
  std::string staged_store() const {
    return js::Storage::store_folder(staging().string() + "/jetstream");
  }
  uint64_t source_bytes() const {
    uint64_t bytes = 0;
    for (const NatsStream& stream : streams_) bytes += stream.bytes;
    return bytes;
  }
  std::string streams_text() const { return count_text(streams_.size(), "stream", "streams"); }
  void log(LogLevel level, const std::string& text) const { broker_.log.line(level, text); }

  Broker& broker_;
  const PartList& parts_;
  const std::string source_, store_;
  std::vector<NatsStream> streams_;
};

Result<void> Takeover::run() {
  if (streams_.empty()) return {};
  if (const bool used = is_used_store(store_);
      used || !broker_.options.jetstream.import_nats_store) {
    // Remove the leftovers of a killed import. If the store is unused, another server may still be
    // importing.
    if (used) (void)remove_staging();
    report_unused_streams();
    return {};
  }
  auto imported = import_all();
  if (imported) return {};
  Error error = imported.take_error();
  error.text = "cannot import the store of nats-server in " + source_ + ": " + error.text +
               ". Its files are unchanged. To start without its streams, set `import_nats_store: "
               "false` in `jetstream`, or the flag --import_nats_store=false";
  return error;
}

Result<void> Takeover::import_all() {
  if (net::file_status(store_ + "/streams"))
    return import_error(
        "its account \"pipit\" uses the same folder as Pipit's store; use `pipit import` with "
        "another store_dir");
  if (const std::string user = find_user_of(source_, streams_); !user.empty())
    return import_error("it is in use by " + user + "; stop that process first");
  // Locks other servers out of the store and the staging folder.
  auto lock = js::store::DiskVfs::open_directory(store_);
  if (!lock) return lock.take_error();
  if (is_used_store(store_)) return {};  // another server has just finished the import
  Result<bool> filled = false;
  for (int attempt = 0; attempt < kImportAttempts && filled && !filled.value(); ++attempt)
    filled = fill_staging();
  if (!filled || !filled.value()) {
    (void)remove_staging();
    return filled ? import_error("its files keep changing; stop nats-server first")
                  : filled.error();
  }
  if (kWindowsPaths) lock.value().reset();  // there a folder with an open file cannot be renamed
  PIPIT_TRY(replace_store());
  log(LogLevel::info, "Imported " + streams_text() + " of nats-server");
  log(LogLevel::warning, "The files of nats-server in " + source_ +
                             " stay as they are. Going back to nats-server loses what was written "
                             "since this import");
  return {};
}

// One attempt. False: nats-server's files have changed meanwhile.
Result<bool> Takeover::fill_staging() {
  PIPIT_TRY(remove_staging());
  log(LogLevel::info, "Importing " + streams_text() + " of nats-server (" +
                          size_text(source_bytes()) + ") from " + source_);
  Options options = options_for_import(broker_.settings()->options, streams_);
  options.jetstream.store_dir = staging().string();
  options.log = [this](LogLevel level, std::string_view line) {
    if (level == LogLevel::error) broker_.log.line(level, line);
  };
  const auto created =
      Server::Impl::create(options, parts_, kHealthMinuteNs, broker_.memory.limit());
  if (!created) return created.error();
  Server& server = *created.value();
  Server::Impl::broker_of(server).imports_store = true;
  PIPIT_TRY(server.start());
  if (server.monitor_port() != 0)
    log(LogLevel::info,
        "Monitoring answers during the import on " +
            join_host_port(bound_host(options.monitor_host()), server.monitor_port()));
  Result<void> copied = copy_streams(server, options);
  if (copied) copied = write_import_record(staged_store(), streams_);
  // Check for changes before reporting an error, because a concurrently deleted file causes one.
  if (find_nats_streams(source_) != streams_) {
    log(LogLevel::warning, "The files of nats-server have changed; the import begins again");
    std::this_thread::sleep_for(kImportPause);  // it may be shutting down
    streams_ = find_nats_streams(source_);
    return false;
  }
  if (!copied) return copied.take_error();
  return true;
}

Result<void> Takeover::copy_streams(Server& server, const Options& options) {
  auto secrets = store_secrets({});
  if (!secrets) return secrets.take_error();
  const uint64_t total = std::max<uint64_t>(2 * source_bytes(), 1);
  uint64_t done = 0;
  auto logged = std::chrono::steady_clock::now();
  const auto on_read = [&](uint64_t bytes) {
    done += bytes;
    const auto now = std::chrono::steady_clock::now();
    if (now - logged < kImportProgressPeriod) return;
    logged = now;
    log(LogLevel::info,
        "The import has read " + count_text(std::min<uint64_t>(done * 100 / total, 99)) + " %");
  };
  const std::string advice =
      "give its key in the environment variable " + std::string(kSecretVariable);
  StreamCopier copier(server, *Server::Impl::broker_of(server).jetstream, options,
                      {std::move(secrets).value(), advice}, on_read);
  const auto fault = [](const NatsStream& stream, const Error& error) {
    return "stream " + stream.full_name() + ": " + error.text;
  };
  std::vector<std::string> faults;
  for (const NatsStream& stream : streams_)
    if (const auto checked = copier.check(stream); !checked)
      faults.push_back(fault(stream, checked.error()));
  if (!faults.empty()) return import_error(some_of(faults, "; "));
  size_t number = 0;
  for (const NatsStream& stream : streams_) {
    const auto copied = copier.copy(stream);
    if (!copied) return import_error(fault(stream, copied.error()) + room_text(server));
    log(copied.value().damaged || stream.encrypted ? LogLevel::warning : LogLevel::info,
        "Imported stream " + stream.full_name() + " (" + count_text(++number) + " of " +
            count_text(streams_.size()) + "): " + copied.value().text);
  }
  return {};
}

// Empty unless the disk is full or fails. The other refusals name their causes themselves.
std::string Takeover::room_text(Server& server) const {
  const auto fault = Server::Impl::broker_of(server).jetstream->storage().fault();
  if (!fault) return {};
  std::string text = " (" + fault->text + "; the copy needs about " + size_text(source_bytes());
  if (const auto disk = net::disk_size(store_))
    text += ", and the disk has " + size_text(disk->available) + " left";
  return text + ')';
}

// A kill between the renames leaves no store, so the next start imports again.
Result<void> Takeover::replace_store() {
  const fs::path store = real_store(), staged = system_path(staged_store());
  PIPIT_TRY(sync_folder(staged));
  std::error_code error;
  const fs::path folder = staging();
  fs::rename(store, folder / "unused", error);
  if (!error) fs::rename(staged, store, error);
  if (error) {
    const std::string why = "cannot replace " + store.string() + ": " + error.message();
    fs::remove_all(folder, error);
    return import_error(why + "; use `pipit import`");
  }
  PIPIT_TRY(sync_folder(store.parent_path()));
  (void)remove_staging();
  return {};
}

Result<void> Takeover::remove_staging() const {
  std::error_code error;
  fs::remove_all(staging(), error);
  if (error) return import_error("cannot remove " + staging().string() + ": " + error.message());
  return {};
}

void Takeover::report_unused_streams() const {
  const auto changed = changed_since_import(store_, streams_);
  if (!changed)
    return log(LogLevel::warning, "The store directory holds " + streams_text() +
                                      " of a nats-server; `pipit import` copies them");
  if (changed->empty())
    return log(LogLevel::info, "The store directory still holds " + streams_text() +
                                   " of a nats-server, as they were imported");
  std::vector<std::string> accounts;
  for (const NatsStream& stream : streams_)
    if (std::string path = quoted_path(stream.account_path);
        accounts.empty() || accounts.back() != path)
      accounts.push_back(std::move(path));
  Incidents::OutdatedImport outdated{
      "nats-server has changed " + some_of(*changed, ", ") +
          " since the import, and Pipit does not have these changes.",
      "Stop Pipit. To import nats-server's streams again, delete " + quoted_path(store_) +
          ", which loses what Pipit has stored since. To keep Pipit's streams, delete " +
          some_of(accounts, ", ") + "."};
  log(LogLevel::warning, outdated.changes + ' ' + outdated.advice);
  broker_.incidents.set_outdated_import(std::move(outdated));
}

}  // namespace

Result<void> take_over_nats_store(Broker& broker, const PartList& parts) {
  const JetStreamOptions& options = broker.options.jetstream;
  if (options.store_dir == kNoDisk) return {};
  const std::string& source = store_dir_of(broker);
  if (options.store_dir.empty()) {
    // nats-server has no folder for each domain, but the streams there may be those of another server, such as a hub.
    if (const std::string common = StorePlace::temporary().common;
        common != source && !find_nats_streams(common).empty())
      broker.log.line(
          LogLevel::warning,
          common + " holds streams of a nats-server; to import them, set it as store_dir");
  }
  return Takeover(broker, parts, source, js::Storage::store_folder(find_jetstream_folder(source)))
      .run();
}

}  // namespace pipit

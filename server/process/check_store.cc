#include "server/process/check_store.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <string_view>
#include <thread>

#include "jetstream/api/catalogue.h"
#include "jetstream/storage.h"
#include "jetstream/store/disk/disk_vfs.h"
#include "jetstream/store/repair/check.h"
#include "server/parts/jetstream/setup/store_folder.h"

namespace pipit {
namespace {

// It has no limits, so the stream keeps all messages. Its subject is its name, as for a stream that is created without one.
js::store::Definition recovered_stream(std::string_view account, js::store::StreamId id) {
  js::StreamConfig config;
  config.name = "RECOVERED_" + std::to_string(id);
  config.description = "messages of a stream whose definition was lost";
  config.subjects = {config.name};
  config.max_consumers = config.max_msgs = config.max_bytes = config.max_msgs_per_subject = -1;
  config.max_msg_size = -1;
  config.storage = js::StorageKind::file;
  config.num_replicas = 1;
  js::set_static_metadata(config);
  const proto::Timestamp now = proto::timestamp_utc(js::store::SystemClock().wall_ns());
  return {js::stored_name(account, config.name), js::Catalogue::settings_of(config, now)};
}

}  // namespace

int check_store(const std::string& program, const std::vector<std::string>& args) {
  namespace store = js::store;
  constexpr int kUnchecked = 2;
  std::string folder, account = "$G";
  bool repair = false, gives_up = false, accepts = false, compacts = false;
  store::Ambiguous ambiguous = store::Ambiguous::report;
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& arg = args[i];
    if (arg == "--repair")
      repair = true;
    else if (arg == "--give-up-unreadable")
      gives_up = true;
    else if (arg == "--restore-ambiguous")
      ambiguous = store::Ambiguous::restore;
    else if (arg == "--accept-losses")
      accepts = true;
    else if (arg == "--compact")
      compacts = true;
    else if (arg == "--account" && i + 1 < args.size() && !args[i + 1].empty())
      account = args[++i];
    else if (folder.empty())
      folder = arg;
    else
      folder = "-";
  }
  if (folder.empty() || folder.front() == '-' ||
      ((gives_up || accepts || ambiguous == store::Ambiguous::restore) && !repair)) {
    std::fprintf(stderr,
                 "usage: %s check DIR [--repair [--account NAME] [--give-up-unreadable] "
                 "[--restore-ambiguous] [--accept-losses]] [--compact]\n",
                 program.c_str());
    return kUnchecked;
  }
  // The folder of the store itself, or the one that store_dir names.
  const std::string found =
      is_store_folder(folder) ? folder : js::Storage::store_folder(find_jetstream_folder(folder));
  if (!is_store_folder(found)) {
    std::fprintf(stderr, "%s: there is no store in %s\n", program.c_str(), folder.c_str());
    return kUnchecked;
  }
  auto vfs = store::DiskVfs::open_directory(found);
  const auto make = [&account](store::StreamId id, std::string_view former_name) {
    const std::string_view former = js::read_stored_name(former_name).account;
    return recovered_stream(former.empty() ? account : former, id);
  };
  const auto pause = [] { std::this_thread::sleep_for(std::chrono::seconds(1)); };
  auto report = !vfs       ? Result<store::CheckReport>(vfs.take_error())
                : gives_up ? store::give_up_and_repair(*vfs.value(), pause, make, ambiguous)
                           : store::check(*vfs.value(), repair, make, ambiguous);
  if (report && accepts)
    if (auto accepted = store::accept_losses(*vfs.value(), report.value()); !accepted)
      report = accepted.take_error();
  if (!report) {
    std::fprintf(stderr, "%s: %s\n", program.c_str(), report.error().text.c_str());
    if (report.error().sys_errno == EIO && !gives_up)
      std::fprintf(
          stderr,
          "If the error persists, --repair --give-up-unreadable discards the unreadable data.\n");
    return kUnchecked;
  }
  for (const store::Finding& finding : report.value().findings)
    std::printf("%s: %s%s\n", finding.file.c_str(), finding.text.c_str(),
                finding.repaired ? " (repaired)" : "");
  if (report.value().reported_losses > 0)
    std::printf("%llu messages are reported as lost; --repair --accept-losses ends that report\n",
                static_cast<unsigned long long>(report.value().reported_losses));
  // The configuration of a client's stream is a JSON object; internal streams have other text.
  const auto streams = std::ranges::count_if(
      report.value().configs, [](const std::string& config) { return config.starts_with('{'); });
  std::printf("%llu streams, %llu segments, %llu messages, %llu bytes: %s\n",
              static_cast<unsigned long long>(streams),
              static_cast<unsigned long long>(report.value().segments),
              static_cast<unsigned long long>(report.value().messages),
              static_cast<unsigned long long>(report.value().bytes),
              report.value().sound() ? "sound" : "damaged");
  if (!report.value().sound()) {
    if (compacts) std::printf("not compacted: repair the store first\n");
    return 1;
  }
  if (!compacts) return 0;
  if (const auto compacted = store::compact(*vfs.value()); !compacted) {
    std::fprintf(stderr, "%s: not compacted: %s\n", program.c_str(),
                 compacted.error().text.c_str());
    return kUnchecked;
  }
  std::printf(
      "compacted: deleted payloads remain only in files named *.aside or *.damaged, if there are "
      "any\n");
  return 0;
}

}  // namespace pipit

#include "server/process/import_store.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "jetstream/config/stream_config_json.h"
#include "jetstream/store/memory_vfs.h"
#include "pipit/client.h"
#include "pipit/jetstream.h"
#include "pipit/server.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/to_size.h"
#include "server/js_client/stream_records.h"
#include "server/process/earlier_copy.h"
#include "server/process/encrypted_files.h"
#include "server/process/import_accounts.h"
#include "server/process/nats_store.h"
#include "server/process/store_secrets.h"
#include "transport/platform/file.h"

namespace pipit {
namespace {

using std::chrono::milliseconds;

constexpr int kAllThere = 0, kSomeNot = 1, kNothing = 2;
// The store may have much to write before it answers.
constexpr milliseconds kAnswerWithin(600'000);

std::string told_size(uint64_t bytes) {
  char text[32];
  std::snprintf(text, sizeof text, "%.1f MB", static_cast<double>(bytes) / 1e6);
  return text;
}

// One line on a terminal, written again and again; nothing elsewhere.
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

// Hands a backup to the server, which answers each piece. It begins with the first one: the server gives up whoever
// sends nothing for 5 s, and files are read for longer than that before there is anything to send.
class Upload final : public js::archive::ByteSink {
 public:
  Upload(Client& client, const js::StreamConfig& config, size_t piece)
      : client_(client), config_(config), piece_(piece) {}

  Result<void> write(std::string_view bytes) override {
    while (!bytes.empty()) {
      const std::string_view part = bytes.substr(0, piece_ - gathered_.size());
      gathered_ += part;
      bytes.remove_prefix(part.size());
      if (gathered_.size() == piece_) PIPIT_TRY(send());
    }
    return {};
  }
  Result<void> end() {
    if (!gathered_.empty()) PIPIT_TRY(send());
    const auto last = client_.request(subject_, "", kAnswerWithin);
    if (!last) return last.error();
    return read_success(last.value()->payload, "import");
  }

 private:
  Result<void> begin() {
    std::string config;
    proto::JsonWriter json(config);
    js::write_stream_config(json, config_);
    const js::api::Request request = js::api::restore_stream(config_.name, config);
    const auto answer = client_.request(request.subject(), request.body, kAnswerWithin);
    if (!answer) return answer.error();
    const auto subject = read_deliver_subject(answer.value()->payload, "import");
    if (!subject) return subject.error();
    subject_ = subject.value();
    return {};
  }
  Result<void> send() {
    if (subject_.empty()) PIPIT_TRY(begin());
    const auto answer = client_.request(subject_, gathered_, kAnswerWithin);
    gathered_.clear();
    if (!answer) return answer.error();
    return answer.value()->payload.empty() ? Result<void>()
                                           : read_success(answer.value()->payload, "import");
  }

  Client& client_;
  const js::StreamConfig& config_;
  const size_t piece_;
  std::string subject_;  // where the pieces go; empty: it has not begun
  std::string gathered_;
};

class Import {
 public:
  // `options`: those of `server`. `secrets`: of encrypted streams.
  Import(Server& server, const Options& options, std::vector<std::string> secrets,
         ProgressBar& progress)
      : server_(server),
        options_(options),
        secrets_(std::move(secrets)),
        piece_(std::min<size_t>(to_size(options.max_payload), 512u << 10)),
        progress_(progress) {}
  ~Import() {
    for (const auto& [account, client] : clients_) client->close();
  }

  enum class Outcome : uint8_t { not_taken, with_losses, whole };
  Outcome take(const NatsStream& stream) {
    progress_.stream(stream.name);
    told_.clear();
    missing_ = false;
    const Result<void> taken = copy(stream);
    progress_.clear();
    const std::string name =
        stream.account == "$G" ? stream.name : stream.account + " > " + stream.name;
    std::printf("%s: %s\n", name.c_str(),
                taken ? told_.c_str() : ("not taken: " + taken.error().text).c_str());
    if (!taken) return Outcome::not_taken;
    return missing_ ? Outcome::with_losses : Outcome::whole;
  }

 private:
  static Error refusal(std::string text) { return {Errc::denied, 0, "import", std::move(text)}; }

  Result<void> copy(const NatsStream& stream) {
    if (!stream.defined) return refusal("its definition is missing (" + stream.path + "/meta.inf)");
    if (std::string missing = missing_account(options_, stream.account); !missing.empty())
      return refusal(std::move(missing));
    if (stream.encrypted && secrets_.empty())
      return refusal(
          "it is encrypted; name the configuration of that nats-server, which has the key, "
          "with --nats_config, or give the key in " +
          std::string(kSecretVariable));
    const auto connected = client_of(stream.account);
    if (!connected) return connected.error();
    Client& client = *connected.value();
    NatsStreamFolder files(stream.path, [this](uint64_t bytes) { progress_.add(bytes); });
    EncryptedFiles opened(files, stream.account, stream.name, secrets_);
    js::FileFolder& folder = stream.encrypted ? static_cast<js::FileFolder&>(opened) : files;
    const auto definition = folder.read("meta.inf");
    if (!definition) return definition.error();
    auto stored = js::read_stored_stream(definition.value());
    if (!stored || stored->config.name != stream.name)
      return refusal("its definition (meta.inf) cannot be read");
    const int64_t created_ns = stored->created.unix_ns();
    const auto earlier = EarlierCopy::find(client, stream.name, created_ns);
    if (!earlier) return earlier.error();
    const auto survey =
        js::survey_files(folder, stream.name, earlier.value() ? earlier.value()->newest_seq() : 0);
    if (!survey) return survey.error();
    const int64_t replicas = std::exchange(stored->config.num_replicas, 1);
    if (earlier.value()) {
      const auto verdict = earlier.value()->compare(client, stored->config, survey.value());
      if (!verdict) return verdict.error();
      if (verdict.value() == EarlierCopy::Verdict::complete) {
        told_ = "is there already";
        progress_.add(stream.bytes);
        tell_damage(survey.value());
        return {};
      }
      PIPIT_TRY(JetStream(client, kAnswerWithin).delete_stream(stream.name));
    }
    Upload upload(client, stored->config, piece_);
    PIPIT_TRY(js::write_files_as_backup(folder, stream.name, created_ns, survey.value(), upload));
    PIPIT_TRY(upload.end());
    told_ = std::to_string(survey.value().messages) + " messages, " +
            std::to_string(survey.value().consumers.size()) + " consumers";
    if (earlier.value()) told_ += ", in place of an earlier import";
    if (replicas > 1) told_ += ", one replica instead of " + std::to_string(replicas);
    tell_damage(survey.value());
    return {};
  }

  void tell_damage(const js::FilesSurvey& survey) {
    uint64_t lost = 0;
    std::string which;
    size_t named = 0;
    for (const js::store::SequenceRange range : survey.lost) {
      constexpr size_t kNamedMost = 10;
      lost += range.last - range.first + 1;
      if (++named > kNamedMost) continue;
      which += (named > 1 ? ", " : "") + std::to_string(range.first);
      if (range.last > range.first) which += " to " + std::to_string(range.last);
      if (named == kNamedMost && survey.lost.size() > kNamedMost) which += " and others";
    }
    if (lost > 0)
      told_ += "; " + std::to_string(lost) + (lost == 1 ? " message is" : " messages are") +
               " damaged and left out: " + which;
    for (const std::string& text : survey.damaged_consumers) told_ += "; " + text;
    missing_ = lost > 0 || !survey.damaged_consumers.empty();
  }

  Result<Client*> client_of(const std::string& account) {
    std::shared_ptr<Client>& client = clients_[account];
    if (!client) {
      ClientOptions whose;
      if (account != "$G") whose.account = account;
      auto connected = server_.connect(whose);
      if (!connected) return connected.take_error();
      client = std::move(connected).value();
    }
    return client.get();
  }

  Server& server_;
  const Options& options_;
  const std::vector<std::string> secrets_;
  const size_t piece_;
  ProgressBar& progress_;
  std::map<std::string, std::shared_ptr<Client>> clients_;  // by account
  std::string told_;                                        // of the stream that is taken
  bool missing_ = false;                                    // something of it
};

}  // namespace

int import_store(const std::string& program, const ImportSource& source, Options options) {
  const std::string& folder = source.folder;
  const auto fail = [&](const std::string& text) {
    std::fprintf(stderr, "%s: %s\n", program.c_str(), text.c_str());
    return kNothing;
  };
  if (options.jetstream.store_dir == js::store::kNoDisk)
    return fail("the store_dir \":memory:\" would keep nothing of the import; name a folder");
  const std::vector<NatsStream> streams = find_nats_streams(folder);
  if (streams.empty()) return fail("there are no streams of a nats-server in " + folder);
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
  options.websocket = {};
  options.jetstream.enabled = true;
  options.reactors = 1;
  options.log = [&](LogLevel level, std::string_view line) {
    if (level == LogLevel::error || level == LogLevel::fatal)
      std::fprintf(stderr, "%s: %s\n", program.c_str(), std::string(line).c_str());
  };
  const auto server = Server::create(options);
  if (!server) return fail(server.error().text);
  if (const auto started = server.value()->start(); !started) return fail(started.error().text);
  uint64_t bytes = 0, taken = 0, whole = 0;
  for (const NatsStream& stream : streams) bytes += stream.bytes;
  {
    ProgressBar progress(2 * bytes);  // files are read twice
    Import import(*server.value(), options, std::move(secrets).value(), progress);
    for (const NatsStream& stream : streams) {
      const Import::Outcome outcome = import.take(stream);
      taken += outcome != Import::Outcome::not_taken;
      whole += outcome == Import::Outcome::whole;
    }
  }
  server.value()->stop();
  const std::string losses =
      taken == whole ? "" : ", " + std::to_string(taken - whole) + " of them not whole";
  std::printf("%llu of %llu streams are there%s (%s); nothing in %s was changed\n",
              static_cast<unsigned long long>(taken),
              static_cast<unsigned long long>(streams.size()), losses.c_str(),
              told_size(bytes).c_str(), folder.c_str());
  return whole == streams.size() ? kAllThere : kSomeNot;
}

}  // namespace pipit

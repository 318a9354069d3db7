#include "server/parts/jetstream/import/stream_copier.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "jetstream/config/stream_config_json.h"
#include "jetstream/jetstream.h"
#include "pipit/jetstream.h"
#include "protocol/jetstream/api_requests.h"
#include "protocol/to_size.h"
#include "server/client/js_api/stream_records.h"
#include "server/parts/jetstream/import/earlier_copy.h"
#include "server/parts/jetstream/import/encrypted_files.h"
#include "server/parts/jetstream/import/import_accounts.h"
#include "server/parts/jetstream/import/source_positions.h"
#include "server/parts/jetstream/import/stored_settings.h"

namespace pipit {
namespace {

// The store may have much to write before it answers.
constexpr std::chrono::milliseconds kAnswerWithin(600'000);

// Uploads a backup to the server, which acknowledges each chunk.
class BackupUpload final : public js::archive::ByteSink {
 public:
  BackupUpload(Client& client, const js::StreamConfig& config, size_t piece)
      : client_(client), config_(config), piece_(piece) {}

  // The server deletes a stream whose backup ends too early.
  void abandon() {
    if (!subject_.empty()) (void)client_.request(subject_, "", kAnswerWithin);
  }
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
    if (answer.value()->payload.empty()) return {};
    subject_.clear();  // the server has ended the restore
    return read_success(answer.value()->payload, "import");
  }

  Client& client_;
  const js::StreamConfig& config_;
  const size_t piece_;
  std::string subject_;  // receives the chunks; empty until the restore begins
  std::string gathered_;
};

Error import_refusal(std::string text) { return {Errc::denied, 0, "import", std::move(text)}; }

StreamCopier::Copied with_damage(std::string text, const js::FilesSurvey& survey) {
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
    text += "; " + std::to_string(lost) + (lost == 1 ? " message is" : " messages are") +
            " damaged and left out: " + which;
  for (const std::string& each : survey.damaged_consumers) text += "; " + each;
  return {std::move(text), lost > 0 || !survey.damaged_consumers.empty()};
}

}  // namespace

StreamCopier::StreamCopier(Server& server, const js::JetStream& jetstream, const Options& options,
                           StoreKeys keys, std::function<void(uint64_t)> on_read)
    : server_(server),
      jetstream_(jetstream),
      options_(options),
      keys_(std::move(keys)),
      piece_(std::min<size_t>(to_size(options.max_payload), 512u << 10)),
      on_read_(std::move(on_read)) {}

StreamCopier::~StreamCopier() {
  for (const auto& [account, client] : clients_)
    if (client) client->close();
}

Result<void> StreamCopier::check(const NatsStream& stream) const {
  if (!stream.fault.empty()) return import_refusal(stream.fault);
  if (std::string missing = missing_account(options_, stream.account); !missing.empty())
    return import_refusal(std::move(missing));
  if (stream.encrypted && keys_.secrets.empty())
    return import_refusal("it is encrypted; " + keys_.advice);
  return {};
}

Result<StreamCopier::Copied> StreamCopier::copy(const NatsStream& stream) {
  PIPIT_TRY(check(stream));
  const auto connected = client_of(stream.account);
  if (!connected) return connected.error();
  Client& client = *connected.value();
  NatsStreamFolder files(stream.path, on_read_);
  EncryptedFiles opened(files, stream.account, stream.name, keys_.secrets);
  js::FileFolder& folder = stream.encrypted ? static_cast<js::FileFolder&>(opened) : files;
  const auto definition = folder.read("meta.inf");
  if (!definition) return definition.error();
  auto stored = js::read_stored_stream(definition.value());
  if (!stored || stored->config.name != stream.name)
    return import_refusal("its definition (meta.inf) cannot be read");
  const int64_t created_ns = stored->created.unix_ns();
  const auto earlier = EarlierCopy::find(client, stream.name, created_ns);
  if (!earlier) return earlier.error();
  mend_stored_stream(stored->config);
  SourcePositions positions(stored->config);
  auto survey =
      js::survey_files(folder, stream.name, earlier.value() ? earlier.value()->newest_seq() : 0,
                       [&positions](const js::ArchivedMessage& each) { positions.take(each); });
  if (!survey) return survey.error();
  drop_invalid_consumers(stored->config, survey.value());
  const int64_t replicas = std::exchange(stored->config.num_replicas, 1);
  if (earlier.value()) {
    const auto verdict = earlier.value()->compare(client, stored->config, survey.value());
    if (!verdict) return verdict.error();
    if (verdict.value() == EarlierCopy::Verdict::complete) {
      on_read_(stream.bytes);
      return with_damage("already imported", survey.value());
    }
    PIPIT_TRY(JetStream(client, kAnswerWithin).delete_stream(stream.name));
  }
  BackupUpload upload(client, stored->config, piece_);
  if (auto sent =
          js::write_files_as_backup(folder, stream.name, created_ns, survey.value(), upload);
      !sent) {
    upload.abandon();
    return sent.take_error();
  }
  PIPIT_TRY(upload.end());
  const js::Manager* const manager = jetstream_.find(stream.account);
  const js::SetupRef copy = manager == nullptr ? nullptr : manager->catalogue().find(stream.name);
  if (copy == nullptr) return import_refusal("its copy has disappeared");
  // After a kill, the files still have messages that the stream's limits had removed.
  const auto state = copy->store->state(copy->id);
  if (!state) return state.error();
  std::string text = std::to_string(state.value().messages) + " messages, " +
                     std::to_string(survey.value().consumers.size()) + " consumers";
  if (earlier.value()) text += ", in place of an earlier import";
  if (replicas > 1) text += ", one replica instead of " + std::to_string(replicas);
  for (const std::string& origin :
       positions.write(folder, survey.value(), manager->settings(), *copy))
    text += "; the files do not record how far " + origin +
            " was copied, so that source continues as on nats-server";
  if (stream.encrypted)
    text +=
        "; warning: the original is encrypted, but this copy is plaintext, so keep it on an "
        "encrypted volume";
  return with_damage(std::move(text), survey.value());
}

Result<Client*> StreamCopier::client_of(const std::string& account) {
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

}  // namespace pipit

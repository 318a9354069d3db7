#include "server/web/history/stream_choice.h"

#include <algorithm>
#include <utility>

#include "jetstream/jetstream.h"
#include "protocol/subject.h"
#include "server/web/history/history.h"

namespace pipit::rooms {
namespace {

bool listens_to(const js::StreamConfig& config, std::string_view subject) {
  return !config.subject_transform &&
         std::ranges::any_of(config.subjects, [subject](const std::string& own) {
           return proto::collide(own, subject);
         });
}

bool may_get(const js::StreamConfig& config, std::string_view subject) {
  const auto brings = [subject](const js::StreamSource& source) {
    return source.filter_subject.empty() || proto::collide(source.filter_subject, subject);
  };
  return config.subject_transform || (config.mirror && brings(*config.mirror)) ||
         std::ranges::any_of(config.sources, brings);
}

StreamChoice choose_named(const Broker& broker, const js::Manager* manager, Endpoint& client,
                          const std::string& name, const std::vector<std::string>& open) {
  if (client.way().protocol != Protocol::http) return {.refusal = "it is only for event streams"};
  if (broker.options.no_header_support) return {.refusal = "the server has headers switched off"};
  const bool is_open = std::ranges::find(open, name) != open.end();
  if (!is_open &&
      !client.rights().has_lasting_right("$JS.API.DIRECT.GET." + name, client.reactor()))
    return {.refusal = std::string(kNoRightToStream)};
  if (manager == nullptr) return {.refusal = std::string(kAccountWithoutJetStream)};
  js::SetupRef stream = manager->catalogue().find(name);
  if (stream == nullptr) return {.awaited = {name}};
  if (is_open || stream->config.allow_direct) return {.stream = std::move(stream)};
  return {.refusal = "the stream is not in `history`, and has no allow_direct"};
}

}  // namespace

StreamChoice choose_stream(const Broker& broker, Endpoint& client, const ServedSubject& asked) {
  const js::Manager* const manager =
      broker.jetstream == nullptr ? nullptr : broker.jetstream->find(client.account().name);
  const RoomOptions* const options = client.account().rooms();
  const std::vector<std::string> none;
  const std::vector<std::string>& open = options == nullptr ? none : options->history;
  if (is_event_stream(asked))
    return choose_named(broker, manager, client, std::string(asked.stream), open);
  if (manager == nullptr) return {.refusal = std::string(kAccountWithoutJetStream)};
  StreamChoice choice;
  js::SetupRef possible;
  for (const std::string& name : open) {
    js::SetupRef stream = manager->catalogue().find(name);
    if (stream == nullptr) {
      choice.awaited.push_back(name);
    } else if (!listens_to(stream->config, asked.inner)) {
      if (possible == nullptr && may_get(stream->config, asked.inner)) possible = std::move(stream);
    } else if (choice.stream == nullptr) {
      choice.stream = std::move(stream);
    } else if (choice.stream->name() != name) {
      return {.refusal = "the subject matches those of more than one stream"};
    }
  }
  if (choice.stream != nullptr) return {.stream = choice.stream};
  if (possible != nullptr) return {.stream = possible};
  if (choice.awaited.empty()) choice.refusal = "no stream in `history` has this subject";
  return choice;
}

std::shared_ptr<const PermissionSet> limiting_rights(const Endpoint& client,
                                                     std::string_view subject) {
  std::shared_ptr<const PermissionSet> rights = client.rights().shared();
  if (rights == nullptr || !proto::has_wildcard(subject) || !rights->overlaps_deny(subject, {}))
    return nullptr;
  return rights;
}

js::HistoryQuery query_for(std::string_view subject, std::shared_ptr<const PermissionSet> rights) {
  js::HistoryQuery query{.subject = std::string(subject)};
  if (rights != nullptr)
    query.is_visible = [rights = std::move(rights)](std::string_view stored) {
      return rights->may_receive(stored, {});
    };
  return query;
}

}  // namespace pipit::rooms

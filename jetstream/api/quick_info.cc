#include "jetstream/api/quick_info.h"

#include <memory>
#include <optional>
#include <string_view>

#include "jetstream/stream/stream.h"

namespace pipit::js {

bool QuickInfo::take(ApiRequest& request) {
  constexpr std::string_view kInfoPrefix = "$JS.API.CONSUMER.INFO.";
  if (!request.subject.starts_with(kInfoPrefix) || !request.body.empty() ||
      !request.headers.empty())
    return false;
  const std::string_view names = std::string_view(request.subject).substr(kInfoPrefix.size());
  const size_t dot = names.find('.');
  if (dot == names.npos || !worker_.claim()) return false;
  // Only the worker changes the catalogue, so the stream stays as it is until the release.
  const SetupRef stream = catalogue_.find(names.substr(0, dot));
  const ConsumerRef consumer = stream ? stream->consumers->find(names.substr(dot + 1)) : nullptr;
  if (consumer == nullptr) {
    worker_.release(std::move(request));
    return true;
  }
  Homes& homes = catalogue_.homes();
  const size_t home = homes.of(stream->name());
  const auto taken = std::make_shared<ApiRequest>(std::move(request));
  homes.post_behind(
      home,
      [this, taken, stream, consumer, &homes, home] {
        Shard& shard = homes.shard(home);
        Stream* const there = shard.host() != nullptr ? shard.find(stream->name()) : nullptr;
        std::string response;
        if (there != nullptr) response = api_.consumer_info_now(*there, *stream, consumer);
        if (response.empty()) return worker_.release(std::move(*taken));
        const auto finish = [this, taken, response = std::move(response)] {
          answer_(*taken, response);
          worker_.release(std::nullopt);
        };
        // The messages that the response calls delivered leave this reactor at the end of its turn, and have to arrive first.
        if (home == 0 || !homes.post(home, finish)) finish();
      },
      [this, taken] { worker_.release(std::move(*taken)); });
  return true;
}

}  // namespace pipit::js

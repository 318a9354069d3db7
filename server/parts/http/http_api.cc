#include "server/parts/http/http_api.h"

#include <cstddef>
#include <string_view>
#include <utility>

#include "server/parts/http/event_texts.h"
#include "server/parts/http/http_connection.h"
#include "server/parts/http/lingering_close.h"
#include "server/parts/http/login_tokens.h"
#include "server/parts/http/static_files/content_hashes.h"
#include "server/parts/http/stream_polls.h"

namespace pipit::http_api {

RemoteEndpoint& accept(Reactor& reactor, Accepted accepted, Ingress& ingress,
                       const Shared& shared) {
  const net::WsHandshakeRules& rules = *accepted.rules;
  const std::string_view first_bytes = accepted.request->request;
  return RemoteEndpoint::open<HttpConnection>(reactor, std::move(accepted), ingress, shared, rules,
                                              first_bytes);
}

Shared make_shared_state(const Shared& other) {
  constexpr size_t kFileThreads = 2;  // so that one slow read does not stop all downloads
  return {other.tokens != nullptr ? other.tokens : std::make_shared<LoginTokens>(),
          other.file_hashes != nullptr ? other.file_hashes
                                       : std::make_shared<static_files::ContentHashes>(),
          std::make_shared<EventTexts>(),
          std::make_shared<LingeringClose>(),
          std::make_shared<StreamPolls>(),
          std::make_shared<net::WorkerPool>(kFileThreads)};
}

void close_rest(const Shared& shared) {
  if (shared.lingering_close != nullptr) shared.lingering_close->close_all();
}

}  // namespace pipit::http_api

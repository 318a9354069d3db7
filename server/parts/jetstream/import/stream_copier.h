// StreamCopier: copies streams from the files of a nats-server to a running server, which gets them as backups.
//
// One thread, which is no reactor of that server: the calls wait for the disk and for the server.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "pipit/client.h"
#include "pipit/options.h"
#include "pipit/result.h"
#include "pipit/server.h"
#include "server/parts/jetstream/import/nats_store.h"

namespace pipit {
namespace js {
class JetStream;
}

class StreamCopier {
 public:
  struct StoreKeys {
    std::vector<std::string> secrets;  // keys for encrypted streams
    std::string advice;                // how to supply a key; used in the error for a missing one
  };
  struct Copied {
    std::string text;      // a summary of the contents and any damage, for the operator
    bool damaged = false;  // messages or consumers were left out
  };

  // `jetstream` and `options` are those of `server`; all outlive this. `on_read` gets the size of each file that was read. Most files
  // are read twice.
  StreamCopier(Server& server, const js::JetStream& jetstream, const Options& options,
               StoreKeys keys, std::function<void(uint64_t)> on_read);
  ~StreamCopier();
  StreamCopier(const StreamCopier&) = delete;

  // Returns the errors of copy() that can be detected without reading a file.
  Result<void> check(const NatsStream& stream) const;
  // Copies the stream into the account with the same name. Replaces an earlier import, unless
  // clients have used it.
  Result<Copied> copy(const NatsStream& stream);

 private:
  Result<Client*> client_of(const std::string& account);

  Server& server_;
  const js::JetStream& jetstream_;
  const Options& options_;
  const StoreKeys keys_;
  const size_t piece_;
  const std::function<void(uint64_t)> on_read_;
  std::map<std::string, std::shared_ptr<Client>> clients_;  // by account
};

}  // namespace pipit

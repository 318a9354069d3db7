// Content: the program's side of a transfer, which is a file, a text or callbacks. Its steps hash each chunk, and may
// block, so the Transfer decides on which thread they run. One thread at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "pipit/object_store.h"
#include "pipit/result.h"
#include "protocol/sha256.h"

namespace pipit {

struct Content {
  using Step = Result<void> (Content::*)();

  static std::shared_ptr<Content> from_source(ObjectStore::Source source);
  // `owner` keeps `text` alive; it may be null.
  static std::shared_ptr<Content> from_text(std::string_view text,
                                            std::shared_ptr<const std::string> owner);
  static std::shared_ptr<Content> from_file(std::string_view path);
  static std::shared_ptr<Content> to_sink(ObjectStore::Sink sink);
  static std::shared_ptr<Content> to_text(std::shared_ptr<std::string> text);
  static std::shared_ptr<Content> to_file(std::string_view path);

  // The steps.
  // Fills `chunk` with up to `chunk_size` bytes. After the last byte it sets `at_end` and `digest`.
  Result<void> read_chunk();
  // Writes `chunk` to the sink. With `at_end` it first verifies the object's `size` and `digest`.
  Result<void> write_chunk();
  // After the last chunk: renames the temporary file to its final name, and then does what
  // release() does.
  Result<void> complete();
  // Closes the file and destroys the program's callbacks. Reading and writing fail from then on.
  Result<void> release();

  // Reports progress to `callback`, which may be null, if the last step moved bytes. Fails if the callback cancels.
  Result<void> report(const OnProgress& callback) const;
  std::string finish_digest();

  ObjectStore::Source source;
  ObjectStore::Sink sink;
  std::function<Result<void>()> on_complete;  // may be null
  OnProgress on_progress;                     // may be null
  bool is_file = false;
  const char* fault = nullptr;  // why the program's argument is invalid, or null

  std::string chunk;
  size_t chunk_size = 0;
  bool at_end = false;
  uint64_t bytes = 0;  // transferred so far
  uint64_t size = 0;   // of the object; 0: not known
  uint64_t max_size = UINT64_MAX;
  std::string digest;
  proto::Sha256 hash;
};

// Returns the Errc::io for an object that does not match its metadata.
Error damaged_object(std::string_view why);

}  // namespace pipit

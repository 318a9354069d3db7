// FileAnswer: the answer to a request for a file of WebsocketOptions::files, piece by piece.
//
// It opens the file again for each piece, so that a slow reader holds no descriptor. One thread at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/parts/http/static_files/content_hashes.h"
#include "transport/http/head.h"
#include "transport/platform/file.h"

namespace pipit::static_files {

class FileAnswer {
 public:
  static constexpr size_t kPieceBytes = size_t{64} * 1024;

  // `hidden`: see net::PublicFile. `has_router`: WebsocketOptions::single_page_app. `head` is that of a GET or HEAD.
  // `extra`: more headers, each with its line end. Does not touch the disk.
  FileAnswer(std::string folder, std::vector<std::string> hidden, bool has_router,
             const net::HttpHead& head, std::string extra, bool close);

  // The next bytes for the client; the first ones begin with the head. They are empty while a large file is being hashed.
  // Waits for the disk. Returns nullopt if the file has changed or cannot be read any more, so the connection has to end.
  std::optional<std::string> next(ContentHashes& hashes);
  bool complete() const { return begun_ && !hashing_ && left_ == 0; }

 private:
  // Selects the file, or returns a refusal. So does select().
  std::string begin();
  // Whether name_, which is not served, may be a route of the application.
  bool is_route(const std::vector<std::string>& hidden) const;
  std::string select(const net::PublicFile& file, const std::vector<std::string>& hidden);
  std::string head_for(uint64_t hash);
  std::string refusal(int status, const char* text, const std::string& headers = {}) const;

  const std::string folder_, path_, query_, range_, if_range_, if_match_, if_none_match_;
  std::string extra_;
  std::vector<std::string> hidden_;  // until begin()
  const bool has_router_, is_navigation_, head_only_, accepts_gzip_, close_;
  bool begun_ = false, is_gzip_ = false;
  std::string_view type_;
  std::optional<ContentHashes::Progress> hashing_;  // until the head is sent
  std::string name_;                                // of the file that is sent, below folder_
  net::FileStatus status_;
  uint64_t offset_ = 0, left_ = 0;
};

}  // namespace pipit::static_files

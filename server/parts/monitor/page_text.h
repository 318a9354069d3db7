// PageText is a monitoring response that is rendered incrementally. It keeps the raw data of long
// lists, and formats them in pieces as each reader consumes the response.
//
// One thread at a time: one writes it, then reactor 0 reads it.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "protocol/json_writer.h"

namespace pipit {

class PageText {
 public:
  PageText() = default;
  PageText(const PageText&) = delete;

  // Text that is appended here is stored verbatim.
  std::string& text() { return text_; }
  // Stores later lists as text, too. This uses more memory, but readers need no formatting.
  void keep_all_text() { written_once_ = SIZE_MAX; }
  // Adds a list. `write` appends one item to text(). It is called now, to learn the size, and again for each reader, so it
  // has to write the same each time.
  void add_items(size_t count, std::function<void(size_t item)> write);
  // Adds a list of JSON values. `json` must write to text().
  void add_items(proto::JsonWriter& json, size_t count,
                 std::function<void(proto::JsonWriter& json, size_t item)> write);
  // Keeps `figures` alive, and counts their `bytes`. Call it after the last list that refers to
  // them.
  void keep(std::shared_ptr<const void> figures, size_t bytes);

  size_t size() const { return text_.size() + listed_; }
  // Bytes of memory, roughly.
  size_t memory() const { return text_.capacity() + lists_.size() * kListBytes + kept_bytes_; }

  // A reader's position.
  struct Place {
    size_t offset = 0, list = 0, item = 0;
  };
  // Appends to `out` until it has `bytes`, or at most one item more. It appends nothing at the end.
  void read(Place& place, std::string& out, size_t bytes);
  // Appends the whole response to `out`.
  void append_to(std::string& out);

 private:
  static constexpr size_t kListBytes = 256;  // including the function's captures
  struct List {
    size_t offset;  // in text_
    size_t first, count;
    std::function<void(size_t)> write;
  };

  std::string text_;
  std::vector<List> lists_;
  std::vector<std::shared_ptr<const void>> kept_;
  size_t listed_ = 0;  // bytes of all lists
  size_t kept_bytes_ = 0;
  size_t written_once_ =
      64 * 1024;  // bytes up to which lists are kept as text; most answers are shorter
};

}  // namespace pipit

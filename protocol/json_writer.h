// JsonWriter: the one place that writes JSON. Appends to a string; escapes as Go's encoder does
// ('<', '>', '&', U+2028 and U+2029 become \u escapes), so that outputs compare byte for byte.
//
// Compact or indented by two spaces (monitoring). Keys and values must alternate; a comma is put
// where one is due. Invalid UTF-8 is replaced by U+FFFD, as in Go.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/document_writer.h"

namespace pipit::proto {

class JsonWriter final : public DocumentWriter {
 public:
  explicit JsonWriter(std::string& out, bool indent = false) : out_(out), indent_(indent) {}

  JsonWriter& begin_object() override;
  JsonWriter& end_object() override;
  JsonWriter& begin_array() override;
  JsonWriter& end_array() override;
  JsonWriter& key(std::string_view name) override;
  using DocumentWriter::value;
  JsonWriter& value(std::string_view text) override;
  JsonWriter& value(bool b) override;
  JsonWriter& value(int64_t n) override;
  JsonWriter& value(uint64_t n) override;
  JsonWriter& value(double d) override;  // shortest form, as Go's encoder; null if not finite
  JsonWriter& value(const std::vector<std::string>& texts);  // as an array
  JsonWriter& null();
  // Inserts `json` unchecked: a value after key(), else members of the open object, separated by commas.
  JsonWriter& raw(std::string_view json) override;
  // A text of base64 with padding, as Go's encoder writes a []byte.
  JsonWriter& base64(std::string_view bytes);

  // key and value in one call; the field(...) of a structure reads as a table.
  template <class T>
  JsonWriter& field(std::string_view name, const T& v) {
    key(name).value(v);
    return *this;
  }
  // As field(), but writes nothing for 0, false, and an empty text or array, like Go's omitempty.
  template <class T>
  JsonWriter& field_if_set(std::string_view name, const T& v) {
    return v == T() ? *this : field(name, v);
  }

 private:
  JsonWriter& begin(char bracket);
  JsonWriter& end(char bracket);
  void separate();
  void newline();
  std::string& out_;
  int depth_ = 0;
  bool indent_;
  bool first_ = true;  // nothing written yet at this depth
  bool after_key_ = false;
};

}  // namespace pipit::proto

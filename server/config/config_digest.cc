#include "server/config/config_digest.h"

#include <algorithm>
#include <vector>

#include "protocol/json_writer.h"
#include "protocol/sha256.h"

namespace pipit {
namespace {

// Sorts keys and omits spaces, so that formatting does not affect the digest. With the trailing
// newline of Go's encoder, the digest equals nats-server's.
class CanonicalText {
 public:
  void add(const ConfigValue& v);
  std::string digest() {
    text_ += '\n';
    hash_.add(text_);
    return "sha256:" + proto::hex(hash_.finish());
  }

 private:
  static constexpr size_t kPiece = 16 * 1024;  // the whole may have 64 MiB

  std::string text_;  // what is not hashed yet
  proto::JsonWriter json_{text_};
  proto::Sha256 hash_;
};

void CanonicalText::add(const ConfigValue& v) {
  switch (v.type) {
    case ConfigValue::Type::null:
      json_.null();
      break;
    case ConfigValue::Type::boolean:
      json_.value(v.boolean);
      break;
    case ConfigValue::Type::integer:
      json_.value(v.integer);
      break;
    case ConfigValue::Type::real:
      json_.value(v.real);
      break;
    case ConfigValue::Type::string:
    case ConfigValue::Type::datetime:
      json_.value(v.text);
      break;
    case ConfigValue::Type::array:
      json_.begin_array();
      for (const ConfigValue& item : v.items) add(item);
      json_.end_array();
      break;
    case ConfigValue::Type::map: {
      std::vector<const ConfigEntry*> sorted;
      sorted.reserve(v.entries.size());
      v.each_distinct([&sorted](const ConfigEntry& entry) { sorted.push_back(&entry); });
      std::ranges::sort(sorted, {}, &ConfigEntry::key);
      json_.begin_object();
      for (const ConfigEntry* const entry : sorted) {
        json_.key(entry->key);
        add(entry->value);
      }
      json_.end_object();
      break;
    }
  }
  if (text_.size() < kPiece) return;
  hash_.add(text_);
  text_.clear();
}

}  // namespace

std::string digest_of(const ConfigValue& root) {
  CanonicalText text;
  text.add(root);
  return text.digest();
}

}  // namespace pipit

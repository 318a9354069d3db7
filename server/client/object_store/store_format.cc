#include "server/client/object_store/store_format.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "protocol/json_reader.h"
#include "protocol/json_syntax.h"
#include "protocol/json_writer.h"
#include "protocol/rfc3339.h"
#include "protocol/subject.h"
#include "protocol/utf8.h"
#include "server/client/js_api/bucket_stream.h"
#include "server/client/js_api/stream_records.h"

namespace pipit {
namespace {

std::string subject_in_store(std::string_view store, std::string_view kind, std::string_view end) {
  return std::string("$O.").append(store).append(kind).append(end);
}

std::string padded_base64url(std::string_view bytes) {
  std::string text = proto::base64url_encode(bytes);
  text.append((4 - text.size() % 4) % 4, '=');
  return text;
}

template <auto member>
void read_object_member(proto::JsonReader& json, ObjectInfo& info) {
  json.read(info.*member);
}

constexpr proto::JsonField<ObjectInfo> kObjectLinkFields[] = {
    {"bucket", read_object_member<&ObjectInfo::link_store>},
    {"name", read_object_member<&ObjectInfo::link_name>},
};
constexpr proto::JsonShape<ObjectInfo> kObjectLink{"ObjectLink", kObjectLinkFields};
constexpr proto::JsonField<ObjectInfo> kObjectOptionFields[] = {
    {"link", [](proto::JsonReader& json, ObjectInfo& info) { json.read(info, kObjectLink); }},
};
constexpr proto::JsonShape<ObjectInfo> kObjectOptions{"ObjectMetaOptions", kObjectOptionFields};
constexpr proto::JsonField<ObjectInfo> kObjectFields[] = {
    {"name", read_object_member<&ObjectInfo::name>},
    {"description", read_object_member<&ObjectInfo::description>},
    {"metadata", read_object_member<&ObjectInfo::metadata>},
    {"headers", read_object_member<&ObjectInfo::headers>},
    {"size", read_object_member<&ObjectInfo::size>},
    {"chunks", read_object_member<&ObjectInfo::chunks>},
    {"digest", read_object_member<&ObjectInfo::digest>},
    {"nuid", read_object_member<&ObjectInfo::id>},
    {"deleted", read_object_member<&ObjectInfo::deleted>},
    {"options", [](proto::JsonReader& json, ObjectInfo& info) { json.read(info, kObjectOptions); }},
};
constexpr proto::JsonShape<ObjectInfo> kObjectDescription{"ObjectInfo", kObjectFields};

}  // namespace

StoreLayout::StoreLayout(const StreamConfig& config)
    : store(config.name.substr(std::min(kObjectStreamPrefix.size(), config.name.size()))),
      stream(config.name),
      allow_direct(config.allow_direct),
      max_msg_size(config.max_msg_size) {}

std::string StoreLayout::chunk_subject(std::string_view id) const {
  return subject_in_store(store, ".C.", id);
}
std::string StoreLayout::description_prefix() const { return subject_in_store(store, ".M.", ""); }
std::string StoreLayout::description_subject(std::string_view name) const {
  return description_prefix() + padded_base64url(name);
}

Result<void> check_store_name(std::string_view store, const char* where) {
  if (!store.empty() && std::ranges::all_of(store, is_bucket_character)) return {};
  return Error{Errc::invalid_argument, 0, where,
               "an object store name may contain only letters, digits, '-' and '_'"};
}

Result<void> check_object_name(std::string_view name, const char* where) {
  if (name.empty()) return Error{Errc::invalid_argument, 0, where, "an object needs a name"};
  while (!name.empty()) {
    const size_t size = proto::utf8_sequence_size(name);
    if (size == 0)
      return Error{Errc::invalid_argument, 0, where, "the name of an object has to be UTF-8"};
    name.remove_prefix(size);
  }
  return {};
}

std::string stream_of_store(std::string_view store) {
  return std::string(kObjectStreamPrefix).append(store);
}

StreamConfig store_stream(const ObjectStoreConfig& config) {
  StreamConfig stream;
  stream.name = stream_of_store(config.store);
  stream.subjects.push_back(subject_in_store(config.store, ".C.", ">"));
  stream.subjects.push_back(subject_in_store(config.store, ".M.", ">"));
  stream.discard_new = stream.allow_rollup = stream.allow_direct = true;
  return changed_store_stream(std::move(stream), config);
}

StreamConfig changed_store_stream(StreamConfig stream, const ObjectStoreConfig& config) {
  stream.description = config.description;
  // The server rejects a duplicate window above max_age, and chooses a default for 0.
  if (config.ttl.count() > 0 && stream.duplicate_window > config.ttl) stream.duplicate_window = {};
  stream.max_age = config.ttl;
  stream.max_bytes = config.max_bytes;
  stream.storage = config.storage;
  stream.compress = config.compress;
  stream.metadata = config.metadata;
  stream.more =
      merge_members(merge_members(stream.more, replicas_member(config.replicas)), config.more);
  return stream;
}

ObjectStoreStatus store_status(const StreamInfo& stream) {
  const StreamConfig& from = stream.config;
  return {{StoreLayout(from).store, from.description, from.max_age, from.max_bytes, from.storage,
           from.compress, from.metadata, "", from.replicas},
          stream.bytes};
}

std::string write_description(const ObjectInfo& info, std::string_view store, size_t chunk_size) {
  std::string text;
  proto::JsonWriter json(text);
  json.begin_object().field("name", info.name).field_if_set("description", info.description);
  if (!info.headers.empty()) {
    json.key("headers").begin_object();
    for (const auto& [name, values] : info.headers) json.field(name, values);
    json.end_object();
  }
  if (!info.metadata.empty()) {
    json.key("metadata").begin_object();
    for (const auto& [name, value] : info.metadata) json.field(name, value);
    json.end_object();
  }
  json.key("options").begin_object().field_if_set("max_chunk_size", uint64_t{chunk_size});
  json.end_object()
      .field("bucket", store)
      .field("nuid", info.id)
      .field("size", info.size)
      .field("mtime", proto::format_unix_ns(info.time.time_since_epoch().count()))
      .field("chunks", info.chunks)
      .field_if_set("digest", info.digest)
      .field_if_set("deleted", info.deleted)
      .end_object();
  return text;
}

std::optional<ObjectInfo> read_description(std::string_view json, uint64_t revision,
                                           StoredTime time) {
  const proto::JsonScan scan = proto::scan_json(json);
  if (scan.end != proto::JsonScan::End::value) return std::nullopt;
  ObjectInfo info;
  proto::JsonReader reader(json.substr(0, scan.size), false);
  reader.read(info, kObjectDescription);
  if (!reader.fault().empty() || info.name.empty()) return std::nullopt;
  if (!proto::is_valid_literal(info.id)) info.id.clear();
  info.revision = revision;
  info.time = time;
  return info;
}

std::string write_digest(std::string_view hash) { return "SHA-256=" + padded_base64url(hash); }

bool is_same_digest(std::string_view one, std::string_view other) {
  const auto unpadded = [](std::string_view text) {
    return text.substr(0, text.find_last_not_of('=') + 1);
  };
  // The name of the hash ends with the first '='.
  const size_t name = std::min(one.find('='), one.size());
  if (proto::lowered(one.substr(0, name)) != proto::lowered(other.substr(0, name))) return false;
  one.remove_prefix(name);
  other.remove_prefix(name);
  const auto for_urls = [](char c) { return c == '+' ? '-' : c == '/' ? '_' : c; };
  return std::ranges::equal(unpadded(one), unpadded(other), {}, for_urls, for_urls);
}

}  // namespace pipit

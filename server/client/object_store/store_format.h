// How the official clients keep objects in a stream. Pure functions; any thread.
//
// The chunks of an object are the messages of one subject, which ends with the id of the put. Its description is the last
// message of another subject, which ends with its name in base64.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "pipit/jetstream.h"
#include "pipit/object_store.h"
#include "pipit/result.h"

namespace pipit {

inline constexpr std::string_view kObjectStreamPrefix = "OBJ_";

// The properties of a store's stream that transfers need.
struct StoreLayout {
  explicit StoreLayout(const StreamConfig& config);

  std::string chunk_subject(std::string_view id) const;
  std::string description_prefix() const;
  std::string description_subject(std::string_view name) const;

  std::string store, stream;
  bool allow_direct;
  int32_t max_msg_size;  // -1: no limit
};

// Both fail with Errc::invalid_argument; `where` names the call.
Result<void> check_store_name(std::string_view store, const char* where);
Result<void> check_object_name(std::string_view name, const char* where);

std::string stream_of_store(std::string_view store);
StreamConfig store_stream(const ObjectStoreConfig& config);
// Returns `stream` with the settings for which `config` has a field.
StreamConfig changed_store_stream(StreamConfig stream, const ObjectStoreConfig& config);
ObjectStoreStatus store_status(const StreamInfo& stream);

std::string write_description(const ObjectInfo& info, std::string_view store, size_t chunk_size);
// Returns nullopt if `json` is not object metadata. An id that is not a literal subject is cleared,
// so that metadata cannot address other objects' chunks with a wildcard.
std::optional<ObjectInfo> read_description(std::string_view json, uint64_t revision,
                                           StoredTime time);

// ObjectInfo::digest for the 32 bytes of a hash.
std::string write_digest(std::string_view hash);
// Clients differ in the case of "SHA-256", in the alphabet of base64 and in its padding.
bool is_same_digest(std::string_view one, std::string_view other);

}  // namespace pipit

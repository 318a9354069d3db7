// The calls of pipit/pipit_key_value.h.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "pipit/key_value.h"
#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

struct pipit_kv {
  KeyValue bucket;
};

namespace {

static_assert(static_cast<int>(KeyOperation::purge) == PIPIT_PURGE);

// An entry that the program holds.
struct HeldEntry : pipit_entry {
  KeyValueEntry entry;
};

pipit_entry entry_of(const KeyValueEntry& entry) {
  return {str(entry.key),
          str(entry.value),
          entry.revision,
          entry.time.time_since_epoch().count(),
          static_cast<int>(entry.operation),
          entry.pending};
}

// Reads the structure into `config`. Returns null, or an error text.
const char* read_config(const pipit_bucket_config& from, BucketConfig& config) {
  if (broken(from.bucket) || broken(from.description)) return kBroken;
  if (from.storage != PIPIT_STORAGE_FILE && from.storage != PIPIT_STORAGE_MEMORY)
    return "invalid value for `storage`";
  config.bucket = view(from.bucket);
  config.description = view(from.description);
  if (from.history > 0) config.history = from.history;
  config.ttl = std::chrono::nanoseconds(from.ttl_ns);
  config.marker_ttl = std::chrono::nanoseconds(from.marker_ttl_ns);
  config.max_bytes = limit(from.max_bytes);
  config.max_value_size =
      static_cast<int32_t>(std::min<int64_t>(limit(from.max_value_size), INT32_MAX));
  config.storage = static_cast<StorageType>(from.storage);
  config.compress = from.compress != 0;
  return nullptr;
}

int give(pipit_error* err, const char* call, Result<KeyValue> bucket, pipit_kv** out) {
  if (!bucket.ok()) return fail(err, call, bucket.error());
  *out = make_handle(pipit_kv{std::move(bucket).value()});
  return 0;
}
int give(pipit_error* err, const char* call, const Result<uint64_t>& revision, uint64_t* out) {
  if (!revision.ok()) return fail(err, call, revision.error());
  if (out != nullptr) *out = revision.value();
  return 0;
}

pipit_entry entry_of_key(const std::string& key) {
  pipit_entry entry{};
  entry.key = str(key);
  return entry;
}

KeyValue::OnBucket reporting_bucket(pipit_on_kv on_done, const Context& context) {
  return [on_done, context](Result<KeyValue> bucket) {
    const auto code = code_of(bucket);
    on_done(context.get(), code,
            code == 0 ? make_handle(pipit_kv{std::move(bucket).value()}) : nullptr);
  };
}

KeyValue::OnValue reporting_value(pipit_on_value on_value, const Context& context) {
  return [on_value, context](const Result<KeyValueEntry>& value) {
    if (!value.ok()) return on_value(context.get(), code_of(value), nullptr);
    const pipit_entry entry = entry_of(value.value());
    on_value(context.get(), 0, &entry);
  };
}

KeyValue::OnEntry reporting_entries(pipit_on_entry on_entry, const Context& context) {
  return [on_entry, context](const KeyValueEntry& each) {
    const pipit_entry entry = entry_of(each);
    on_entry(context.get(), &entry);
  };
}

pipit_str pattern_of(const pipit_watch_options* options) {
  return options == nullptr ? pipit_str{} : options->pattern;
}

WatchOptions watch_options(const pipit_watch_options* from, pipit_on_entry on_entry,
                           pipit_on_end on_end, const Context& context, const char* call) {
  WatchOptions options;
  if (from != nullptr) {
    if (from->pattern.len > 0) options.keys.emplace_back(view(from->pattern));
    options.history = from->history != 0;
    options.updates_only = from->updates_only != 0;
    options.ignore_deletes = from->ignore_deletes != 0;
    options.without_values = from->without_values != 0;
    options.from_revision = from->from_revision;
  }
  options.on_current = [on_entry, context] { on_entry(context.get(), nullptr); };
  options.on_end = end_callback(on_end, context, call);
  return options;
}

int delete_key(const char* call, pipit_kv* handle, pipit_str key, int purge, uint64_t revision,
               uint64_t* out, pipit_error* err) {
  const Pinned kv(handle);
  if (const char* fault = fault_of(kv, true, {key})) return invalid(err, call, fault);
  return give(
      err, call,
      purge != 0 ? kv->bucket.purge(view(key), revision) : kv->bucket.erase(view(key), revision),
      out);
}

int delete_key_then(const char* call, pipit_kv* handle, pipit_str key, int purge, uint64_t revision,
                    pipit_on_revision on_done, const Context& context, pipit_error* err) {
  const Pinned kv(handle);
  if (const char* fault = fault_of(kv, on_done != nullptr, {key})) return invalid(err, call, fault);
  return answer(err, call,
                purge != 0 ? kv->bucket.purge(view(key), revision, reporting(on_done, context))
                           : kv->bucket.erase(view(key), revision, reporting(on_done, context)));
}

}  // namespace

int pipit_kv_create(pipit_client* handle, const pipit_bucket_config* config, int64_t timeout_ms,
                    pipit_kv** out, pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (client == nullptr || config == nullptr) return invalid(err, __func__, client.fault());
  BucketConfig wanted;
  if (const char* fault = read_config(*config, wanted)) return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return give(err, __func__, KeyValue::create_bucket(streams, wanted), out);
}

int pipit_kv_create_then(pipit_client* handle, const pipit_bucket_config* config,
                         int64_t timeout_ms, pipit_on_kv on_created, void* ctx,
                         pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (client == nullptr || config == nullptr) return invalid(err, __func__, client.fault());
  if (on_created == nullptr) return invalid(err, __func__, kNullCallback);
  BucketConfig wanted;
  if (const char* fault = read_config(*config, wanted)) return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__,
                KeyValue::create_bucket(streams, wanted, reporting_bucket(on_created, context)));
}

int pipit_kv_open(pipit_client* handle, pipit_str bucket, int64_t timeout_ms, pipit_kv** out,
                  pipit_error* err) {
  const Pinned client(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(bucket)) return invalid(err, __func__, kBroken);
  JetStream streams = streams_of(client, timeout_ms);
  return give(err, __func__, KeyValue::open(streams, view(bucket)), out);
}

void pipit_kv_close(pipit_kv* handle) { Pin(handle).close(); }

int pipit_kv_delete_bucket(pipit_client* handle, pipit_str bucket, int64_t timeout_ms,
                           pipit_error* err) {
  const Pinned client(handle);
  if (client == nullptr) return invalid(err, __func__, client.fault());
  if (broken(bucket)) return invalid(err, __func__, kBroken);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__, KeyValue::delete_bucket(streams, view(bucket)));
}

int pipit_kv_get(pipit_kv* handle, pipit_str key, uint64_t revision, const pipit_entry** out,
                 pipit_error* err) {
  const Pinned kv(handle);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (kv == nullptr) return invalid(err, __func__, kv.fault());
  if (broken(key)) return invalid(err, __func__, kBroken);
  auto entry = revision > 0 ? kv->bucket.get(view(key), revision) : kv->bucket.get(view(key));
  if (!entry.ok()) return fail(err, __func__, entry.error());
  auto* const held = new HeldEntry{{}, std::move(entry).value()};
  static_cast<pipit_entry&>(*held) = entry_of(held->entry);
  *out = held;
  return 0;
}

void pipit_entry_free(const pipit_entry* entry) { delete static_cast<const HeldEntry*>(entry); }

int pipit_kv_put(pipit_kv* handle, pipit_str key, pipit_str value, uint64_t* out,
                 pipit_error* err) {
  const Pinned kv(handle);
  if (kv == nullptr) return invalid(err, __func__, kv.fault());
  if (broken(key) || broken(value)) return invalid(err, __func__, kBroken);
  return give(err, __func__, kv->bucket.put(view(key), view(value)), out);
}

int pipit_kv_get_then(pipit_kv* handle, pipit_str key, pipit_on_value on_value, void* ctx,
                      pipit_release release, pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(kv, on_value != nullptr, {key}))
    return invalid(err, __func__, fault);
  return answer(err, __func__, kv->bucket.get(view(key), reporting_value(on_value, context)));
}

int pipit_kv_put_then(pipit_kv* handle, pipit_str key, pipit_str value, pipit_on_revision on_done,
                      void* ctx, pipit_release release, pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(kv, on_done != nullptr, {key, value}))
    return invalid(err, __func__, fault);
  return answer(err, __func__, kv->bucket.put(view(key), view(value), reporting(on_done, context)));
}

int pipit_kv_create_key(pipit_kv* handle, pipit_str key, pipit_str value, int64_t ttl_s,
                        uint64_t* out, pipit_error* err) {
  const Pinned kv(handle);
  if (kv == nullptr) return invalid(err, __func__, kv.fault());
  if (broken(key) || broken(value)) return invalid(err, __func__, kBroken);
  return give(err, __func__, kv->bucket.create(view(key), view(value), std::chrono::seconds(ttl_s)),
              out);
}

int pipit_kv_update(pipit_kv* handle, pipit_str key, pipit_str value, uint64_t revision,
                    uint64_t* out, pipit_error* err) {
  const Pinned kv(handle);
  if (kv == nullptr) return invalid(err, __func__, kv.fault());
  if (broken(key) || broken(value)) return invalid(err, __func__, kBroken);
  return give(err, __func__, kv->bucket.update(view(key), view(value), revision), out);
}

int pipit_kv_delete(pipit_kv* kv, pipit_str key, int purge, uint64_t* out, pipit_error* err) {
  return delete_key(__func__, kv, key, purge, 0, out, err);
}

int pipit_kv_delete_revision(pipit_kv* kv, pipit_str key, int purge, uint64_t revision,
                             uint64_t* out, pipit_error* err) {
  return delete_key(__func__, kv, key, purge, revision, out, err);
}

int pipit_kv_keys(pipit_kv* handle, pipit_str pattern, pipit_on_entry on_entry, void* ctx,
                  pipit_error* err) {
  const Pinned kv(handle);
  if (kv == nullptr) return invalid(err, __func__, kv.fault());
  if (on_entry == nullptr) return invalid(err, __func__, kNullCallback);
  if (broken(pattern)) return invalid(err, __func__, kBroken);
  const auto keys = pattern.len > 0 ? kv->bucket.keys(view(pattern)) : kv->bucket.keys();
  if (!keys.ok()) return fail(err, __func__, keys.error());
  for (const std::string& key : keys.value()) {
    const pipit_entry entry = entry_of_key(key);
    on_entry(ctx, &entry);
  }
  return 0;
}

int pipit_kv_history(pipit_kv* handle, pipit_str key, pipit_on_entry on_entry, void* ctx,
                     pipit_error* err) {
  const Pinned kv(handle);
  if (kv == nullptr) return invalid(err, __func__, kv.fault());
  if (on_entry == nullptr) return invalid(err, __func__, kNullCallback);
  if (broken(key)) return invalid(err, __func__, kBroken);
  const auto entries = kv->bucket.history(view(key));
  if (!entries.ok()) return fail(err, __func__, entries.error());
  for (const KeyValueEntry& each : entries.value()) {
    const pipit_entry entry = entry_of(each);
    on_entry(ctx, &entry);
  }
  return 0;
}

int pipit_kv_watch(pipit_kv* handle, const pipit_watch_options* options, pipit_on_entry on_entry,
                   pipit_on_end on_end, void* ctx, pipit_release release, pipit_sub** out,
                   pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (out == nullptr) return invalid(err, __func__, kNullOut);
  *out = nullptr;
  if (const char* fault = fault_of(kv, on_entry != nullptr, {pattern_of(options)}))
    return invalid(err, __func__, fault);
  auto sub = kv->bucket.watch(watch_options(options, on_entry, on_end, context, __func__),
                              reporting_entries(on_entry, context));
  if (!sub.ok()) return fail(err, __func__, sub.error());
  *out = make_handle(pipit_sub{std::move(sub).value()});
  return 0;
}

int pipit_kv_open_then(pipit_client* handle, pipit_str bucket, int64_t timeout_ms,
                       pipit_on_kv on_done, void* ctx, pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {bucket}))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__,
                KeyValue::open(streams, view(bucket), reporting_bucket(on_done, context)));
}

int pipit_kv_delete_bucket_then(pipit_client* handle, pipit_str bucket, int64_t timeout_ms,
                                pipit_on_code on_done, void* ctx, pipit_release release,
                                pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(client, on_done != nullptr, {bucket}))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__,
                KeyValue::delete_bucket(streams, view(bucket), reporting(on_done, context)));
}

int pipit_kv_get_revision_then(pipit_kv* handle, pipit_str key, uint64_t revision,
                               pipit_on_value on_done, void* ctx, pipit_release release,
                               pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(kv, on_done != nullptr, {key}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                kv->bucket.get(view(key), revision, reporting_value(on_done, context)));
}

int pipit_kv_create_key_then(pipit_kv* handle, pipit_str key, pipit_str value, int64_t ttl_s,
                             pipit_on_revision on_done, void* ctx, pipit_release release,
                             pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(kv, on_done != nullptr, {key, value}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                kv->bucket.create(view(key), view(value), std::chrono::seconds(ttl_s),
                                  reporting(on_done, context)));
}

int pipit_kv_update_then(pipit_kv* handle, pipit_str key, pipit_str value, uint64_t revision,
                         pipit_on_revision on_done, void* ctx, pipit_release release,
                         pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(kv, on_done != nullptr, {key, value}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                kv->bucket.update(view(key), view(value), revision, reporting(on_done, context)));
}

int pipit_kv_delete_then(pipit_kv* kv, pipit_str key, int purge, pipit_on_revision on_done,
                         void* ctx, pipit_release release, pipit_error* err) {
  return delete_key_then(__func__, kv, key, purge, 0, on_done, Context(ctx, release), err);
}

int pipit_kv_delete_revision_then(pipit_kv* kv, pipit_str key, int purge, uint64_t revision,
                                  pipit_on_revision on_done, void* ctx, pipit_release release,
                                  pipit_error* err) {
  return delete_key_then(__func__, kv, key, purge, revision, on_done, Context(ctx, release), err);
}

int pipit_kv_keys_then(pipit_kv* handle, pipit_str pattern, pipit_on_entries on_done, void* ctx,
                       pipit_release release, pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(kv, on_done != nullptr, {pattern}))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                kv->bucket.keys(pattern.len > 0 ? view(pattern) : ">",
                                reporting_list<std::string>(on_done, context, entry_of_key)));
}

int pipit_kv_history_then(pipit_kv* handle, pipit_str key, pipit_on_entries on_done, void* ctx,
                          pipit_release release, pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(kv, on_done != nullptr, {key}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      kv->bucket.history(view(key), reporting_list<KeyValueEntry>(on_done, context, entry_of)));
}

int pipit_kv_watch_then(pipit_kv* handle, const pipit_watch_options* options,
                        pipit_on_entry on_entry, pipit_on_end on_end, pipit_on_sub on_done,
                        void* ctx, pipit_release release, pipit_error* err) {
  const Pinned kv(handle);
  const Context context(ctx, release);
  if (const char* fault =
          fault_of(kv, on_entry != nullptr && on_done != nullptr, {pattern_of(options)}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      kv->bucket.watch(watch_options(options, on_entry, on_end, context, __func__),
                       reporting_entries(on_entry, context), reporting(on_done, context)));
}

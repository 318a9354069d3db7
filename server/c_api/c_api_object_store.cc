// The calls of pipit/pipit_object_store.h.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "pipit/object_store.h"
#include "server/c_api/c_api.h"

using namespace pipit;
using namespace pipit::c;

struct pipit_obj {
  ObjectStore store;
};

namespace {

// An object that the program holds, or gets in a callback.
struct HeldObject : pipit_object {
  HeldObject(ObjectInfo from, std::string bytes)
      : pipit_object{}, info(std::move(from)), content(std::move(bytes)) {
    for (const auto& [key, value] : info.metadata) pairs.push_back({str(key), str(value)});
    static_cast<pipit_object&>(*this) = {
        str(info.name),       str(info.description), str(info.digest),
        pairs.data(),         pairs.size(),          info.size,
        info.chunks,          info.revision,         info.time.time_since_epoch().count(),
        info.deleted ? 1 : 0, str(info.link_store),  str(info.link_name),
        str(content)};
  }
  HeldObject(const HeldObject&) = delete;
  HeldObject& operator=(const HeldObject&) = delete;
  ~HeldObject() = default;

  const ObjectInfo info;
  const std::string content;
  std::vector<pipit_pair> pairs;
};

// Reads the structure into `config`. Returns null, or an error text.
const char* read_store_config(const pipit_obj_config* from, ObjectStoreConfig& config) {
  if (from == nullptr) return kNullHandle;
  if (broken(from->store) || broken(from->description)) return kBroken;
  if (from->storage != PIPIT_STORAGE_FILE && from->storage != PIPIT_STORAGE_MEMORY)
    return "invalid value for `storage`";
  config.store = view(from->store);
  config.description = view(from->description);
  config.ttl = std::chrono::nanoseconds(from->ttl_ns);
  config.max_bytes = limit(from->max_bytes);
  config.storage = static_cast<StorageType>(from->storage);
  config.compress = from->compress != 0;
  return nullptr;
}

// The arguments of a put or get in C++.
struct TransferArguments {
  // Returns null, or an error text.
  const char* read(const Pinned<pipit_obj>& obj, const pipit_transfer* from, const Context& context,
                   bool puts) {
    if (obj == nullptr || from == nullptr) return obj.fault();
    if (broken(from->name) || broken(from->path) || broken(from->data) || broken(from->description))
      return kBroken;
    if (!read_metadata(from->metadata, from->metadata_count, options.metadata)) return kBroken;
    if (puts ? from->write != nullptr : from->read != nullptr)
      return "a put uses `read`, and a get uses `write`";
    const bool has_callback = from->read != nullptr || from->write != nullptr;
    if (int{from->path.len > 0} + int{has_callback} + int{puts && from->data.len > 0} > 1)
      return "set only one of `path`, `data` and the callback";
    name = view(from->name);
    path = view(from->path);
    options.description = view(from->description);
    options.chunk_size = from->chunk_size;
    if (from->progress != nullptr)
      options.on_progress = [call = from->progress, context](uint64_t bytes, uint64_t size) {
        return call(context.get(), bytes, size) == 0;
      };
    if (from->read != nullptr)
      source = [call = from->read, context](std::span<char> room) -> Result<size_t> {
        size_t count = 0;
        PIPIT_TRY(result_of(call(context.get(), room.data(), room.size(), &count)));
        return count;
      };
    sink = [call = from->write, context, text = data](std::string_view piece) -> Result<void> {
      if (call != nullptr) return result_of(call(context.get(), str(piece)));
      if (text->size() + piece.size() > ObjectStore::kMaxStringSize)
        return Error{Errc::exhausted, 0, "", "the object is too large: use `path` or `write`"};
      text->append(piece);
      return {};
    };
    return nullptr;
  }

  static Result<void> result_of(int code) {
    if (code == 0) return {};
    const bool known = code > 0 && code <= PIPIT_REFUSED;
    return Error{known ? static_cast<Errc>(code) : Errc::io, 0, "", "the callback has failed"};
  }

  std::string_view name, path;
  PutOptions options;
  ObjectStore::Source source;
  ObjectStore::Sink sink;
  std::shared_ptr<std::string> data = std::make_shared<std::string>();  // of a get into memory
};

// Checks a handle, a text, and the callback or the place for the result. Returns null, or an error text.
const char* object_call_fault(const Pin& handle, pipit_str text, bool has_receiver) {
  if (handle == nullptr) return handle.fault();
  if (broken(text)) return kBroken;
  return has_receiver ? nullptr : "the callback or the output pointer is null";
}

// -- Results of calls that wait

int give_store(pipit_error* err, const char* call, const Result<ObjectStore>& store,
               pipit_obj** out) {
  if (store.ok()) *out = make_handle(pipit_obj{store.value()});
  return answer(err, call, store);
}

int give_object(pipit_error* err, const char* call, const Result<ObjectInfo>& info,
                std::string data, const pipit_object** out) {
  if (info.ok() && out != nullptr) *out = new HeldObject(info.value(), std::move(data));
  return answer(err, call, info);
}

// -- Results for callbacks

void tell_store_names(pipit_on_obj_names call, void* ctx,
                      const Result<std::vector<std::string>>& found) {
  std::vector<pipit_str> names;
  if (found.ok())
    for (const std::string& name : found.value()) names.push_back(str(name));
  call(ctx, code_of(found), names.data(), names.size());
}

void tell_store_status(pipit_on_obj_status call, void* ctx,
                       const Result<ObjectStoreStatus>& status) {
  if (!status.ok()) return call(ctx, code_of(status), nullptr, 0);
  const ObjectStoreConfig& from = status.value().config;
  const pipit_obj_config config{str(from.store),
                                str(from.description),
                                from.ttl.count(),
                                from.max_bytes < 0 ? 0 : from.max_bytes,
                                static_cast<int>(from.storage),
                                from.compress ? 1 : 0};
  call(ctx, 0, &config, status.value().bytes);
}

void tell_objects(pipit_on_objects call, void* ctx, const Result<std::vector<ObjectInfo>>& found) {
  std::vector<std::unique_ptr<HeldObject>> held;
  std::vector<pipit_object> objects;
  if (found.ok())
    for (const ObjectInfo& info : found.value())
      objects.push_back(*held.emplace_back(std::make_unique<HeldObject>(info, "")));
  call(ctx, code_of(found), objects.data(), objects.size());
}

std::function<void(Result<ObjectStore>)> store_callback(pipit_on_obj call, const Context& context) {
  return [call, context](const Result<ObjectStore>& store) {
    call(context.get(), code_of(store),
         store.ok() ? make_handle(pipit_obj{store.value()}) : nullptr);
  };
}

// `data` may be null.
std::function<void(Result<ObjectInfo>)> object_callback(pipit_on_objects call,
                                                        const Context& context,
                                                        std::shared_ptr<std::string> data) {
  return [call, context, data = std::move(data)](const Result<ObjectInfo>& info) {
    if (!info.ok()) return call(context.get(), code_of(info), nullptr, 0);
    const HeldObject object(info.value(), data == nullptr ? std::string() : std::move(*data));
    call(context.get(), 0, &object, 1);
  };
}

ObjectWatchOptions object_watch_options(int updates_only, pipit_on_objects on_change,
                                        pipit_on_end on_end, const Context& context,
                                        const char* call) {
  return {.updates_only = updates_only != 0,
          .on_current = [on_change, context] { on_change(context.get(), 0, nullptr, 0); },
          .on_end = end_callback(on_end, context, call)};
}

}  // namespace

// -- Stores

int pipit_obj_create(pipit_client* handle, const pipit_obj_config* config, int64_t timeout_ms,
                     pipit_obj** out, pipit_error* err) {
  const Pinned client(handle);
  if (out != nullptr) *out = nullptr;
  ObjectStoreConfig wanted;
  const char* fault = object_call_fault(client, {}, out != nullptr);
  if (fault == nullptr) fault = read_store_config(config, wanted);
  if (fault != nullptr) return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return give_store(err, __func__, ObjectStore::create_store(streams, wanted), out);
}
int pipit_obj_create_then(pipit_client* handle, const pipit_obj_config* config, int64_t timeout_ms,
                          pipit_on_obj on_done, void* ctx, pipit_release release,
                          pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  ObjectStoreConfig wanted;
  const char* fault = object_call_fault(client, {}, on_done != nullptr);
  if (fault == nullptr) fault = read_store_config(config, wanted);
  if (fault != nullptr) return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__,
                ObjectStore::create_store(streams, wanted, store_callback(on_done, context)));
}

int pipit_obj_open(pipit_client* handle, pipit_str store, int64_t timeout_ms, pipit_obj** out,
                   pipit_error* err) {
  const Pinned client(handle);
  if (out != nullptr) *out = nullptr;
  if (const char* fault = object_call_fault(client, store, out != nullptr))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return give_store(err, __func__, ObjectStore::open(streams, view(store)), out);
}
int pipit_obj_open_then(pipit_client* handle, pipit_str store, int64_t timeout_ms,
                        pipit_on_obj on_done, void* ctx, pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = object_call_fault(client, store, on_done != nullptr))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__,
                ObjectStore::open(streams, view(store), store_callback(on_done, context)));
}

void pipit_obj_close(pipit_obj* handle) { Pin(handle).close(); }

int pipit_obj_delete_store(pipit_client* handle, pipit_str store, int64_t timeout_ms,
                           pipit_error* err) {
  const Pinned client(handle);
  if (const char* fault = object_call_fault(client, store, true))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__, ObjectStore::delete_store(streams, view(store)));
}
int pipit_obj_delete_store_then(pipit_client* handle, pipit_str store, int64_t timeout_ms,
                                pipit_on_code on_done, void* ctx, pipit_release release,
                                pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = object_call_fault(client, store, on_done != nullptr))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__,
                ObjectStore::delete_store(streams, view(store), reporting(on_done, context)));
}

int pipit_obj_stores(pipit_client* handle, int64_t timeout_ms, pipit_on_obj_names on_names,
                     void* ctx, pipit_error* err) {
  const Pinned client(handle);
  if (const char* fault = object_call_fault(client, {}, on_names != nullptr))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  const auto names = ObjectStore::stores(streams);
  if (names.ok()) tell_store_names(on_names, ctx, names);
  return answer(err, __func__, names);
}
int pipit_obj_stores_then(pipit_client* handle, int64_t timeout_ms, pipit_on_obj_names on_done,
                          void* ctx, pipit_release release, pipit_error* err) {
  const Pinned client(handle);
  const Context context(ctx, release);
  if (const char* fault = object_call_fault(client, {}, on_done != nullptr))
    return invalid(err, __func__, fault);
  JetStream streams = streams_of(client, timeout_ms);
  return answer(err, __func__, ObjectStore::stores(streams, [on_done, context](const auto& names) {
                  tell_store_names(on_done, context.get(), names);
                }));
}

int pipit_obj_status(pipit_obj* handle, pipit_on_obj_status on_status, void* ctx,
                     pipit_error* err) {
  const Pinned obj(handle);
  if (const char* fault = object_call_fault(obj, {}, on_status != nullptr))
    return invalid(err, __func__, fault);
  const auto status = obj->store.status();
  if (status.ok()) tell_store_status(on_status, ctx, status);
  return answer(err, __func__, status);
}
int pipit_obj_status_then(pipit_obj* handle, pipit_on_obj_status on_done, void* ctx,
                          pipit_release release, pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  if (const char* fault = object_call_fault(obj, {}, on_done != nullptr))
    return invalid(err, __func__, fault);
  return answer(err, __func__, obj->store.status([on_done, context](const auto& status) {
    tell_store_status(on_done, context.get(), status);
  }));
}

// -- Objects

int pipit_obj_put(pipit_obj* handle, const pipit_transfer* transfer, void* ctx,
                  const pipit_object** out, pipit_error* err) {
  const Pinned obj(handle);
  if (out != nullptr) *out = nullptr;
  TransferArguments put;
  if (const char* fault = put.read(obj, transfer, Context(ctx, nullptr), true))
    return invalid(err, __func__, fault);
  ObjectStore& store = obj->store;
  return give_object(err, __func__,
                     put.source         ? store.put_from(put.name, put.source, put.options)
                     : put.path.empty() ? store.put(put.name, view(transfer->data), put.options)
                                        : store.put_file(put.name, put.path, put.options),
                     {}, out);
}
int pipit_obj_put_then(pipit_obj* handle, const pipit_transfer* transfer, pipit_on_objects on_done,
                       void* ctx, pipit_release release, pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  TransferArguments put;
  if (const char* fault = put.read(obj, transfer, context, true))
    return invalid(err, __func__, fault);
  if (on_done == nullptr) return invalid(err, __func__, kNullCallback);
  ObjectStore& store = obj->store;
  const auto then = object_callback(on_done, context, nullptr);
  return answer(err, __func__,
                put.source         ? store.put_from(put.name, put.source, put.options, then)
                : put.path.empty() ? store.put(put.name, view(transfer->data), put.options, then)
                                   : store.put_file(put.name, put.path, put.options, then));
}

int pipit_obj_get(pipit_obj* handle, const pipit_transfer* transfer, void* ctx,
                  const pipit_object** out, pipit_error* err) {
  const Pinned obj(handle);
  if (out != nullptr) *out = nullptr;
  TransferArguments get;
  if (const char* fault = get.read(obj, transfer, Context(ctx, nullptr), false))
    return invalid(err, __func__, fault);
  const GetOptions options{get.options.on_progress};
  const auto info = get.path.empty() ? obj->store.get_to(get.name, get.sink, options)
                                     : obj->store.get_file(get.name, get.path, options);
  return give_object(err, __func__, info, std::move(*get.data), out);
}
int pipit_obj_get_then(pipit_obj* handle, const pipit_transfer* transfer, pipit_on_objects on_done,
                       void* ctx, pipit_release release, pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  TransferArguments get;
  if (const char* fault = get.read(obj, transfer, context, false))
    return invalid(err, __func__, fault);
  if (on_done == nullptr) return invalid(err, __func__, kNullCallback);
  const GetOptions options{get.options.on_progress};
  const auto then = object_callback(on_done, context, get.data);
  return answer(err, __func__,
                get.path.empty() ? obj->store.get_to(get.name, get.sink, options, then)
                                 : obj->store.get_file(get.name, get.path, options, then));
}

int pipit_obj_info(pipit_obj* handle, pipit_str name, const pipit_object** out, pipit_error* err) {
  const Pinned obj(handle);
  if (out != nullptr) *out = nullptr;
  if (const char* fault = object_call_fault(obj, name, out != nullptr))
    return invalid(err, __func__, fault);
  return give_object(err, __func__, obj->store.info(view(name)), {}, out);
}
int pipit_obj_info_then(pipit_obj* handle, pipit_str name, pipit_on_objects on_done, void* ctx,
                        pipit_release release, pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  if (const char* fault = object_call_fault(obj, name, on_done != nullptr))
    return invalid(err, __func__, fault);
  return answer(err, __func__,
                obj->store.info(view(name), object_callback(on_done, context, nullptr)));
}

void pipit_object_free(const pipit_object* object) {
  delete static_cast<const HeldObject*>(object);
}

int pipit_obj_list(pipit_obj* handle, pipit_on_objects on_list, void* ctx, pipit_error* err) {
  const Pinned obj(handle);
  if (const char* fault = object_call_fault(obj, {}, on_list != nullptr))
    return invalid(err, __func__, fault);
  const auto objects = obj->store.list();
  if (objects.ok()) tell_objects(on_list, ctx, objects);
  return answer(err, __func__, objects);
}
int pipit_obj_list_then(pipit_obj* handle, pipit_on_objects on_done, void* ctx,
                        pipit_release release, pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  if (const char* fault = object_call_fault(obj, {}, on_done != nullptr))
    return invalid(err, __func__, fault);
  return answer(err, __func__, obj->store.list([on_done, context](const auto& objects) {
    tell_objects(on_done, context.get(), objects);
  }));
}

int pipit_obj_delete(pipit_obj* handle, pipit_str name, pipit_error* err) {
  const Pinned obj(handle);
  if (const char* fault = object_call_fault(obj, name, true)) return invalid(err, __func__, fault);
  return answer(err, __func__, obj->store.erase(view(name)));
}
int pipit_obj_delete_then(pipit_obj* handle, pipit_str name, pipit_on_code on_done, void* ctx,
                          pipit_release release, pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  if (const char* fault = object_call_fault(obj, name, on_done != nullptr))
    return invalid(err, __func__, fault);
  return answer(err, __func__, obj->store.erase(view(name), reporting(on_done, context)));
}

int pipit_obj_watch(pipit_obj* handle, int updates_only, pipit_on_objects on_change,
                    pipit_on_end on_end, void* ctx, pipit_release release, pipit_sub** out,
                    pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  if (out != nullptr) *out = nullptr;
  if (const char* fault = object_call_fault(obj, {}, on_change != nullptr && out != nullptr))
    return invalid(err, __func__, fault);
  auto sub =
      obj->store.watch(object_watch_options(updates_only, on_change, on_end, context, __func__),
                       object_callback(on_change, context, nullptr));
  if (!sub.ok()) return fail(err, __func__, sub.error());
  *out = make_handle(pipit_sub{std::move(sub).value()});
  return 0;
}
int pipit_obj_watch_then(pipit_obj* handle, int updates_only, pipit_on_objects on_change,
                         pipit_on_end on_end, pipit_on_sub on_done, void* ctx,
                         pipit_release release, pipit_error* err) {
  const Pinned obj(handle);
  const Context context(ctx, release);
  if (const char* fault = fault_of(obj, on_change != nullptr && on_done != nullptr, {}))
    return invalid(err, __func__, fault);
  return answer(
      err, __func__,
      obj->store.watch(object_watch_options(updates_only, on_change, on_end, context, __func__),
                       object_callback(on_change, context, nullptr), reporting(on_done, context)));
}

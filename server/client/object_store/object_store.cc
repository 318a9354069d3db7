#include "pipit/object_store.h"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "server/client/jetstream_calls.h"
#include "server/client/key_value/key_watch.h"
#include "server/client/object_store/content.h"
#include "server/client/object_store/store_format.h"
#include "server/client/object_store/store_state.h"
#include "server/client/object_store/transfer.h"
#include "server/client/wait_for.h"

namespace pipit {
namespace {

using StatePointer = std::shared_ptr<ObjectStoreState>;

Result<ObjectStoreStatus> status_of_store(Result<StreamInfo> stream) {
  if (!stream.ok()) return stream.take_error();
  return store_status(stream.value());
}

Result<ObjectInfo> object_found(Result<StoredDescription> found) {
  if (!found.ok()) return found.take_error();
  return std::move(found).value().object("ObjectStore::info");
}

Result<void> without_object(Result<ObjectInfo> result) {
  return result.ok() ? Result<void>() : result.take_error();
}

std::shared_ptr<Transfer> put_transfer(const StatePointer& store, std::string_view name,
                                       std::shared_ptr<Content> content, const PutOptions& options,
                                       const char* where) {
  return make_upload({store, std::string(name), std::move(content), where}, options);
}

std::shared_ptr<Transfer> get_transfer(const StatePointer& store, std::string_view name,
                                       std::shared_ptr<Content> content, const GetOptions& options,
                                       const char* where) {
  return make_download({store, std::string(name), std::move(content), where}, options);
}

std::shared_ptr<Transfer> erase_transfer(const StatePointer& store, std::string_view name) {
  return make_erasure(
      {store, std::string(name), std::make_shared<Content>(), "ObjectStore::erase"});
}

// Returns nullopt for an entry without object metadata, such as the marker of an expired object.
std::optional<ObjectInfo> object_of_entry(const KeyValueEntry& entry) {
  return read_description(entry.value, entry.revision, entry.time);
}

// A name that changes while the list is read has several entries, and the last one counts.
Result<std::vector<ObjectInfo>> objects_of_entries(Result<std::vector<KeyValueEntry>> entries) {
  if (!entries.ok()) return entries.take_error();
  std::map<std::string, ObjectInfo> by_name;
  for (const KeyValueEntry& entry : entries.value())
    if (auto object = object_of_entry(entry)) by_name[object->name] = *object;
  std::vector<ObjectInfo> objects;
  for (auto& [name, object] : by_name)
    if (!object.deleted) objects.push_back(std::move(object));
  return objects;
}

WatchOptions description_watch(ObjectWatchOptions& options) {
  return {.updates_only = options.updates_only,
          .on_current = std::move(options.on_current),
          .on_end = std::move(options.on_end)};
}

KeyValue::OnEntry description_reader(bool ignore_deletes,
                                     std::function<void(const ObjectInfo&)> on_change) {
  if (!on_change) return nullptr;
  return [ignore_deletes, on_change = std::move(on_change)](const KeyValueEntry& entry) {
    const std::optional<ObjectInfo> object = object_of_entry(entry);
    if (object && !(ignore_deletes && object->deleted)) on_change(*object);
  };
}

}  // namespace

ObjectStoreState::ObjectStoreState(const JetStream& streams, const StreamConfig& config)
    : js(streams),
      link(*js.link_),
      timeout(js.timeout_),
      layout(config),
      descriptions(js, std::make_shared<KeyValue::Names>(KeyValue::Names{
                           layout.store, layout.stream, layout.description_prefix()})) {}

JetStream::OnStream ObjectStoreState::opening(const JetStream& js,
                                              std::function<void(Result<ObjectStore>)> then) {
  if (!then) return nullptr;
  return [js, then = std::move(then)](Result<StreamInfo> stream) {
    if (!stream.ok()) return then(stream.take_error());
    then(ObjectStore(std::make_shared<ObjectStoreState>(js, stream.value().config)));
  };
}

const std::string& ObjectStore::store() const noexcept { return state_->layout.store; }

// -- Stores

Result<ObjectStore> ObjectStore::create_store(const JetStream& js,
                                              const ObjectStoreConfig& config) noexcept {
  return wait_for<ObjectStore>(*js.link_, js.timeout_, "ObjectStore::create_store", [&](auto then) {
    return create_store(js, config, std::move(then));
  });
}
Result<void> ObjectStore::create_store(const JetStream& js, const ObjectStoreConfig& config,
                                       OnResult<ObjectStore> on_created) noexcept {
  PIPIT_TRY(check_store_name(config.store, "ObjectStore::create_store"));
  return js.create_stream(store_stream(config),
                          ObjectStoreState::opening(js, std::move(on_created)));
}

Result<ObjectStore> ObjectStore::create_or_update_store(const JetStream& js,
                                                        const ObjectStoreConfig& config) noexcept {
  return wait_for<ObjectStore>(
      *js.link_, js.timeout_, "ObjectStore::create_or_update_store",
      [&](auto then) { return create_or_update_store(js, config, std::move(then)); });
}
Result<void> ObjectStore::create_or_update_store(const JetStream& js,
                                                 const ObjectStoreConfig& config,
                                                 OnResult<ObjectStore> on_done) noexcept {
  constexpr const char* kWhere = "ObjectStore::create_or_update_store";
  PIPIT_TRY(check_store_name(config.store, kWhere));
  return change_or_create(
      js, store_stream(config),
      [config](const StreamConfig& current) { return changed_store_stream(current, config); },
      js.timeout_, ObjectStoreState::opening(js, std::move(on_done)), kWhere);
}

Result<ObjectStore> ObjectStore::open(const JetStream& js, std::string_view store) noexcept {
  return wait_for<ObjectStore>(*js.link_, js.timeout_, "ObjectStore::open",
                               [&](auto then) { return open(js, store, std::move(then)); });
}
Result<void> ObjectStore::open(const JetStream& js, std::string_view store,
                               OnResult<ObjectStore> on_open) noexcept {
  PIPIT_TRY(check_store_name(store, "ObjectStore::open"));
  return js.stream(stream_of_store(store), ObjectStoreState::opening(js, std::move(on_open)));
}

Result<void> ObjectStore::delete_store(const JetStream& js, std::string_view store) noexcept {
  return wait_for<void>(*js.link_, js.timeout_, "ObjectStore::delete_store",
                        [&](auto then) { return delete_store(js, store, std::move(then)); });
}
Result<void> ObjectStore::delete_store(const JetStream& js, std::string_view store,
                                       OnResult<void> on_deleted) noexcept {
  PIPIT_TRY(check_store_name(store, "ObjectStore::delete_store"));
  return js.delete_stream(stream_of_store(store), std::move(on_deleted));
}

Result<std::vector<std::string>> ObjectStore::stores(const JetStream& js) noexcept {
  return wait_for<std::vector<std::string>>(*js.link_, js.timeout_, "ObjectStore::stores",
                                            [&](auto then) { return stores(js, std::move(then)); });
}
Result<void> ObjectStore::stores(const JetStream& js,
                                 OnResult<std::vector<std::string>> on_names) noexcept {
  return list_stream_names(js, kObjectStreamPrefix, js.timeout_, std::move(on_names));
}

Result<ObjectStoreStatus> ObjectStore::status() const noexcept {
  return wait_for<ObjectStoreStatus>(state_->link, state_->timeout, "ObjectStore::status",
                                     [&](auto then) { return status(std::move(then)); });
}
Result<void> ObjectStore::status(OnResult<ObjectStoreStatus> on_status) const noexcept {
  return state_->js.stream(state_->layout.stream,
                           converting(status_of_store, std::move(on_status)));
}

// -- Writing

Result<ObjectInfo> ObjectStore::put(std::string_view name, std::string_view data,
                                    const PutOptions& options) const noexcept {
  return put_transfer(state_, name, Content::from_text(data, nullptr), options, "ObjectStore::put")
      ->start_and_wait();
}
Result<void> ObjectStore::put(std::string_view name, std::string_view data,
                              const PutOptions& options,
                              OnResult<ObjectInfo> on_done) const noexcept {
  const auto copy = std::make_shared<std::string>(data);
  return put_transfer(state_, name, Content::from_text(*copy, copy), options, "ObjectStore::put")
      ->start(std::move(on_done));
}

Result<ObjectInfo> ObjectStore::put_file(std::string_view name, std::string_view path,
                                         const PutOptions& options) const noexcept {
  return put_transfer(state_, name, Content::from_file(path), options, "ObjectStore::put_file")
      ->start_and_wait();
}
Result<void> ObjectStore::put_file(std::string_view name, std::string_view path,
                                   const PutOptions& options,
                                   OnResult<ObjectInfo> on_done) const noexcept {
  return put_transfer(state_, name, Content::from_file(path), options, "ObjectStore::put_file")
      ->start(std::move(on_done));
}

Result<ObjectInfo> ObjectStore::put_from(std::string_view name, Source source,
                                         const PutOptions& options) const noexcept {
  return put_transfer(state_, name, Content::from_source(std::move(source)), options,
                      "ObjectStore::put_from")
      ->start_and_wait();
}
Result<void> ObjectStore::put_from(std::string_view name, Source source, const PutOptions& options,
                                   OnResult<ObjectInfo> on_done) const noexcept {
  return put_transfer(state_, name, Content::from_source(std::move(source)), options,
                      "ObjectStore::put_from")
      ->start(std::move(on_done));
}

Result<void> ObjectStore::erase(std::string_view name) const noexcept {
  return without_object(erase_transfer(state_, name)->start_and_wait());
}
Result<void> ObjectStore::erase(std::string_view name, OnResult<void> on_done) const noexcept {
  return erase_transfer(state_, name)->start(converting(without_object, std::move(on_done)));
}

// -- Reading

Result<std::string> ObjectStore::get(std::string_view name) const noexcept {
  const auto text = std::make_shared<std::string>();
  PIPIT_TRY(
      get_transfer(state_, name, Content::to_text(text), {}, "ObjectStore::get")->start_and_wait());
  return std::move(*text);
}
Result<void> ObjectStore::get(std::string_view name, OnResult<std::string> on_data) const noexcept {
  if (!on_data) return Error{Errc::invalid_argument, 0, "ObjectStore::get", "the callback is null"};
  std::function<void(Result<std::string>)> then = std::move(on_data);
  const auto text = std::make_shared<std::string>();
  return get_transfer(state_, name, Content::to_text(text), {}, "ObjectStore::get")
      ->start([text, then = std::move(then)](Result<ObjectInfo> read) {
        if (!read.ok()) return then(read.take_error());
        then(std::move(*text));
      });
}

Result<ObjectInfo> ObjectStore::get_file(std::string_view name, std::string_view path,
                                         const GetOptions& options) const noexcept {
  return get_transfer(state_, name, Content::to_file(path), options, "ObjectStore::get_file")
      ->start_and_wait();
}
Result<void> ObjectStore::get_file(std::string_view name, std::string_view path,
                                   const GetOptions& options,
                                   OnResult<ObjectInfo> on_done) const noexcept {
  return get_transfer(state_, name, Content::to_file(path), options, "ObjectStore::get_file")
      ->start(std::move(on_done));
}

Result<ObjectInfo> ObjectStore::get_to(std::string_view name, Sink sink,
                                       const GetOptions& options) const noexcept {
  return get_transfer(state_, name, Content::to_sink(std::move(sink)), options,
                      "ObjectStore::get_to")
      ->start_and_wait();
}
Result<void> ObjectStore::get_to(std::string_view name, Sink sink, const GetOptions& options,
                                 OnResult<ObjectInfo> on_done) const noexcept {
  return get_transfer(state_, name, Content::to_sink(std::move(sink)), options,
                      "ObjectStore::get_to")
      ->start(std::move(on_done));
}

Result<ObjectInfo> ObjectStore::info(std::string_view name) const noexcept {
  return wait_for<ObjectInfo>(state_->link, state_->timeout, "ObjectStore::info",
                              [&](auto then) { return info(name, std::move(then)); });
}
Result<void> ObjectStore::info(std::string_view name, OnResult<ObjectInfo> on_info) const noexcept {
  return find_description(*state_, state_->layout, name, state_->timeout,
                          converting(object_found, std::move(on_info)), "ObjectStore::info");
}

Result<std::vector<ObjectInfo>> ObjectStore::list() const noexcept {
  return wait_for<std::vector<ObjectInfo>>(state_->link, state_->timeout, "ObjectStore::list",
                                           [&](auto then) { return list(std::move(then)); });
}
Result<void> ObjectStore::list(OnResult<std::vector<ObjectInfo>> on_list) const noexcept {
  return read_entries(state_->js, state_->layout.stream, state_->layout.description_prefix(),
                      state_->timeout, {}, converting(objects_of_entries, std::move(on_list)),
                      "ObjectStore::list");
}

Result<Subscription> ObjectStore::watch(
    ObjectWatchOptions options, Callback<void(const ObjectInfo&)> on_change) const noexcept {
  return state_->descriptions.watch(
      description_watch(options), description_reader(options.ignore_deletes, std::move(on_change)));
}
Result<void> ObjectStore::watch(ObjectWatchOptions options,
                                Callback<void(const ObjectInfo&)> on_change,
                                OnResult<Subscription> on_begun) const noexcept {
  return state_->descriptions.watch(
      description_watch(options), description_reader(options.ignore_deletes, std::move(on_change)),
      std::move(on_begun));
}

}  // namespace pipit

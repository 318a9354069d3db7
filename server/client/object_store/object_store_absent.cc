// Object stores in a library without JetStream: each call says so.
#include <string>
#include <string_view>
#include <vector>

#include "pipit/object_store.h"

namespace pipit {

// No store can be opened, so there is never such a state.
struct ObjectStoreState {
  std::string store;
};

namespace {

Error no_object_stores(const char* where) {
  return {Errc::not_built, 0, where, "this library was built without JetStream"};
}

}  // namespace

const std::string& ObjectStore::store() const noexcept { return state_->store; }

Result<ObjectStore> ObjectStore::create_store(JetStream&, const ObjectStoreConfig&) noexcept {
  return no_object_stores("ObjectStore::create_store");
}
Result<void> ObjectStore::create_store(JetStream&, const ObjectStoreConfig&,
                                       OnResult<ObjectStore>) noexcept {
  return no_object_stores("ObjectStore::create_store");
}
Result<ObjectStore> ObjectStore::create_or_update_store(JetStream&,
                                                        const ObjectStoreConfig&) noexcept {
  return no_object_stores("ObjectStore::create_or_update_store");
}
Result<void> ObjectStore::create_or_update_store(JetStream&, const ObjectStoreConfig&,
                                                 OnResult<ObjectStore>) noexcept {
  return no_object_stores("ObjectStore::create_or_update_store");
}
Result<ObjectStore> ObjectStore::open(JetStream&, std::string_view) noexcept {
  return no_object_stores("ObjectStore::open");
}
Result<void> ObjectStore::open(JetStream&, std::string_view, OnResult<ObjectStore>) noexcept {
  return no_object_stores("ObjectStore::open");
}
Result<void> ObjectStore::delete_store(JetStream&, std::string_view) noexcept {
  return no_object_stores("ObjectStore::delete_store");
}
Result<void> ObjectStore::delete_store(JetStream&, std::string_view, OnResult<void>) noexcept {
  return no_object_stores("ObjectStore::delete_store");
}
Result<std::vector<std::string>> ObjectStore::stores(JetStream&) noexcept {
  return no_object_stores("ObjectStore::stores");
}
Result<void> ObjectStore::stores(JetStream&, OnResult<std::vector<std::string>>) noexcept {
  return no_object_stores("ObjectStore::stores");
}
Result<ObjectStoreStatus> ObjectStore::status() noexcept {
  return no_object_stores("ObjectStore::status");
}
Result<void> ObjectStore::status(OnResult<ObjectStoreStatus>) noexcept {
  return no_object_stores("ObjectStore::status");
}
Result<ObjectInfo> ObjectStore::put(std::string_view, std::string_view,
                                    const PutOptions&) noexcept {
  return no_object_stores("ObjectStore::put");
}
Result<void> ObjectStore::put(std::string_view, std::string_view, const PutOptions&,
                              OnResult<ObjectInfo>) noexcept {
  return no_object_stores("ObjectStore::put");
}
Result<ObjectInfo> ObjectStore::put_file(std::string_view, std::string_view,
                                         const PutOptions&) noexcept {
  return no_object_stores("ObjectStore::put_file");
}
Result<void> ObjectStore::put_file(std::string_view, std::string_view, const PutOptions&,
                                   OnResult<ObjectInfo>) noexcept {
  return no_object_stores("ObjectStore::put_file");
}
Result<ObjectInfo> ObjectStore::put_from(std::string_view, Source, const PutOptions&) noexcept {
  return no_object_stores("ObjectStore::put_from");
}
Result<void> ObjectStore::put_from(std::string_view, Source, const PutOptions&,
                                   OnResult<ObjectInfo>) noexcept {
  return no_object_stores("ObjectStore::put_from");
}
Result<void> ObjectStore::erase(std::string_view) noexcept {
  return no_object_stores("ObjectStore::erase");
}
Result<void> ObjectStore::erase(std::string_view, OnResult<void>) noexcept {
  return no_object_stores("ObjectStore::erase");
}
Result<std::string> ObjectStore::get(std::string_view) noexcept {
  return no_object_stores("ObjectStore::get");
}
Result<void> ObjectStore::get(std::string_view, OnResult<std::string>) noexcept {
  return no_object_stores("ObjectStore::get");
}
Result<ObjectInfo> ObjectStore::get_file(std::string_view, std::string_view,
                                         const GetOptions&) noexcept {
  return no_object_stores("ObjectStore::get_file");
}
Result<void> ObjectStore::get_file(std::string_view, std::string_view, const GetOptions&,
                                   OnResult<ObjectInfo>) noexcept {
  return no_object_stores("ObjectStore::get_file");
}
Result<ObjectInfo> ObjectStore::get_to(std::string_view, Sink, const GetOptions&) noexcept {
  return no_object_stores("ObjectStore::get_to");
}
Result<void> ObjectStore::get_to(std::string_view, Sink, const GetOptions&,
                                 OnResult<ObjectInfo>) noexcept {
  return no_object_stores("ObjectStore::get_to");
}
Result<ObjectInfo> ObjectStore::info(std::string_view) noexcept {
  return no_object_stores("ObjectStore::info");
}
Result<void> ObjectStore::info(std::string_view, OnResult<ObjectInfo>) noexcept {
  return no_object_stores("ObjectStore::info");
}
Result<std::vector<ObjectInfo>> ObjectStore::list() noexcept {
  return no_object_stores("ObjectStore::list");
}
Result<void> ObjectStore::list(OnResult<std::vector<ObjectInfo>>) noexcept {
  return no_object_stores("ObjectStore::list");
}
Result<Subscription> ObjectStore::watch(ObjectWatchOptions,
                                        Callback<void(const ObjectInfo&)>) noexcept {
  return no_object_stores("ObjectStore::watch");
}
Result<void> ObjectStore::watch(ObjectWatchOptions, Callback<void(const ObjectInfo&)>,
                                OnResult<Subscription>) noexcept {
  return no_object_stores("ObjectStore::watch");
}

}  // namespace pipit

// The handles of servers, clients, subscriptions, buckets, object stores, services and groups.
//
// Any callback or job may use such a handle after another thread has closed it. So a handle is not the address of its object, and
// must never be dereferenced: it encodes a slot of a table, and the generation of that slot. Each call pins the object, which is
// deleted once its handle is closed and its last pin is gone.
//
// Any thread. The table takes no lock, so it also works in a child of fork().
#pragma once
#include <cstddef>
#include <cstdint>
#include <utility>

namespace pipit::c {

inline constexpr const char* kNullHandle = "a handle is null";
// invalid() recognises this text by its address, and reports PIPIT_CLOSED.
inline constexpr char kClosedHandle[] = "the handle is closed";

// Takes over `object`. If too many handles are open, it terminates the process, as a failed allocation does.
void* make_handle(void* object, void (*destroy)(void*));
template <class T>
T* make_handle(T object) {
  return static_cast<T*>(
      make_handle(new T(std::move(object)), [](void* own) { delete static_cast<T*>(own); }));
}

// Keeps the object of a handle alive. It equals null if the handle was null or closed.
class Pin {
 public:
  explicit Pin(const void* handle);
  ~Pin();
  Pin(const Pin&) = delete;
  Pin& operator=(const Pin&) = delete;

  bool operator==(std::nullptr_t) const { return object_ == nullptr; }
  // The error text for a call in which this or another argument is null.
  const char* fault() const {
    return handle_ != 0 && object_ == nullptr ? kClosedHandle : kNullHandle;
  }
  // Makes later pins of the handle null. False: it was null or already closed.
  bool close() const;
  // The number of other pins of the object.
  uint64_t other_pins() const;

 protected:
  void* object() const { return object_; }

 private:
  const uintptr_t handle_;
  void* object_ = nullptr;
};

template <class T>
class Pinned : public Pin {
 public:
  explicit Pinned(const T* handle) : Pin(handle) {}
  T* operator->() const { return static_cast<T*>(object()); }
};

}  // namespace pipit::c

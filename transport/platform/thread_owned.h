// ThreadOwned<T>: the type for a thread_local variable whose T has a destructor.
#pragma once
#ifdef __MINGW32__
#include <cxxabi.h>

extern "C" void* __dso_handle;
#endif

namespace pipit::net {

#ifdef __MINGW32__
// mingw-w64 frees the memory of a thread's variables before it runs their destructors. So T lies on the heap.
template <class T>
class ThreadOwned {
 public:
  ThreadOwned() {
    abi::__cxa_thread_atexit([](void* value) { delete static_cast<T*>(value); }, value_,
                             &__dso_handle);
  }
  T& get() { return *value_; }

 private:
  T* const value_ = new T;
};
#else
template <class T>
class ThreadOwned {
 public:
  T& get() { return value_; }

 private:
  T value_;
};
#endif

}  // namespace pipit::net

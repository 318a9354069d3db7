#include "transport/platform/shared_mutex.h"

#include <uv.h>

#include <cstdlib>

namespace pipit::net {

struct SharedMutex::State {
  uv_rwlock_t lock;
};

SharedMutex::SharedMutex() : state_(std::make_unique<State>()) {
  if (uv_rwlock_init(&state_->lock) != 0) std::abort();
}

SharedMutex::~SharedMutex() { uv_rwlock_destroy(&state_->lock); }

void SharedMutex::lock() { uv_rwlock_wrlock(&state_->lock); }
void SharedMutex::unlock() { uv_rwlock_wrunlock(&state_->lock); }
void SharedMutex::lock_shared() { uv_rwlock_rdlock(&state_->lock); }
void SharedMutex::unlock_shared() { uv_rwlock_rdunlock(&state_->lock); }

}  // namespace pipit::net

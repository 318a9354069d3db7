#include "transport/slab.h"

#include <algorithm>
#include <array>
#include <bit>
#include <mutex>
#include <new>

#include "transport/platform/pages.h"

namespace pipit::net {
namespace {

constexpr size_t kLargeSlab = 16 * 1024;
// A process may have 65,530 mappings on Linux, so further large slabs come from malloc. AddressSanitizer watches only those.
#ifdef __SANITIZE_ADDRESS__
constexpr int kMaxMappedSlabs = 0;
#else
constexpr int kMaxMappedSlabs = 32 * 1024;
#endif
std::atomic<int> mapped_slabs{0};

// Large slabs have 16 sizes for each power of two, so that spares fit other messages of about the same size.
constexpr size_t memory_of_slab(size_t capacity) {
  const size_t size = sizeof(Slab) + capacity;
  if (size < kLargeSlab) return size;
  const size_t unit = std::max<size_t>(std::bit_floor(size) / 16, 4096);
  return (size + unit - 1) & ~(unit - 1);
}

// `memory`: of a large slab.
constexpr size_t spare_list_of(size_t memory) {
  const auto width = static_cast<size_t>(std::countr_zero(std::bit_floor(memory / kLargeSlab)));
  return width * 16 + (memory >> width) / (kLargeSlab / 16) % 16;
}

// The lock is held for a few instructions, and a slab that misses it costs two system calls and its page faults. So a thread
// tries again for that long. It still does not wait for a holder that has lost its core.
std::unique_lock<std::mutex> lock_if_quick(std::mutex& mutex) {
  constexpr int kTries = 64;
  std::unique_lock lock(mutex, std::defer_lock);
  for (int tries = 0; tries < kTries && !lock.try_lock(); ++tries) {
  }
  return lock;
}

}  // namespace

struct SlabHome {
  // Returns a slab with one reference. Sets `*alarm` as SlabPool describes it.
  Slab* make(uint32_t capacity, bool* alarm);
  Slab* take_spare(size_t memory);
  // False: the caller has to free it.
  bool keep_spare(Slab* slab);
  void release(size_t count) {
    if (bytes.fetch_sub(count, std::memory_order_acq_rel) == count) delete this;
  }

  std::atomic<size_t> bytes{1};  // SlabSource::bytes(), which also counts the references to this
  std::mutex mutex;              // guards the rest; see I2
  size_t spare_room = 0;
  std::array<Slab*, spare_list_of(SlabPool::kMaxSpare) + 1> spares{};  // linked by Foreign::context
};

namespace {

Slab* place_slab(void* memory, uint32_t capacity, bool mapped, SlabHome* home, Foreign foreign) {
  return new (memory) Slab{{1}, capacity & 0x7fffffffU, mapped, home, foreign};
}

void free_slab(Slab* slab) {
  SlabHome* const home = slab->home;
  const Foreign foreign = slab->foreign;
  const size_t memory = memory_of_slab(slab->capacity);
  if (slab->mapped) {
    unmap_pages(slab, memory);
    mapped_slabs.fetch_sub(1, std::memory_order_relaxed);
  } else {
    ::operator delete(slab);
  }
  if (foreign.release != nullptr) foreign.release(foreign.context);
  if (home != nullptr) home->release(memory);
}

}  // namespace

Slab* SlabHome::make(uint32_t capacity, bool* alarm) {
  const size_t memory = memory_of_slab(capacity);
  if (Slab* const spare = take_spare(memory))
    return place_slab(spare, capacity, spare->mapped, this, {});
  const size_t before = bytes.fetch_add(memory, std::memory_order_relaxed);
  if (alarm != nullptr && (before ^ (before + memory)) >= SlabPool::kAlarmStep) *alarm = true;
  const bool mapped =
      memory >= kLargeSlab && mapped_slabs.load(std::memory_order_relaxed) < kMaxMappedSlabs;
  if (mapped) mapped_slabs.fetch_add(1, std::memory_order_relaxed);
  return place_slab(mapped ? map_pages(memory) : ::operator new(memory), capacity, mapped, this,
                    {});
}

Slab* SlabHome::take_spare(size_t memory) {
  if (memory < kLargeSlab || memory > SlabPool::kMaxSpare) return nullptr;
  const std::unique_lock lock = lock_if_quick(mutex);
  Slab*& first = spares[spare_list_of(memory)];
  if (!lock.owns_lock() || first == nullptr) return nullptr;
  spare_room += memory;
  return std::exchange(first, static_cast<Slab*>(first->foreign.context));
}

bool SlabHome::keep_spare(Slab* slab) {
  const size_t memory = memory_of_slab(slab->capacity);
  if (memory < kLargeSlab) return false;
  const std::unique_lock lock = lock_if_quick(mutex);
  if (!lock.owns_lock() || memory > spare_room) return false;
  spare_room -= memory;
  slab->foreign.context = std::exchange(spares[spare_list_of(memory)], slab);
  return true;
}

void SlabRef::reset() {
  Slab* slab = std::exchange(slab_, nullptr);
  if (slab == nullptr) return;
  // A sole owner needs no read-modify-write: nobody else can add a reference. Acquire pairs with
  // the release below on the thread that gave up the reference before.
  if (slab->refs.load(std::memory_order_acquire) != 1 &&
      slab->refs.fetch_sub(1, std::memory_order_acq_rel) != 1) {
    return;
  }
  if (slab->home == nullptr || !slab->home->keep_spare(slab)) free_slab(slab);
}

SlabSource::SlabSource(const SlabSource& other) : home_(other.home_) {
  if (home_ != nullptr) home_->bytes.fetch_add(1, std::memory_order_relaxed);
}

SlabSource::~SlabSource() {
  if (home_ != nullptr) home_->release(1);
}

SlabRef SlabSource::make(uint32_t capacity) const {
  return home_ == nullptr ? make_slab(capacity) : SlabRef(home_->make(capacity, nullptr));
}

size_t SlabSource::bytes() const {
  return home_ == nullptr ? 0 : home_->bytes.load(std::memory_order_relaxed);
}

SlabPool::SlabPool(size_t max_spare, bool* alarm) : alarm_(alarm) {
  home_ = new SlabHome;
  home_->spare_room = std::min(max_spare, kMaxSpare);
}

SlabPool::~SlabPool() { free_spares(true); }

SlabRef SlabPool::make(uint32_t capacity) {
  made_bytes_ += capacity;
  return SlabRef(home_->make(capacity, alarm_));
}

void SlabPool::free_spares(bool for_good) {
  const std::lock_guard lock(home_->mutex);
  for (Slab*& first : home_->spares)
    while (first != nullptr) {
      home_->spare_room += memory_of_slab(first->capacity);
      free_slab(std::exchange(first, static_cast<Slab*>(first->foreign.context)));
    }
  if (for_good) home_->spare_room = 0;
}

SlabRef make_slab(uint32_t capacity, Foreign foreign) {
  return SlabRef(
      place_slab(::operator new(sizeof(Slab) + capacity), capacity, false, nullptr, foreign));
}

}  // namespace pipit::net

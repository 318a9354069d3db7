#include "server/c_api/handles.h"

#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <exception>

namespace pipit::c {
namespace {

// A handle is an index followed by a generation. Language runtimes check pointers, so it looks like one: it is aligned, lies
// above the first pages, and has at most 47 bits.
constexpr unsigned kIndexBits = sizeof(void*) == 8 ? 27 : 18;
constexpr unsigned kGenerationBits = sizeof(void*) == 8 ? 20 : 14;
constexpr uint32_t kFirstIndex = 64, kSlotCount = (1U << kIndexBits) - kFirstIndex;
constexpr uint32_t kGenerationMask = (1U << kGenerationBits) - 1, kGenerationStep = sizeof(void*);

// The state of a slot consists of its generation, this flag, and the number of pins in the bits above.
constexpr uint64_t kIsOpen = uint64_t{1} << kGenerationBits, kOnePin = kIsOpen * 2;

// Aligned, so that threads with different handles share no cache line.
struct alignas(64) HandleSlot {
  std::atomic<uint64_t> state{0};
  std::atomic<uint32_t> next_free{0};
  std::atomic<bool> is_claimed{false};  // it has an object, or is in the free list
  void* object = nullptr;
  void (*destroy)(void*) = nullptr;
};

// Slots are never freed, because closed handles still refer to them.
class HandleTable {
 public:
  HandleSlot& at(uint32_t index) {
    const uint32_t size = std::bit_floor(index);
    std::atomic<HandleSlot*>& chunk = chunks_[static_cast<size_t>(std::countr_zero(size))];
    HandleSlot* slots = chunk.load();
    if (slots == nullptr) {
      auto* const added = new HandleSlot[size];
      if (chunk.compare_exchange_strong(slots, added)) return added[index - size];
      delete[] added;
    }
    return slots[index - size];
  }

  uint32_t take() {
    for (uint64_t head = free_.load(); static_cast<uint32_t>(head) != 0;) {
      const auto index = static_cast<uint32_t>(head);
      if (replace_head(head, at(index).next_free)) return index;
    }
    for (uint32_t tried = 0; tried < kSlotCount; ++tried) {
      const uint32_t index = kFirstIndex + claims_++ % kSlotCount;
      if (!at(index).is_claimed.exchange(true)) return index;
    }
    std::terminate();
  }

  // A slot that has used up its generations is not reused until all other slots have had their turn.
  void give_back(uint32_t index) {
    HandleSlot& slot = at(index);
    const uint64_t generation = (slot.state + kGenerationStep) & kGenerationMask;
    slot.state = generation;
    if (generation == 0) return slot.is_claimed.store(false);
    uint64_t head = free_.load();
    do {
      slot.next_free = static_cast<uint32_t>(head);
    } while (!replace_head(head, index));
  }

 private:
  bool replace_head(uint64_t& head, uint32_t index) {
    return free_.compare_exchange_weak(head, (((head >> 32U) + 1) << 32U) | index);
  }

  std::array<std::atomic<HandleSlot*>, kIndexBits> chunks_{};  // chunk n has 2^n slots
  // The lower half is the first free index, or 0. The upper half counts changes, against the ABA problem.
  std::atomic<uint64_t> free_{0};
  std::atomic<uint32_t> claims_{0};
};

constinit HandleTable handle_table;

uint32_t slot_index(uintptr_t handle) { return static_cast<uint32_t>(handle >> kGenerationBits); }
HandleSlot& slot_of(uintptr_t handle) { return handle_table.at(slot_index(handle)); }

}  // namespace

void* make_handle(void* object, void (*destroy)(void*)) {
  const uint32_t index = handle_table.take();
  HandleSlot& slot = handle_table.at(index);
  slot.object = object;
  slot.destroy = destroy;
  const auto generation = static_cast<uintptr_t>(slot.state.fetch_add(kIsOpen));
  // NOLINTNEXTLINE(performance-no-int-to-ptr): it is never dereferenced
  return reinterpret_cast<void*>((uintptr_t{index} << kGenerationBits) | generation);
}

Pin::Pin(const void* handle) : handle_(reinterpret_cast<uintptr_t>(handle)) {
  if (handle == nullptr) return;
  HandleSlot& slot = slot_of(handle_);
  uint64_t state = slot.state.load();
  do {
    if (state % kOnePin != (kIsOpen | (handle_ & kGenerationMask))) return;
  } while (!slot.state.compare_exchange_weak(state, state + kOnePin));
  object_ = slot.object;
}

Pin::~Pin() {
  if (object_ == nullptr) return;
  HandleSlot& slot = slot_of(handle_);
  if ((slot.state -= kOnePin) >= kIsOpen) return;
  slot.destroy(std::exchange(slot.object, nullptr));
  handle_table.give_back(slot_index(handle_));
}

bool Pin::close() const {
  return object_ != nullptr && (slot_of(handle_).state.fetch_and(~kIsOpen) & kIsOpen) != 0;
}

uint64_t Pin::other_pins() const {
  return object_ == nullptr ? 0 : slot_of(handle_).state / kOnePin - 1;
}

}  // namespace pipit::c

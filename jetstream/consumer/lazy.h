// Lazy: a part of an object that most objects never need. It costs a pointer until make() is called. A copy of the object
// gets a copy of the part.
#pragma once
#include <memory>

#include "pipit/result.h"

namespace pipit::js {

template <class Part>
class Lazy {
 public:
  Lazy() = default;
  Lazy(const Lazy& other) : part_(other ? std::make_unique<Part>(*other.part_) : nullptr) {}
  Lazy(Lazy&&) noexcept = default;
  Lazy& operator=(Lazy other) noexcept {
    part_.swap(other.part_);
    return *this;
  }

  explicit operator bool() const { return part_ != nullptr; }
  // Requires: the part exists.
  Part* operator->() {
    PIPIT_ASSERT(part_ != nullptr);
    return part_.get();
  }
  const Part* operator->() const {
    PIPIT_ASSERT(part_ != nullptr);
    return part_.get();
  }
  // Returns the part, and creates it first if it does not exist.
  Part& make() {
    if (part_ == nullptr) [[unlikely]]
      part_ = std::make_unique<Part>();
    return *part_;
  }
  void reset() { part_.reset(); }

 private:
  std::unique_ptr<Part> part_;
};

}  // namespace pipit::js

// Wake: a descriptor that any thread can make readable, to end the wait of another thread.
#pragma once

namespace pipit::net {

class Wake {
 public:
  Wake();
  ~Wake();
  Wake(const Wake&) = delete;

  // Readable from set() until clear(). A negative errno if no descriptor was left; then the other calls do nothing.
  int descriptor() const { return read_end_; }
  void set() const;
  void clear() const;

 private:
  int read_end_ = -1, write_end_ = -1;
};

}  // namespace pipit::net

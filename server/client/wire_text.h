// WireText: a client's outgoing protocol bytes that have not been written to the socket yet.
//
// It knows which bytes are publishes, because only these are sent on the next connection. The text lies in slabs, so
// it moves from one WireText to another without a copy. One thread at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <span>
#include <string_view>

#include "server/buffers/outgoing.h"
#include "transport/platform/iovec.h"
#include "transport/slab.h"

namespace pipit {

class WireText {
 public:
  explicit WireText(const net::SlabSource& slabs) : slabs_(slabs) {}

  // Appends PUB or HPUB, and returns its size.
  size_t add_publish(const Outgoing& out);
  // Appends whole lines that apply only to the current connection, such as SUB and PING.
  void add_control(std::string_view lines);
  // Appends the first `size` bytes of `from`, and removes them there. They end between two operations.
  void take_from(WireText& from, size_t size);

  size_t size() const { return size_; }
  size_t publish_bytes() const { return publish_bytes_; }
  // Fills `room` with the first pieces of the buffer, and stops once they contain `enough` bytes.
  std::span<const iovec> front(std::span<iovec> room, size_t enough) const;
  // Removes the first `size` bytes, which the socket has taken.
  void pop(size_t size);
  // Keeps only the publishes of which no byte has been written.
  void keep_publishes();

 private:
  struct Piece {
    net::SlabRef slab;
    char* begin;  // the start of a protocol operation
    size_t size;
    bool is_publish;
  };

  // Returns where the next `most` bytes may be written.
  char* room(size_t most);
  void append(const net::SlabRef& slab, char* begin, size_t size, bool is_publish);

  const net::SlabSource slabs_;
  net::SlabRef slab_;
  size_t used_ = 0;  // of slab_
  std::deque<Piece> pieces_;
  size_t popped_ = 0;  // bytes of the first piece that were written
  size_t size_ = 0, publish_bytes_ = 0;
};

}  // namespace pipit

#include "server/client/wire_text.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "protocol/parser.h"
#include "protocol/put_text.h"
#include "protocol/writer.h"

namespace pipit {
namespace {

// The verb, two sizes, spaces and line breaks.
constexpr size_t kPublishFraming = 64;

char* put_word(char* at, std::string_view word) {
  at = proto::put_short(at, word);
  *at++ = ' ';
  return at;
}

}  // namespace

char* WireText::room(size_t most) {
  if (!slab_ || slab_.capacity() - used_ < most) {
    slab_ = slabs_.make(static_cast<uint32_t>(std::max<size_t>(most, net::SlabPool::kStandard)));
    used_ = 0;
  }
  return reinterpret_cast<char*>(slab_.bytes()) + used_;
}

void WireText::append(const net::SlabRef& slab, char* begin, size_t size, bool is_publish) {
  size_ += size;
  if (is_publish) publish_bytes_ += size;
  if (!pieces_.empty()) {
    Piece& last = pieces_.back();
    if (last.begin + last.size == begin && last.is_publish == is_publish) {
      last.size += size;
      return;
    }
  }
  pieces_.push_back({slab.share(), begin, size, is_publish});
}

size_t WireText::add_publish(const Outgoing& out) {
  char* const begin = room(kPublishFraming + out.subject.size() + out.reply.size() + out.size());
  char* at = begin;
  if (!out.headers.empty()) *at++ = 'H';
  at = put_word(proto::put_literal(at, "PUB "), out.subject);
  if (!out.reply.empty()) at = put_word(at, out.reply);
  if (!out.headers.empty()) at = put_word(proto::write_uint(at, out.headers.size()), {});
  at = proto::put_literal(proto::write_uint(at, out.size()), "\r\n");
  at = proto::put_short(proto::put_short(at, out.headers), out.bytes);
  const auto size = static_cast<size_t>(proto::put_literal(at, "\r\n") - begin);
  used_ += size;
  append(slab_, begin, size, true);
  return size;
}

void WireText::add_control(std::string_view lines) {
  char* const begin = room(lines.size());
  std::memcpy(begin, lines.data(), lines.size());
  used_ += lines.size();
  append(slab_, begin, lines.size(), false);
}

void WireText::take_from(WireText& from, size_t size) {
  while (size > 0) {
    Piece& piece = from.pieces_.front();
    const size_t part = std::min(size, piece.size);
    append(piece.slab, piece.begin, part, piece.is_publish);
    from.size_ -= part;
    if (piece.is_publish) from.publish_bytes_ -= part;
    piece.begin += part;
    piece.size -= part;
    size -= part;
    if (piece.size == 0) from.pieces_.pop_front();
  }
}

std::span<const iovec> WireText::front(std::span<iovec> room, size_t enough) const {
  size_t count = 0;
  for (size_t bytes = 0; count < std::min(room.size(), pieces_.size()) && bytes < enough; ++count) {
    const size_t skipped = count == 0 ? popped_ : 0;
    room[count] = {pieces_[count].begin + skipped, pieces_[count].size - skipped};
    bytes += room[count].iov_len;
  }
  return room.first(count);
}

void WireText::pop(size_t size) {
  size_ -= size;
  while (size > 0) {
    const Piece& piece = pieces_.front();
    const size_t part = std::min(size, piece.size - popped_);
    if (piece.is_publish) publish_bytes_ -= part;
    size -= part;
    popped_ += part;
    if (popped_ < piece.size) return;
    pieces_.pop_front();
    popped_ = 0;
  }
}

void WireText::keep_publishes() {
  if (popped_ > 0 && pieces_.front().is_publish) {
    Piece& first = pieces_.front();
    std::string_view rest(first.begin, first.size);
    proto::Parser parser(UINT32_MAX / 2);
    while (first.size - rest.size() < popped_)
      if (const proto::Event event = parser.next(rest);
          event != proto::Event::pub && event != proto::Event::hpub)
        rest = {};
    first.begin += first.size - rest.size();
    first.size = rest.size();
  }
  std::erase_if(pieces_, [](const Piece& piece) { return !piece.is_publish || piece.size == 0; });
  popped_ = size_ = 0;
  for (const Piece& piece : pieces_) size_ += piece.size;
  publish_bytes_ = size_;
}

}  // namespace pipit

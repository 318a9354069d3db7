// BodyDecoder: decodes the body of an HTTP request or response, which has a known length or comes in chunks (RFC 9112,
// 7.1). Extensions of chunks and trailers are read and dropped. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "transport/http/head.h"

namespace pipit::net {

class BodyDecoder {
 public:
  BodyDecoder() = default;  // none
  static BodyDecoder of_size(uint64_t size);
  static BodyDecoder of_chunks();
  // For a request, whose head was parsed with HttpBody::allowed.
  explicit BodyDecoder(const HttpHead& head);

  // An error text if the headers do not determine the body's length; otherwise empty.
  std::string_view fault() const { return fault_; }
  bool chunked() const { return chunked_; }
  // True at the end of the body. Stays false after an error, because the end is then unknown.
  bool complete() const { return next_ == Next::end; }
  // Bytes that are announced and not read yet: of the body, or of the present chunk.
  uint64_t left() const { return left_; }

  // `size` bytes of a body that is not chunked were read elsewhere.
  void skip(uint64_t size);
  // Takes what belongs to the body off the front of `bytes`. Its data is appended to `data`; null: it is dropped.
  void take(std::string_view& bytes, std::string* data);

 private:
  // What the next byte belongs to.
  enum class Next : uint8_t {
    size,        // of a chunk, in hexadecimal digits
    after_size,  // whitespace
    extension,
    size_end,  // the LF of that line
    data,
    data_cr,  // the line's end after the data of a chunk
    data_lf,
    trailer,  // a line after the last chunk: its first byte
    trailer_rest,
    trailer_lf,
    last_lf,  // of the empty line
    end,
  };
  void take_mark(char c);
  void take_size(char c);
  void expect(char wanted, char c, Next next);

  std::string_view fault_;
  uint64_t left_ = 0;  // remaining bytes of the body or current chunk
  Next next_ = Next::end;
  uint8_t digits_ = 0;  // of the present chunk's size
  bool chunked_ = false;
};

}  // namespace pipit::net

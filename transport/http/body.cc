#include "transport/http/body.h"

#include <algorithm>
#include <charconv>

#include "protocol/ascii.h"

namespace pipit::net {
namespace {

constexpr uint8_t kMaxSizeDigits = 16;  // leading zeros included
constexpr uint64_t kMaxChunkSize = (uint64_t{1} << 60) - 1;

}  // namespace

BodyDecoder BodyDecoder::of_size(uint64_t size) {
  BodyDecoder decoder;
  decoder.left_ = size;
  if (size > 0) decoder.next_ = Next::data;
  return decoder;
}

BodyDecoder BodyDecoder::of_chunks() {
  BodyDecoder decoder;
  decoder.chunked_ = true;
  decoder.next_ = Next::size;
  return decoder;
}

BodyDecoder::BodyDecoder(const HttpHead& head) {
  const auto codings = std::ranges::count_if(head.fields, [](const auto& field) {
    return equals_ignoring_case(field.first, "Transfer-Encoding");
  });
  const auto size = head.field("Content-Length");
  if (codings == 0) {
    if (size) std::from_chars(size->data(), size->data() + size->size(), left_);
    if (left_ > 0) next_ = Next::data;
    return;
  }
  chunked_ = true;
  next_ = Next::size;
  // A proxy may see the end elsewhere than we do, and take a part of the body for the next request.
  if (size) fault_ = "a request has either Content-Length or Transfer-Encoding, not both";
  if (head.version != "HTTP/1.1") fault_ = "Transfer-Encoding needs HTTP/1.1";
  if (codings > 1 || !equals_ignoring_case(*head.field("Transfer-Encoding"), "chunked"))
    fault_ = "the only supported Transfer-Encoding is chunked";
}

void BodyDecoder::skip(uint64_t size) {
  left_ -= size;
  if (left_ == 0) next_ = chunked_ ? Next::data_cr : Next::end;
}

void BodyDecoder::take(std::string_view& bytes, std::string* data) {
  while (!bytes.empty() && fault_.empty() && !complete()) {
    if (next_ != Next::data) {
      take_mark(bytes.front());
      bytes.remove_prefix(1);
      continue;
    }
    const size_t size = static_cast<size_t>(std::min<uint64_t>(bytes.size(), left_));
    if (data != nullptr) data->append(bytes.substr(0, size));
    bytes.remove_prefix(size);
    skip(size);
  }
}

// Consumes one byte of the chunk framing.
void BodyDecoder::take_mark(char c) {
  switch (next_) {
    case Next::size:
      if (proto::hex_value(c) >= 0 || digits_ == 0) return take_size(c);
      [[fallthrough]];
    case Next::after_size:
      if (c == ' ' || c == '\t')
        next_ = Next::after_size;
      else if (c == ';')
        next_ = Next::extension;
      else
        expect('\r', c, Next::size_end);
      return;
    case Next::extension:
      if (is_value_char(c)) return;
      return expect('\r', c, Next::size_end);
    case Next::size_end:
      digits_ = 0;
      return expect('\n', c, left_ == 0 ? Next::trailer : Next::data);
    case Next::data_cr:
      return expect('\r', c, Next::data_lf);
    case Next::data_lf:
      return expect('\n', c, Next::size);
    case Next::trailer:
      if (!is_value_char(c)) return expect('\r', c, Next::last_lf);
      next_ = Next::trailer_rest;
      return;
    case Next::trailer_rest:
      if (is_value_char(c)) return;
      return expect('\r', c, Next::trailer_lf);
    case Next::trailer_lf:
      return expect('\n', c, Next::trailer);
    case Next::last_lf:
      return expect('\n', c, Next::end);
    case Next::data:
    case Next::end:
      return;
  }
}

void BodyDecoder::take_size(char c) {
  const int digit = proto::hex_value(c);
  if (digit < 0)
    fault_ = "a chunk of the body has no size";
  else if (++digits_ > kMaxSizeDigits || left_ > kMaxChunkSize / 16)
    fault_ = "a chunk of the body is too large";
  else
    left_ = left_ * 16 + static_cast<uint64_t>(digit);
}

void BodyDecoder::expect(char wanted, char c, Next next) {
  if (c == wanted)
    next_ = next;
  else
    fault_ = "malformed chunk in the body";
}

}  // namespace pipit::net

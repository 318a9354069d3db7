// FastDeflate: raw deflate (RFC 1951) for texts that are compressed once, sent and forgotten.
//
// It takes about half as much time as zlib's fastest level, and its output is about as large. Each text is complete in
// memory, so the only state between calls are tables that need no clearing. A text that differs from the previous one in
// a few letters takes half of that time. One thread.
//
// Rejected: level 1 of libdeflate 1.14. It writes 2 to 16 % fewer bytes and needs 200 instead of 230 KB for each
// reactor, but cannot use a smaller window, and is slower. The table has microseconds of CPU for a delivered message,
// on the payloads of the bench's rows, one burst of MSG lines at a time (g++ 12, -O2, AMD EPYC, best of 15 passes;
// instructions by callgrind). Other rows would rise by 2 to 8 %.
//
//   row                  whole row   FastDeflate   libdeflate   rise of the row   instructions
//   wsz-pubsub-b64-128   0.315       0.18          0.29         35 %              x 1.4
//   pages-12x130-ids     0.553       0.22          0.43         39 %              x 1.9
//   pages-12x16k-ids     27.4        22            45           85 %              x 1.7
//   pages-1x1k           5.01        2.6           3.5          19 %              x 1.2
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace pipit::net {

class FastDeflate {
 public:
  static constexpr size_t kMaxText = size_t{1} << 30;

  FastDeflate();
  ~FastDeflate();
  FastDeflate(const FastDeflate&) = delete;
  // Appends the compressed form of `text`, ended as a message of permessage-deflate ends: by an empty stored block
  // whose last four bytes, 00 00 ff ff, are left out. Matches reach back at most 2^window_bits bytes, 8 to 15 bits.
  // Requires: `text` is not empty and has at most kMaxText bytes.
  void run(std::string_view text, int window_bits, std::string& out);

 private:
  struct Sequence;
  struct Tables;
  class Bits;

  void find_sequences(const uint8_t* text, const uint8_t* begin, const uint8_t* end,
                      uint32_t window);
  void choose_codes(size_t size);
  void write_block(const uint8_t* begin, size_t size, Bits& bits);
  void write_sequences(Bits& bits);
  bool is_like_last(const uint8_t* text);

  std::unique_ptr<Tables> tables_;
  uint32_t base_ = 1;     // what the match table adds to positions of the current text
  size_t last_size_ = 0;  // of the text that `tables_` describe; 0: they describe none
  int last_window_bits_ = 0;
};

}  // namespace pipit::net

#include "transport/websocket/fast_deflate.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "pipit/result.h"

namespace pipit::net {
namespace {

[[maybe_unused]] constexpr uint64_t reversed_bytes(uint64_t value) {
  uint64_t reversed = 0;
  for (int i = 0; i < 8; ++i, value >>= 8) reversed = reversed << 8 | (value & 0xff);
  return reversed;
}

constexpr int kHashBits = 13;  // the table fits into the first cache of a core
// Deflate allows matches of 3 bytes. Those below 7 make texts hardly smaller, and both ends slower.
constexpr size_t kMinMatch = 7, kMaxMatch = 258;
constexpr size_t kBlock =
    60 * 1024;  // bytes of text that share Huffman codes; fit one stored block
constexpr int kLengthCodes = 286, kDistanceCodes = 30, kEndOfBlock = 256;
constexpr std::ptrdiff_t kLongText = 4096;
// Shorter than deflate allows: four literals then fit one store of 64 bits.
constexpr int kMaxCode = 14;
constexpr int kMaxMetaCode = 7;
// The minimum cost of dynamic Huffman codes, in bits. Smaller blocks use the fixed codes.
constexpr size_t kSmallBlock = 400;

uint64_t load64(const uint8_t* at) {
  uint64_t value;
  std::memcpy(&value, at, sizeof value);
  return value;
}
constexpr bool kLittleEndian = std::endian::native == std::endian::little;

// The first kMinMatch bytes of eight, in some order.
uint64_t first_bytes(uint64_t eight) {
  constexpr int kRest = 64 - 8 * static_cast<int>(kMinMatch);
  return kLittleEndian ? eight << kRest : eight >> kRest;
}
uint32_t hash_of(uint64_t eight) {
  return static_cast<uint32_t>(first_bytes(eight) * 0x9e3779b185ebca87u >> (64 - kHashBits));
}
// How many bytes at the beginning are equal in two groups of eight. Requires: not all.
size_t equal_bytes(uint64_t difference) {
  return static_cast<size_t>(kLittleEndian ? std::countr_zero(difference)
                                           : std::countl_zero(difference)) /
         8;
}

// The first byte from `at` on, or `end`, that is not the same as `distance` bytes before.
const uint8_t* end_of_match(const uint8_t* at, uint32_t distance, const uint8_t* end) {
  while (end - at >= 8) {
    if (const uint64_t other = load64(at) ^ load64(at - distance); other != 0)
      return at + equal_bytes(other);
    at += 8;
  }
  while (at != end && *at == *(at - distance)) ++at;
  return at;
}

// The codes of lengths and distances (RFC 1951, 3.2.5): the first value of each, and its extra bits.
struct Ranges {
  std::array<uint8_t, kMaxMatch + 1> length_code{};  // less 257
  std::array<uint16_t, 29> length_base{};
  std::array<uint8_t, 29> length_extra{};
  std::array<uint8_t, 512> distance_code{};  // by distance - 1; from 256 on by its upper bits
  std::array<uint16_t, kDistanceCodes> distance_base{};
  std::array<uint8_t, kDistanceCodes> distance_extra{};

  constexpr Ranges() {
    size_t value = 3;
    for (size_t code = 0; code < 28; ++code) {
      length_extra[code] = static_cast<uint8_t>(code < 8 ? 0 : code / 4 - 1);
      length_base[code] = static_cast<uint16_t>(value);
      for (size_t i = 0; i < size_t{1} << length_extra[code] && value < kMaxMatch; ++i)
        length_code[value++] = static_cast<uint8_t>(code);
    }
    length_base[28] = kMaxMatch;
    length_code[kMaxMatch] = 28;
    value = 1;
    for (size_t code = 0; code < kDistanceCodes; ++code) {
      distance_extra[code] = static_cast<uint8_t>(code < 4 ? 0 : code / 2 - 1);
      distance_base[code] = static_cast<uint16_t>(value);
      const size_t next = value + (size_t{1} << distance_extra[code]);
      for (; value < next; value += value <= 256 ? 1 : 128)
        distance_code[value <= 256 ? value - 1 : 256 + ((value - 1) >> 7)] =
            static_cast<uint8_t>(code);
    }
  }
  size_t code_of_distance(size_t distance) const {
    return distance_code[distance <= 256 ? distance - 1 : 256 + ((distance - 1) >> 7)];
  }
};
constexpr Ranges kRanges;

struct Code {
  uint16_t bits;  // the first one lowest
  uint8_t size;
};

constexpr uint16_t reversed(uint32_t value, int size) {
  value = (value & 0x5555) << 1 | (value >> 1 & 0x5555);
  value = (value & 0x3333) << 2 | (value >> 2 & 0x3333);
  value = (value & 0x0f0f) << 4 | (value >> 4 & 0x0f0f);
  value = (value & 0x00ff) << 8 | value >> 8;
  return static_cast<uint16_t>(value >> (16 - size));
}

// Gives each symbol the bits that follow from all sizes (RFC 1951, 3.2.2).
constexpr void number_codes(Code* codes, size_t count) {
  std::array<uint32_t, 17> of_size{}, next{};
  for (size_t i = 0; i < count; ++i) ++of_size[codes[i].size];
  of_size[0] = 0;
  for (size_t size = 1; size < next.size(); ++size)
    next[size] = (next[size - 1] + of_size[size - 1]) << 1;
  for (size_t i = 0; i < count; ++i)
    if (codes[i].size != 0) codes[i].bits = reversed(next[codes[i].size]++, codes[i].size);
}

// Huffman codes of at most `limit` bits. At least two symbols get one, so that a code is never incomplete.
void make_codes(const uint32_t* uses, size_t count, int limit, Code* codes) {
  std::array<uint32_t, kLengthCodes> symbols;  // uses and number, the rarest first
  size_t used = 0;
  for (size_t i = 0; i < count; ++i) {
    codes[i] = {};
    if (uses[i] != 0) symbols[used++] = uses[i] << 9 | static_cast<uint32_t>(i);
  }
  for (size_t i = 0; used < 2; ++i)
    if (uses[i] == 0) symbols[used++] = 1 << 9 | static_cast<uint32_t>(i);
  std::sort(symbols.begin(), symbols.begin() + static_cast<std::ptrdiff_t>(used));

  // Both leaves and inner nodes arise in the order of their weight: the lightest two are at the front of either.
  std::array<uint32_t, kLengthCodes> weight;  // of inner nodes
  std::array<uint16_t, kLengthCodes> parent;  // of inner nodes
  std::array<uint16_t, kLengthCodes> leaf_parent;
  size_t leaf = 0, inner = 0;
  for (size_t made = 0; made + 1 < used; ++made) {
    weight[made] = 0;
    for (int child = 0; child < 2; ++child) {
      if (leaf < used && (inner == made || symbols[leaf] >> 9 <= weight[inner])) {
        weight[made] += symbols[leaf] >> 9;
        leaf_parent[leaf++] = static_cast<uint16_t>(made);
      } else {
        weight[made] += weight[inner];
        parent[inner++] = static_cast<uint16_t>(made);
      }
    }
  }
  std::array<uint8_t, kLengthCodes> depth;
  std::array<uint32_t, 17> of_size{};
  depth[used - 2] = 0;
  for (size_t i = used - 2; i-- > 0;) depth[i] = static_cast<uint8_t>(depth[parent[i]] + 1);
  const size_t most = static_cast<size_t>(limit);
  uint32_t taken = 0;  // used code space, in codes of `limit` bits
  for (size_t i = 0; i < used; ++i) {
    const size_t size = std::min<size_t>(depth[leaf_parent[i]] + 1u, most);
    ++of_size[size];
    taken += 1u << (most - size);
  }
  // Each step lengthens a code that has room below it, and moves one of the longest beside it.
  for (; taken > 1u << most; --taken) {
    size_t size = most - 1;
    while (of_size[size] == 0) --size;
    --of_size[size];
    of_size[size + 1] += 2;
    --of_size[most];
  }
  size_t next = 0;
  for (size_t size = most; size > 0; --size)
    for (uint32_t i = 0; i < of_size[size]; ++i)
      codes[symbols[next++] & 511].size = static_cast<uint8_t>(size);
  number_codes(codes, count);
}

struct FixedCodes {
  std::array<Code, 288> lengths{};
  std::array<Code, 32> distances{};

  constexpr FixedCodes() {
    for (size_t i = 0; i < lengths.size(); ++i)
      lengths[i].size = i < 144 ? 8 : i < 256 ? 9 : i < 280 ? 7 : 8;
    for (Code& code : distances) code.size = 5;
    number_codes(lengths.data(), lengths.size());
    number_codes(distances.data(), distances.size());
  }
};
constexpr FixedCodes kFixedCodes;

size_t bits_of(const uint32_t* uses, const Code* codes, size_t count) {
  size_t bits = 0;
  for (size_t i = 0; i < count; ++i) bits += size_t{uses[i]} * codes[i].size;
  return bits;
}

// The code lengths as the block header encodes them (RFC 1951, 3.2.7).
struct CodeSizes {
  static constexpr std::array<uint8_t, 19> kOrder = {16, 17, 18, 0, 8,  7, 9,  6, 10, 5,
                                                     11, 4,  12, 3, 13, 2, 14, 1, 15};
  struct Item {
    uint8_t symbol, extra;
  };
  std::array<Item, kLengthCodes + kDistanceCodes> items;
  size_t count = 0;
  size_t lengths = 0, distances = 0;  // codes that are named
  std::array<Code, 19> codes;
  size_t meta = 0;  // entries of `codes` in the header
  size_t bits = 0;  // total size

  static int extra_bits(uint8_t symbol) {
    return symbol < 16 ? 0 : symbol == 16 ? 2 : symbol == 17 ? 3 : 7;
  }
  void add(uint8_t symbol, size_t extra = 0) {
    items[count++] = {symbol, static_cast<uint8_t>(extra)};
  }
  void add_run(uint8_t size, size_t run) {
    if (size == 0) {
      for (; run >= 11; run -= std::min<size_t>(run, 138)) add(18, std::min<size_t>(run, 138) - 11);
      if (run >= 3) {
        add(17, run - 3);
        run = 0;
      }
    } else {
      add(size);
      for (--run; run >= 3; run -= std::min<size_t>(run, 6)) add(16, std::min<size_t>(run, 6) - 3);
    }
    while (run-- > 0) add(size);
  }
  void describe(const Code* length_codes, const Code* distance_codes) {
    count = 0;
    for (lengths = kLengthCodes; length_codes[lengths - 1].size == 0;) --lengths;
    for (distances = kDistanceCodes; distances > 1 && distance_codes[distances - 1].size == 0;)
      --distances;
    std::array<uint8_t, kLengthCodes + kDistanceCodes> sizes;
    for (size_t i = 0; i < lengths; ++i) sizes[i] = length_codes[i].size;
    for (size_t i = 0; i < distances; ++i) sizes[lengths + i] = distance_codes[i].size;
    const size_t total = lengths + distances;
    for (size_t i = 0, end = 0; i < total; i = end) {
      while (end < total && sizes[end] == sizes[i]) ++end;
      add_run(sizes[i], end - i);
    }
    std::array<uint32_t, 19> uses{};
    for (size_t i = 0; i < count; ++i) ++uses[items[i].symbol];
    make_codes(uses.data(), uses.size(), kMaxMetaCode, codes.data());
    for (meta = kOrder.size(); codes[kOrder[meta - 1]].size == 0;) --meta;
    bits = 14 + 3 * meta + bits_of(uses.data(), codes.data(), codes.size()) + 2 * uses[16] +
           3 * uses[17] + 7 * uses[18];
  }
};

}  // namespace

// Some literals and a match after them, as its codes and their extra bits.
struct FastDeflate::Sequence {
  uint16_t literals;
  uint8_t length, distance;
  uint16_t more_length, more_distance;
};

struct FastDeflate::Tables {
  enum class Form : uint8_t { stored, fixed_codes, own_codes };
  // Padding after the literals, so that several can be copied and encoded at once.
  static constexpr size_t kSlack = 16;

  std::array<uint32_t, size_t{1} << kHashBits> latest{};  // position + base_ of four bytes
  std::array<Sequence, kBlock / kMinMatch + kBlock / kMaxMatch + 2> sequences;
  std::array<uint8_t, kBlock + kSlack> literals{};
  size_t sequences_count, literals_count;
  std::array<uint32_t, kLengthCodes> lengths;
  std::array<uint32_t, kDistanceCodes> distances;
  std::array<Code, kLengthCodes> length_codes;
  std::array<Code, kDistanceCodes> distance_codes;
  CodeSizes sizes;  // code lengths of the two tables above
  Form form = Form::stored;
  size_t literal_bits_max = 0;  // for a text that uses the sequences and codes of this one
  // A block takes no more than if it were stored, and the last store of 64 bits passes its end.
  std::array<char, kBlock + 32> written;
};

class FastDeflate::Bits {
 public:
  explicit Bits(char* out) : at_(out) {}
  // Up to 56 bits together between two calls of flush().
  void put(uint64_t value, int size) {
    pending_ |= value << size_;
    size_ += size;
  }
  void put(Code code) { put(code.bits, code.size); }
  void flush() {
    uint64_t bytes = pending_;
    if constexpr (std::endian::native == std::endian::big) bytes = reversed_bytes(bytes);
    std::memcpy(at_, &bytes, sizeof bytes);
    at_ += size_ >> 3;
    pending_ >>= size_ & ~7;
    size_ &= 7;
  }
  void align() {
    size_ = (size_ + 7) & ~7;
    flush();
  }
  void copy(const uint8_t* bytes, size_t size) {
    std::memcpy(at_, bytes, size);
    at_ += size;
  }
  // Appends the complete bytes to `out`, and continues writing at `begin`, where they started.
  void move_to(std::string& out, char* begin) {
    out.append(begin, static_cast<size_t>(at_ - begin));
    at_ = begin;
  }

 private:
  char* at_;
  uint64_t pending_ = 0;
  int size_ = 0;
};

FastDeflate::FastDeflate() : tables_(std::make_unique<Tables>()) {}
FastDeflate::~FastDeflate() = default;

void FastDeflate::run(std::string_view text, int window_bits, std::string& out) {
  PIPIT_ASSERT(!text.empty() && text.size() <= kMaxText);
  if (UINT32_MAX - base_ <= text.size()) {
    tables_->latest.fill(0);
    base_ = 1;
  }
  char* const written = tables_->written.data();
  Bits bits(written);
  const auto* const begin = reinterpret_cast<const uint8_t*>(text.data());
  if (text.size() == last_size_ && window_bits == last_window_bits_ && is_like_last(begin)) {
    write_sequences(bits);
  } else {
    for (size_t at = 0; at < text.size(); at += kBlock) {
      const size_t size = std::min(text.size() - at, kBlock);
      find_sequences(begin, begin + at, begin + at + size, 1u << window_bits);
      choose_codes(size);
      write_block(begin + at, size, bits);
      bits.move_to(out, written);
    }
    base_ += static_cast<uint32_t>(text.size());
    last_size_ = text.size() <= kBlock && tables_->form != Tables::Form::stored ? text.size() : 0;
    last_window_bits_ = window_bits;
  }
  bits.put(0, 3);
  bits.align();
  bits.move_to(out, written);
}

// True if the sequences and codes of the previous text, which had the same length, also encode this
// one in about as many bits. The literals are then in place. This is common for messages that
// differ only in their subscription ids.
bool FastDeflate::is_like_last(const uint8_t* text) {
  Tables& tables = *tables_;
  const uint8_t* at = text;
  const uint8_t* const end = text + last_size_;
  uint8_t* said = tables.literals.data();
  for (const Sequence *one = tables.sequences.data(), *last = one + tables.sequences_count;
       one != last; ++one) {
    if (end - at >= 16 && one->literals <= 16)
      std::memcpy(said, at, 16);
    else
      std::memcpy(said, at, one->literals);
    said += one->literals;
    at += one->literals;
    const size_t length = size_t{kRanges.length_base[one->length]} + one->more_length;
    const uint8_t* from = at - kRanges.distance_base[one->distance] - one->more_distance;
    if (length <= 16 && end - at >= 16) {
      // Bits beyond the match do not count.
      const auto bits_of_half = [](size_t bytes) {
        return bytes >= 8 ? ~uint64_t{0} : (uint64_t{1} << (8 * bytes)) - 1;
      };
      uint64_t first = load64(at) ^ load64(from), second = load64(at + 8) ^ load64(from + 8);
      if constexpr (std::endian::native == std::endian::big) {
        first = reversed_bytes(first);
        second = reversed_bytes(second);
      }
      if (((first & bits_of_half(length)) | (second & bits_of_half(length > 8 ? length - 8 : 0))) !=
          0)
        return false;
    } else if (end_of_match(at, static_cast<uint32_t>(at - from), at + length) != at + length) {
      return false;
    }
    at += length;
  }
  std::memcpy(said, at, static_cast<size_t>(end - at));
  said += end - at;
  const Code* const codes = tables.form == Tables::Form::fixed_codes ? kFixedCodes.lengths.data()
                                                                     : tables.length_codes.data();
  bool known = true;
  size_t bits = 0;
  for (const uint8_t* byte = tables.literals.data(); byte != said; ++byte) {
    known &= codes[*byte].size != 0;
    bits += codes[*byte].size;
  }
  return known && bits <= tables.literal_bits_max;
}

// Splits a block into sequences and trailing literals, and counts their symbols.
void FastDeflate::find_sequences(const uint8_t* text, const uint8_t* begin, const uint8_t* end,
                                 uint32_t window) {
  Tables& tables = *tables_;
  tables.lengths.fill(0);
  tables.distances.fill(0);
  Sequence* out = tables.sequences.data();
  uint8_t* said = tables.literals.data();
  const uint8_t* literals = begin;  // not encoded yet
  const uint8_t* at = begin;
  // Stops early, so that a 16-byte read is valid at every position.
  const uint8_t* const last = end - std::min<std::ptrdiff_t>(end - begin, 16);
  // In a long text a match that is passed over at its first byte is found at its second.
  const size_t step = end - begin > kLongText ? 2 : 1;
  // Local copies stay in registers, because byte writes could alias the members.
  const uint32_t base = base_;
  uint32_t* const latest = tables.latest.data();
  const auto place = [text, base](const uint8_t* where) {
    return static_cast<uint32_t>(where - text) + base;
  };
  while (at < last) {
    const uint64_t eight = load64(at);
    const uint32_t here = place(at);
    // An entry from an earlier text gives a distance that is out of range.
    const uint32_t distance = here - std::exchange(latest[hash_of(eight)], here);
    uint64_t other = 0;
    if (distance > std::min(here - base, window) ||
        first_bytes(other = eight ^ load64(at - distance)) != 0) {
      // The step grows while no match is found.
      at += step + std::min<size_t>(static_cast<size_t>(at - literals) >> 5, 15);
      continue;
    }
    const uint8_t* const match_end =
        other != 0 ? at + equal_bytes(other) : end_of_match(at + 8, distance, end);
    latest[hash_of(load64(at + 1))] = place(at + 1);
    while (at > literals && at - distance > text && at[-1] == *(at - 1 - distance)) --at;
    auto length = static_cast<size_t>(match_end - at);
    auto count = static_cast<uint16_t>(at - literals);
    std::memcpy(said, literals, 16);
    if (count > 16) std::memcpy(said + 16, literals + 16, count - 16u);
    said += count;
    const size_t distance_code = kRanges.code_of_distance(distance);
    do {
      const size_t part = std::min(length, kMaxMatch), code = kRanges.length_code[part];
      ++tables.lengths[257 + code];
      ++tables.distances[distance_code];
      *out++ = {std::exchange(count, 0), static_cast<uint8_t>(code),
                static_cast<uint8_t>(distance_code),
                static_cast<uint16_t>(part - kRanges.length_base[code]),
                static_cast<uint16_t>(distance - kRanges.distance_base[distance_code])};
      length -= part;
    } while (length >= kMinMatch);
    at = literals = match_end - length;
    if (step == 1 && at < last) latest[hash_of(load64(at - 2))] = place(at - 2);
  }
  std::memcpy(said, literals, static_cast<size_t>(end - literals));
  said += end - literals;
  tables.literals_count = static_cast<size_t>(said - tables.literals.data());
  std::array<uint32_t, 256> odd{};
  const uint8_t* byte = tables.literals.data();
  for (; said - byte >= 2; byte += 2) {
    ++tables.lengths[byte[0]];
    ++odd[byte[1]];
  }
  if (byte != said) ++tables.lengths[*byte];
  for (size_t i = 0; i < odd.size(); ++i) tables.lengths[i] += odd[i];
  ++tables.lengths[kEndOfBlock];
  tables.sequences_count = static_cast<size_t>(out - tables.sequences.data());
}

// By what the symbols of the block cost. There is room for no more than a stored block takes, so the extra bits of
// matches count against storing it.
void FastDeflate::choose_codes(size_t size) {
  Tables& tables = *tables_;
  const auto cost_of = [&](const Code* lengths, const Code* distances) {
    return bits_of(tables.lengths.data(), lengths, kLengthCodes) +
           bits_of(tables.distances.data(), distances, kDistanceCodes);
  };
  size_t extra = 0;
  for (size_t i = 0; i < kRanges.length_extra.size(); ++i)
    extra += size_t{tables.lengths[257 + i]} * kRanges.length_extra[i];
  for (size_t i = 0; i < kRanges.distance_extra.size(); ++i)
    extra += size_t{tables.distances[i]} * kRanges.distance_extra[i];
  // A later text with the same sequences may cost a little more, but no more than if it were stored.
  const auto limit_literals = [&](const Code* lengths, size_t bits) {
    const size_t literals = bits_of(tables.lengths.data(), lengths, 256);
    const size_t spare = size * 8 - std::min(size * 8, bits);
    tables.literal_bits_max = literals + std::min(spare, literals / 4 + 64);
  };
  size_t cost = cost_of(kFixedCodes.lengths.data(), kFixedCodes.distances.data());
  tables.form = Tables::Form::fixed_codes;
  if (cost <= kSmallBlock) return limit_literals(kFixedCodes.lengths.data(), cost + extra);
  make_codes(tables.lengths.data(), kLengthCodes, kMaxCode, tables.length_codes.data());
  make_codes(tables.distances.data(), kDistanceCodes, kMaxCode, tables.distance_codes.data());
  tables.sizes.describe(tables.length_codes.data(), tables.distance_codes.data());
  const size_t own =
      tables.sizes.bits + cost_of(tables.length_codes.data(), tables.distance_codes.data());
  if (own < cost) {
    cost = own;
    tables.form = Tables::Form::own_codes;
  }
  if (cost + extra >= size * 8)
    tables.form = Tables::Form::stored;
  else
    limit_literals(tables.form == Tables::Form::own_codes ? tables.length_codes.data()
                                                          : kFixedCodes.lengths.data(),
                   cost + extra);
}

void FastDeflate::write_block(const uint8_t* begin, size_t size, Bits& bits) {
  if (tables_->form != Tables::Form::stored) return write_sequences(bits);
  bits.put(0, 3);
  bits.align();
  bits.put(size | (~size & 0xffff) << 16, 32);
  bits.flush();
  bits.copy(begin, size);
}

void FastDeflate::write_sequences(Bits& out) {
  Bits bits = out;  // a copy stays in registers; what is written as bytes could change `out`
  const Tables& tables = *tables_;
  const bool own = tables.form == Tables::Form::own_codes;
  const Code* const lengths = own ? tables.length_codes.data() : kFixedCodes.lengths.data();
  const Code* const distances = own ? tables.distance_codes.data() : kFixedCodes.distances.data();
  bits.put(own ? 2 << 1 : 1 << 1, 3);
  if (own) {
    const CodeSizes& sizes = tables.sizes;
    bits.put(sizes.lengths - 257, 5);
    bits.put(sizes.distances - 1, 5);
    bits.put(sizes.meta - 4, 4);
    for (size_t i = 0; i < sizes.meta; ++i) {
      bits.flush();
      bits.put(sizes.codes[CodeSizes::kOrder[i]].size, 3);
    }
    for (size_t i = 0; i < sizes.count; ++i) {
      const CodeSizes::Item item = sizes.items[i];
      bits.flush();
      bits.put(sizes.codes[item.symbol]);
      bits.put(item.extra, CodeSizes::extra_bits(item.symbol));
    }
  }
  bits.flush();
  const uint8_t* byte = tables.literals.data();
  const uint8_t* const literals_end = byte + tables.literals_count;
  // Codes four literals and keeps the first `count`. No branch depends on that number, which cannot be foreseen.
  const auto put_four = [&](size_t count) {
    std::array<uint8_t, 5> ends{};
    uint64_t value = 0;
    for (size_t i = 0, end = 0; i < 4; ++i) {
      const Code code = lengths[byte[i]];
      value |= uint64_t{code.bits} << end;
      end += code.size;
      ends[i + 1] = static_cast<uint8_t>(end);
    }
    bits.put(value & ((uint64_t{1} << ends[count]) - 1), ends[count]);
    bits.flush();
  };
  for (const Sequence *one = tables.sequences.data(), *last = one + tables.sequences_count;
       one != last; ++one) {
    size_t left = one->literals;
    for (; left > 4; left -= 4, byte += 4) put_four(4);
    put_four(left);
    byte += left;
    bits.put(lengths[257 + one->length]);
    bits.put(one->more_length, kRanges.length_extra[one->length]);
    bits.put(distances[one->distance]);
    bits.put(one->more_distance, kRanges.distance_extra[one->distance]);
    bits.flush();
  }
  for (; byte + 4 <= literals_end; byte += 4) put_four(4);
  put_four(static_cast<size_t>(literals_end - byte));
  bits.put(lengths[kEndOfBlock]);
  bits.flush();
  out = bits;
}

}  // namespace pipit::net

#include "jetstream/store/index_file.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstring>

#include "protocol/to_size.h"

namespace pipit::js::store {
namespace {

constexpr uint32_t kMaxText = 65535;  // of a subject
// Version 2 has no fences, and its rows are plain SubjectRows. It is still read, because an index may hold ids that are
// not in the records. An index of any other version is made again.
constexpr uint32_t kOldestIndexVersion = 2;

bool is_readable(const IndexHeader& header, uint64_t data_end) {
  return header.magic == kIndexMagic && header.version >= kOldestIndexVersion &&
         header.version <= kIndexVersion && header.data_end == data_end;
}

Error damaged() { return {Errc::io, 0, "index", "the index of a segment is damaged"}; }

}  // namespace

bool BlockCache::read(const Place& place, size_t from, std::span<std::byte> into) {
  const std::lock_guard lock(mutex_);
  const auto found = by_place_.find({place.segment, place.number});
  if (found == by_place_.end()) return false;
  if (place.content != 0 && found->second->place.content != place.content) return false;
  order_.splice(order_.begin(), order_, found->second);
  std::memcpy(into.data(), order_.front().bytes.data() + from, into.size());
  return true;
}

void BlockCache::put(const Place& place, std::span<const std::byte, kBlock> bytes) {
  const std::lock_guard lock(mutex_);
  const auto there = by_place_.find({place.segment, place.number});
  if (there != by_place_.end()) {
    there->second->place = place;
    std::memcpy(there->second->bytes.data(), bytes.data(), kBlock);
    return;
  }
  if (order_.size() < blocks_max_) {
    order_.emplace_front();
    order_.front().bytes.resize(kBlock);
  } else {
    by_place_.erase({order_.back().place.segment, order_.back().place.number});
    order_.splice(order_.begin(), order_, std::prev(order_.end()));
  }
  order_.front().place = place;
  by_place_[{place.segment, place.number}] = order_.begin();
  std::memcpy(order_.front().bytes.data(), bytes.data(), kBlock);
}

void BlockCache::forget(uint64_t segment) {
  const std::lock_guard lock(mutex_);
  order_.remove_if([&](const Block& block) {
    if (block.place.segment != segment) return false;
    by_place_.erase({segment, block.place.number});
    return true;
  });
}

void BlockCache::set_size(size_t bytes) {
  const std::lock_guard lock(mutex_);
  blocks_max_ = std::max<size_t>(bytes / kBlock, 8);
  for (; order_.size() > blocks_max_; order_.pop_back())
    by_place_.erase({order_.back().place.segment, order_.back().place.number});
}

size_t BlockCache::bytes() {
  const std::lock_guard lock(mutex_);
  return order_.size() * kBlock;
}

bool index_is_sound(FileWindow& bytes, uint64_t key, uint64_t data_end) {
  constexpr size_t kBlock = BlockCache::kBlock;
  IndexHeader header;
  for (uint32_t number = 0; number == 0 || uint64_t{number} * kBlock < bytes.size(); ++number) {
    const Bytes block = bytes.at(uint64_t{number} * kBlock, kBlock);
    if (block.size() < kBlock) return false;
    if (number == 0) header = get<IndexHeader>(block.data());
    if (get<uint64_t>(block.data() + kBlock - 8) !=
        block_checksum(block.data(), key, number, header.content))
      return false;
  }
  return is_readable(header, data_end);
}

class IndexFile::DiskIndex final : public Index {
 public:
  DiskIndex(std::shared_ptr<IndexFile> file, SharedContents contents, size_t place,
            Patience patience)
      : file_(std::move(file)),
        contents_(std::move(contents)),
        place_(place),
        patience_(patience) {}

  uint32_t size() const override { return part().entries; }
  uint32_t subjects() const override { return part().subjects; }

  uint32_t ids() const override { return part().ids; }
  bool expires() const override { return part().expiries > 0; }

  // Who follows what these say comes to an end: rows name entries, and entries earlier ones.
  Result<IndexEntry> entry(uint32_t number) override {
    auto entry = item<IndexEntry>(&Part::entries_at, &Part::entries, number);
    if (entry && entry.value().prev != kNone && entry.value().prev >= number) return damaged();
    return entry;
  }
  Result<size_t> entries(uint32_t number, std::span<IndexEntry> into) override {
    if (number >= size()) return size_t{0};
    const size_t count = std::min<size_t>(into.size(), size() - number);
    PIPIT_TRY(read([&] { return part().entries_at + uint64_t{number} * sizeof(IndexEntry); },
                   into.data(), count * sizeof(IndexEntry)));
    return count;
  }
  Result<SubjectRow> row(uint32_t subject) override {
    if (subject >= subjects()) return damaged();
    SubjectRow row;
    PIPIT_TRY(read_rows(subject, &row, sizeof row));
    return row;
  }
  Result<size_t> rows(uint32_t subject, std::span<SubjectRow> into) override {
    if (subject >= subjects()) return size_t{0};
    const size_t count = std::min<size_t>(into.size(), subjects() - subject);
    std::array<std::byte, kIndexPayload> bytes;
    for (size_t done = 0; done < count;) {
      const size_t some = std::min(count - done, kIndexPayload / row_size());
      PIPIT_TRY(read_rows(subject + done, bytes.data(), some * row_size()));
      for (size_t i = 0; i < some; ++i) into[done++] = get<SubjectRow>(&bytes[i * row_size()]);
    }
    return count;
  }
  Result<IdRow> id(uint32_t number) override {
    return item<IdRow>(&Part::ids_at, &Part::ids, number);
  }

  Result<uint64_t> find_id(MessageId id, int64_t since_ns) override {
    // Behind the last row with that id.
    auto end = partition(ids(), [&](uint32_t number) -> Result<bool> {
      auto row = this->id(number);
      if (!row) return row.take_error();
      return !by_id({id, ~uint64_t{0}, 0}, row.value());
    });
    if (!end) return end.take_error();
    if (end.value() == 0) return uint64_t{0};
    auto newest = this->id(end.value() - 1);
    if (!newest) return newest.take_error();
    const IdRow& row = newest.value();
    return row.id == id && row.ts_ns >= since_ns ? row.seq : uint64_t{0};
  }

  Result<std::optional<ExpiryRow>> expiry_from(ExpiryRow from) override {
    auto at = partition(part().expiries, [&](uint32_t number) -> Result<bool> {
      auto row = item<ExpiryRow>(&Part::expiries_at, &Part::expiries, number);
      if (!row) return row.take_error();
      return row.value() < from;
    });
    if (!at) return at.take_error();
    if (at.value() >= part().expiries) return std::optional<ExpiryRow>();
    auto row = item<ExpiryRow>(&Part::expiries_at, &Part::expiries, at.value());
    if (!row) return row.take_error();
    return std::optional(row.value());
  }

  Result<std::string> text(const SubjectRow& row) override {
    if (row.text_size > kMaxText || uint64_t{row.text_at} + row.text_size > part().texts_size)
      return damaged();
    std::string text(row.text_size, '\0');
    PIPIT_TRY(read([&] { return part().texts_at + row.text_at; }, text.data(), text.size()));
    return text;
  }

  Result<uint32_t> find(std::string_view subject) override {
    const uint64_t hash = hash_subject(subject);
    auto first = first_row_from(hash);
    if (!first) return first;
    for (uint32_t low = first.value(); low < subjects(); ++low) {
      auto there = row(low);
      if (!there) return there.take_error();
      if (there.value().hash != hash) break;
      auto name = text(there.value());
      if (!name) return name.take_error();
      if (name.value() == subject) return low;
    }
    return kNone;
  }

  Result<std::optional<IndexEntry>> likely_newest(std::string_view subject) override {
    const uint64_t hash = hash_subject(subject);
    auto first = first_row_from(hash);
    if (!first) return first.take_error();
    if (first.value() == subjects()) return std::optional<IndexEntry>();
    StoredRow stored;
    PIPIT_TRY(read_rows(first.value(), &stored, row_size()));
    if (stored.row.hash != hash) return std::optional<IndexEntry>();
    if (row_size() == sizeof stored)
      return std::optional(IndexEntry{
          .seq = stored.seq, .offset = stored.offset & 0x7fffffff, .bytes = stored.bytes});
    auto newest = entry(stored.row.last);
    if (!newest) return newest.take_error();
    return std::optional(newest.value());
  }

  Result<std::string> all_texts() override {
    std::string texts(to_size(part().texts_size), '\0');
    PIPIT_TRY(read([&] { return part().texts_at; }, texts.data(), texts.size()));
    return texts;
  }

  Result<std::vector<uint32_t>> find_all(std::string_view prefix, size_t most) override {
    auto places = places_of(prefix);
    if (!places) return places.take_error();
    const uint32_t first = places.value().first, end = places.value().second;
    std::vector<uint32_t> found(std::min<size_t>(end - first, most));
    if (found.empty()) return found;
    PIPIT_TRY(read([&] { return part().order_at + uint64_t{first} * sizeof(uint32_t); },
                   found.data(), found.size() * sizeof(uint32_t)));
    return found;
  }
  Result<uint32_t> count_all(std::string_view prefix) override {
    auto places = places_of(prefix);
    if (!places) return places.take_error();
    return places.value().second - places.value().first;
  }

 private:
  const Part& part() const { return contents_->parts[place_]; }
  size_t row_size() const { return contents_->row_size; }
  Result<void> read_rows(uint64_t first, void* into, size_t size) {
    return read([&] { return part().rows_at + first * row_size(); }, into, size);
  }
  // The first row whose hash is not below `hash`; subjects() if there is none. The fences name its block. Without them,
  // a row is about where its hash says, since hashes spread evenly; subjects that were chosen for their hashes are found
  // by bisection.
  Result<uint32_t> first_row_from(uint64_t hash) {
    uint32_t low = 0, high = subjects();
    const double rows_per_hash = high / 0x1p64;
    double guess = static_cast<double>(hash) * rows_per_hash;
    if (!contents_->fences.empty()) {
      const auto fences =
          std::span(contents_->fences).subspan(part().first_fence, fences_for(high));
      const auto blocks =
          std::ranges::lower_bound(fences, static_cast<uint32_t>(hash >> 32)) - fences.begin();
      low = static_cast<uint32_t>(
          std::min<uint64_t>(rows_in_blocks(part().rows_at, static_cast<uint64_t>(blocks)), high));
      guess = low;
    }
    std::array<std::byte, kIndexPayload> bytes;
    const auto hash_at = [&](uint32_t row) { return get<uint64_t>(&bytes[row * row_size()]); };
    for (int guesses = 0; low < high; ++guesses) {
      const uint32_t at = guesses < 4
                              ? static_cast<uint32_t>(std::clamp<double>(guess, low, high - 1))
                              : low + (high - low) / 2;
      const auto [begin, end] = rows_beside(at);
      const uint32_t first = std::max(low, begin), count = std::min(high, end) - first;
      PIPIT_TRY(read_rows(first, bytes.data(), count * row_size()));
      uint32_t before = 0;
      while (before < count && hash_at(before) < hash) ++before;
      if (before > 0) low = first + before;
      if (before < count) high = first + before;
      const uint32_t nearest = before > 0 ? before - 1 : 0;
      guess = first + nearest +
              (static_cast<double>(hash) - static_cast<double>(hash_at(nearest))) * rows_per_hash;
    }
    return low;
  }
  // Where the subjects that begin with `prefix` stand in the order of their texts, and where that ends.
  Result<std::pair<uint32_t, uint32_t>> places_of(std::string_view prefix) {
    // The first one that does not stand in front of all that begin so, then the first one behind.
    const auto place = [&](bool behind) {
      return partition(subjects(), [&](uint32_t number) -> Result<bool> {
        auto subject = item<uint32_t>(&Part::order_at, &Part::subjects, number);
        if (!subject) return subject.take_error();
        auto there = row(subject.value());
        if (!there) return there.take_error();
        auto text = this->text(there.value());
        if (!text) return text.take_error();
        const int order = text.value().compare(0, prefix.size(), prefix);
        return behind ? order <= 0 : order < 0;
      });
    };
    auto first = place(false), end = place(true);
    if (!first) return first.take_error();
    if (!end) return end.take_error();
    return std::pair(first.value(), std::max(first.value(), end.value()));
  }
  // The rows, from the first to before the second, that stand in one block with that one and cost no
  // more than it alone.
  std::pair<uint32_t, uint32_t> rows_beside(uint32_t row) const {
    const uint64_t from = part().rows_at, size = row_size();
    const uint64_t block = (from + row * size) / kIndexPayload * kIndexPayload;
    const uint64_t begin = block > from ? (block - from + size - 1) / size : 0;
    const uint64_t end = (block + kIndexPayload - from) / size;
    return {static_cast<uint32_t>(begin), std::max(static_cast<uint32_t>(end), row + 1)};
  }
  template <class T>
  Result<T> item(uint64_t Part::*table, uint32_t Part::*count, uint32_t number) {
    if (number >= part().*count) return damaged();
    T item;
    PIPIT_TRY(read([&] { return part().*table + uint64_t{number} * sizeof(T); }, &item, sizeof(T)));
    return item;
  }
  // How many of the first `count` numbers `is_before` holds for; it never does again after one that
  // it does not hold for.
  template <class IsBefore>
  Result<uint32_t> partition(uint32_t count, IsBefore is_before) {
    uint32_t low = 0, high = count;
    while (low < high) {
      const uint32_t middle = low + (high - low) / 2;
      auto before = is_before(middle);
      if (!before) return before.take_error();
      if (before.value())
        low = middle + 1;
      else
        high = middle;
    }
    return low;
  }
  template <class Where>
  Result<void> read(Where where, void* into, size_t size) {
    auto done = file_->read(*contents_, where(), into, size, patience_);
    if (done || patience_ == Patience::now) return done;
    auto renewed = file_->renew(contents_);
    if (!renewed) return renewed.take_error();
    // Who holds numbers of entries and rows goes on only if they still name the same; who is told
    // of damage begins anew.
    if (renewed.value()->content != contents_->content) return damaged();
    contents_ = std::move(renewed).value();
    return file_->read(*contents_, where(), into, size, patience_);
  }

  const std::shared_ptr<IndexFile> file_;
  SharedContents contents_;
  const size_t place_;  // of its part
  const Patience patience_;
};

Result<std::shared_ptr<IndexFile>> IndexFile::open(std::shared_ptr<File> file, uint64_t segment,
                                                   uint64_t key, uint64_t data_end,
                                                   BlockCache& cache, Rebuild rebuild,
                                                   Patience patience) {
  std::shared_ptr<IndexFile> index(
      new IndexFile(std::move(file), segment, key, cache, data_end, std::move(rebuild)));
  auto contents = index->read_parts({}, patience);
  // Sound perhaps, but of another end: a power cut brought back an older truth of the segment.
  if (!contents && patience == Patience::now) return contents.take_error();
  if (!contents) contents = index->renew(nullptr);
  if (!contents) return contents.take_error();
  index->contents_ = std::move(contents).value();
  return index;
}

IndexFile::SharedContents IndexFile::contents() {
  const std::lock_guard lock(mutex_);
  return contents_;
}

Result<IndexFile::SharedContents> IndexFile::read_parts(std::string renewed, Patience patience) {
  Contents contents;
  contents.renewed = std::move(renewed);
  auto there = file_->size();
  if (!there) return there.take_error();
  const uint64_t most = contents.renewed.empty() ? there.value() : contents.renewed.size();
  IndexHeader header;
  PIPIT_TRY(read(contents, 0, &header, sizeof header, patience));
  if (!is_readable(header, data_end_) || header.parts > most / sizeof(Part)) return damaged();
  contents.content = header.content;
  std::vector<Part> parts(header.parts);
  PIPIT_TRY(read(contents, sizeof header, parts.data(), header.parts * sizeof(Part), patience));
  const auto fits = [most](uint64_t at, uint64_t count, size_t size) {
    return at <= most && count <= (most - at) / size;
  };
  const bool is_current = header.version == kIndexVersion;
  contents.row_size = is_current ? sizeof(StoredRow) : sizeof(SubjectRow);
  uint64_t fences = 0;
  for (const Part& part : parts) {
    if ((is_current && part.first_fence != fences) ||
        !fits(part.entries_at, part.entries, sizeof(IndexEntry)) ||
        !fits(part.rows_at, part.subjects, contents.row_size) ||
        !fits(part.ids_at, part.ids, sizeof(IdRow)) ||
        !fits(part.expiries_at, part.expiries, sizeof(ExpiryRow)) ||
        !fits(part.order_at, part.subjects, sizeof(uint32_t)) ||
        !fits(part.texts_at, part.texts_size, 1))
      return damaged();
    if (is_current) fences += fences_for(part.subjects);
  }
  if (!fits(0, fences, sizeof(uint32_t))) return damaged();
  contents.fences.resize(to_size(fences));
  PIPIT_TRY(read(contents, sizeof header + parts.size() * sizeof(Part), contents.fences.data(),
                 contents.fences.size() * sizeof(uint32_t), patience));
  contents.parts = std::move(parts);
  return std::make_shared<const Contents>(std::move(contents));
}

Result<IndexFile::SharedContents> IndexFile::renew(const SharedContents& bad) {
  const std::lock_guard renewing(renewing_);
  if (auto now = contents(); now != bad) return now;   // another has done it
  if (bad && !bad->renewed.empty()) return damaged();  // it does not get better
  auto bytes = rebuild_();
  if (!bytes) return bytes.take_error();
  cache_.forget(segment_);
  auto fresh = read_parts(std::move(bytes).value(), Patience::wait);
  if (!fresh) return fresh.take_error();
  const std::lock_guard lock(mutex_);
  contents_ = fresh.value();
  return contents_;
}

std::shared_ptr<Index> IndexFile::part(uint32_t stream, Patience patience) {
  auto contents = this->contents();
  const auto found = std::ranges::lower_bound(contents->parts, stream, {}, &Part::stream);
  if (found == contents->parts.end() || found->stream != stream) return nullptr;
  const auto place = static_cast<size_t>(found - contents->parts.begin());
  return std::make_shared<DiskIndex>(shared_from_this(), std::move(contents), place, patience);
}

size_t IndexFile::bytes() {
  const SharedContents now = contents();
  return sizeof *this + sizeof *now + now->renewed.size() + now->parts.size() * sizeof(Part) +
         now->fences.size() * sizeof(uint32_t);
}

Result<void> IndexFile::read(const Contents& contents, uint64_t from, void* into, size_t size,
                             Patience patience) {
  auto* out = static_cast<std::byte*>(into);
  while (size > 0) {
    const auto number = static_cast<uint32_t>(from / kIndexPayload);
    const size_t start = to_size(from % kIndexPayload),
                 part = std::min(size, kIndexPayload - start);
    const uint64_t at = uint64_t{number} * BlockCache::kBlock;
    if (!contents.renewed.empty()) {
      if (contents.renewed.size() < at + BlockCache::kBlock) return damaged();
      std::memcpy(out, contents.renewed.data() + at + start, part);
    } else if (!cache_.read({segment_, number, contents.content}, start, {out, part})) {
      std::byte fresh[BlockCache::kBlock] = {};
      auto n = read_all(*file_, fresh, at, patience);
      if (!n) return n.take_error();
      // The first block says which index this is; the others have to be of the same.
      uint32_t content = contents.content;
      if (content == 0 && number == 0)
        content = get<uint32_t>(fresh + offsetof(IndexHeader, content));
      if (n.value() < BlockCache::kBlock || get<uint64_t>(fresh + BlockCache::kBlock - 8) !=
                                                block_checksum(fresh, key_, number, content))
        return damaged();
      cache_.put({segment_, number, content}, fresh);
      std::memcpy(out, fresh + start, part);
    }
    out += part;
    from += part;
    size -= part;
  }
  return {};
}

}  // namespace pipit::js::store

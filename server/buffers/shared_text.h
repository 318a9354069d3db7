// SharedText: what many subscribers are sent of one message, written once.
//
// The text depends on the subscriber's protocol and sid, and on whether it takes headers, which are the same for all
// pages of one application. The texts of consecutive messages lie one behind the other on a sheet,
// and whoever has the one before gets the next on the same sheet: all that it is owed of a turn is
// one piece of memory, however many messages that is.
//
// Written text does not change as long as anybody holds its sheet. One thread.
//
// Each subscriber counts the text as its own pending bytes. Rejected: groups of subscribers that are flushed together,
// which would have to be dissolved for each one that blocks, unsubscribes or gets a message of its own.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "protocol/message.h"
#include "transport/slab.h"

namespace pipit {

class SharedText {
 public:
  // From so many subscribers on it is tried. Fewer are served as fast by copies.
  static constexpr size_t kMany = 16;
  // Larger payloads are slices of what was read.
  static constexpr size_t kMaxPayload = 2048;

  struct Text {
    std::string_view bytes;  // the MSG line, the payload and its line end
    size_t payload_size;     // of it, headers included
    const net::SlabRef* sheet;
  };

  explicit SharedText(net::SlabPool& slabs) : slabs_(slabs) {}
  SharedText(const SharedText&) = delete;

  // A message that many subscribers get. False: they would hardly get the same, or it is too large.
  // True: end() follows, and the message stays until then.
  bool begin(const proto::Message& message);
  // `tail`: where the text ends that this subscriber was given last, if it still has it. Null: too many
  // others get other texts.
  const Text* find(std::string_view sid, bool with_headers, const char* tail);
  // The same for event streams. `format` numbers their kinds of text, and `make()` returns the text if it is not there yet.
  template <class Make>
  const Text* find_event(uint8_t format, const char* tail, const Make& make) {
    const Kind kind = static_cast<Kind>(kFirstEvent + format);
    Sheet* const sheet = sheet_for(kind, {}, tail);
    if (sheet == nullptr) return nullptr;
    return sheet->written ? &sheet->text : copy(*sheet, kind, make());
  }
  void end();

 private:
  // The most different texts of one message.
  static constexpr size_t kSheets = 8;
  // So many messages of a subject are left out once one was not worth it.
  static constexpr uint8_t kPause = 31;

  using Kind = uint8_t;
  static constexpr Kind kMsg = 0, kHmsg = 1, kFirstEvent = 2;

  struct Sheet {
    net::SlabRef slab;
    uint32_t used = 0;
    bool written = false;  // of this message; then the rest says what
    Kind kind = kMsg;
    std::string_view sid;  // within the text
    Text text{};

    const char* tail() const { return reinterpret_cast<const char*>(slab.bytes()) + used; }
  };

  // The sheet that has this text, or on which it is to be written. Null: all have other texts.
  Sheet* sheet_for(Kind kind, std::string_view sid, const char* tail);
  // Room for `size` bytes at the end of `sheet`. Null: no sheet is that large.
  char* room(Sheet& sheet, size_t size);
  const Text* copy(Sheet& sheet, Kind kind, std::string_view text);
  const Text* write(Sheet& sheet, std::string_view sid, bool with_headers);

  net::SlabPool& slabs_;
  std::array<Sheet, kSheets> sheets_;
  const proto::Message* message_ = nullptr;
  uint32_t asked_ = 0, saved_ = 0;  // texts of this message: wanted, and not written again
  std::array<uint8_t, 64> pauses_{};  // by a hash of the subject
  uint8_t* pause_ = nullptr;          // that of this message
};

}  // namespace pipit

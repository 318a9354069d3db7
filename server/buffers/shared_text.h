// SharedText: encodes a message once for many subscribers.
//
// The encoded text depends on the subscriber's protocol, sid and header support, which are the same
// for all pages of one application. Consecutive messages are appended to one buffer, called a
// sheet. A subscriber stays on the sheet of its previous message, so all its output of a turn is
// contiguous.
//
// Encoded text is immutable while its sheet is referenced. Not thread-safe.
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
  // The minimum number of subscribers for sharing. For fewer, copying is just as fast.
  static constexpr size_t kMany = 16;
  // Larger payloads are sent as slices of the receive buffer.
  static constexpr size_t kMaxPayload = 2048;

  struct Text {
    std::string_view bytes;  // the MSG line, the payload and its line end
    size_t payload_size;     // including headers
    const net::SlabRef* sheet;
  };

  explicit SharedText(net::SlabPool& slabs) : slabs_(slabs) {}
  SharedText(const SharedText&) = delete;

  // Starts a message with many subscribers. Returns false if it is too large, or if sharing is
  // unlikely to help. Otherwise the caller must keep the message valid until it calls end().
  bool begin(const proto::Message& message);
  // `tail` is the end of the subscriber's previous text, if that is still queued. Returns null if
  // the message already has too many different encodings.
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
  // The maximum number of encodings of one message.
  static constexpr size_t kSheets = 8;
  // After sharing has not paid off, this many messages of the subject skip it.
  static constexpr uint8_t kPause = 31;

  using Kind = uint8_t;
  static constexpr Kind kMsg = 0, kHmsg = 1, kFirstEvent = 2;

  struct Sheet {
    net::SlabRef slab;
    uint32_t used = 0;
    bool written = false;  // holds the current message; the fields below describe it
    Kind kind = kMsg;
    std::string_view sid;  // within the text
    Text text{};

    const char* tail() const { return reinterpret_cast<const char*>(slab.bytes()) + used; }
  };

  // Returns the sheet that holds this text or can take it, or null if all hold other encodings.
  Sheet* sheet_for(Kind kind, std::string_view sid, const char* tail);
  // Reserves `size` bytes at the end of `sheet`. Returns null if that exceeds a sheet's capacity.
  char* room(Sheet& sheet, size_t size);
  const Text* copy(Sheet& sheet, Kind kind, std::string_view text);
  const Text* write(Sheet& sheet, std::string_view sid, bool with_headers);

  net::SlabPool& slabs_;
  std::array<Sheet, kSheets> sheets_;
  const proto::Message* message_ = nullptr;
  uint32_t asked_ = 0, saved_ = 0;    // for the current message: texts requested, and texts reused
  std::array<uint8_t, 64> pauses_{};  // by a hash of the subject
  uint8_t* pause_ = nullptr;          // the entry for the current message
};

}  // namespace pipit

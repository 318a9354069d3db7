// DocumentWriter: receives a document of objects, arrays and values, one call for each. JsonWriter turns it into JSON, and
// monitoring turns the same calls into metrics. In an object, keys and values must alternate.
#pragma once
#include <concepts>
#include <cstdint>
#include <string_view>

namespace pipit::proto {

class DocumentWriter {
 public:
  virtual DocumentWriter& begin_object() = 0;
  virtual DocumentWriter& end_object() = 0;
  virtual DocumentWriter& begin_array() = 0;
  virtual DocumentWriter& end_array() = 0;
  virtual DocumentWriter& key(std::string_view name) = 0;
  virtual DocumentWriter& value(std::string_view text) = 0;
  virtual DocumentWriter& value(bool b) = 0;
  virtual DocumentWriter& value(int64_t n) = 0;
  virtual DocumentWriter& value(uint64_t n) = 0;
  virtual DocumentWriter& value(double d) = 0;
  // Writes a value that is already JSON. Other formats treat it as text.
  virtual DocumentWriter& raw(std::string_view json) { return value(json); }
  DocumentWriter& value(const char* text) { return value(std::string_view(text)); }
  DocumentWriter& value(int n) { return value(int64_t{n}); }
  // This overload covers size_t, which on macOS is neither uint32_t nor uint64_t.
  template <std::unsigned_integral T>
  DocumentWriter& value(T n) {
    return value(uint64_t{n});
  }

  template <class T>
  DocumentWriter& field(std::string_view name, const T& v) {
    return key(name).value(v);
  }

 protected:
  ~DocumentWriter() = default;
};

}  // namespace pipit::proto

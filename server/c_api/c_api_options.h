// pipit_options, and OptionReader, which converts its values for one call.
#pragma once
#include <charconv>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "pipit/listener.h"
#include "pipit/slow_consumer.h"
#include "server/c_api/c_api.h"

struct pipit_options {
  struct Setting {
    std::string name, value;
    // Only for callbacks. The name determines the real type of `function`.
    void (*function)() = nullptr;
    std::optional<pipit::c::Context> context = {};
  };
  std::vector<Setting> settings;  // in the order in which they were set
};

namespace pipit::c {

// Each read() leaves `out` unchanged if the option is not set. finish() reports the first invalid value, or an option that nobody
// has read. Errors never show a value, because it may be a secret.
class OptionReader {
 public:
  // `options` may be null.
  explicit OptionReader(const pipit_options* options) {
    if (options != nullptr) unread_ = options->settings;
  }

  void read(std::string_view name, std::vector<std::string>& out);
  // Returns whether the option is set. The last value counts.
  bool read(std::string_view name, std::string& out);
  void read(std::string_view name, bool& out);
  void read(std::string_view name, OptionalBool& out);
  // Each value is a subject, a space and an action.
  void read(std::string_view name, std::vector<SlowConsumerRule>& out);
  void read(std::string_view name, std::chrono::milliseconds& out);
  template <std::integral Number>
  void read(std::string_view name, Number& out) {
    std::string text;
    if (!read(name, text)) return;
    const char* const end = text.data() + text.size();
    if (const auto parsed = std::from_chars(text.data(), end, out);
        parsed.ec != std::errc() || parsed.ptr != end)
      reject(name, "a decimal integer within its range");
  }
  template <class Function>
  std::optional<std::pair<Function, Context>> read_callback(std::string_view name) {
    for (auto each = unread_.begin(); each != unread_.end(); ++each) {
      const std::optional<Context> context = each->context;
      if (each->name != name || !context) continue;
      const auto function = reinterpret_cast<Function>(each->function);
      unread_.erase(each);
      return std::pair(function, *context);
    }
    return std::nullopt;
  }
  // For "on_error" and "on_end". Null if the callback is not set.
  std::function<void(const Error&)> read_error_callback(std::string_view name, const char* call);
  // The position of `value` among `choices`. Rejects the option `name` and returns 0 if it is missing there.
  size_t choose(std::string_view name, std::string_view value,
                std::initializer_list<std::string_view> choices);
  void reject(std::string_view name, std::string_view expected);
  // `purpose`: what the options configure, such as "a worker".
  Result<void> finish(std::string_view purpose) const;

 private:
  std::vector<pipit_options::Setting> unread_;
  std::string error_;
};

}  // namespace pipit::c

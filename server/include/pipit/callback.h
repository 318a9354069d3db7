// pipit/callback.h -- the type of the callback parameters of calls.
#pragma once
#include <pipit/result.h>

#include <cstddef>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

namespace pipit {

template <class Signature>
class Callback;

// Takes what a std::function takes, and also functions that can only be moved, such as a lambda
// that owns a std::promise or a std::unique_ptr. To call it, convert it to a std::function. Copies
// of that may share the function, and the last one destroys it.
template <class... Arguments>
class Callback<void(Arguments...)> {
 public:
  using Function = std::function<void(Arguments...)>;

  Callback() noexcept = default;
  Callback(std::nullptr_t) noexcept {}  // NOLINT: implicit
  template <class F>
    requires std::is_invocable_v<F&, Arguments...>
  Callback(F function) : function_(copyable(std::move(function))) {}  // NOLINT: implicit

  explicit operator bool() const noexcept { return static_cast<bool>(function_); }
  // There is no operator(): std::function would then wrap an empty Callback, and not be empty.
  operator Function() && noexcept { return std::move(function_); }  // NOLINT: implicit

 private:
  template <class F>
  static Function copyable(F function) {
    // A lambda that owns a std::vector<Message> claims to be copyable, too, so that is not enough.
    constexpr bool kMayBeNull = requires { function = nullptr; };
    if constexpr ((kMayBeNull || std::is_trivially_copyable_v<F>) &&
                  std::is_copy_constructible_v<F>) {
      return Function(std::move(function));
    } else {
      return [shared = std::make_shared<F>(std::move(function))](Arguments&&... arguments) {
        (void)std::invoke(*shared, std::forward<Arguments>(arguments)...);
      };
    }
  }

  Function function_;
};

// The last parameter of a call that does not wait. Each call that waits and returns Result<T> has
// such a form, with the same name and arguments. If it returns an error, the callback is not called.
// Otherwise it is called once, on the home thread of the client: with Errc::closed if the server
// stops first. If the program closes the client first, the callback is only destroyed.
template <class T>
using OnResult = Callback<void(Result<T>)>;

}  // namespace pipit

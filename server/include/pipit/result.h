// pipit/result.h -- how calls report errors.
//
// Pipit throws no exceptions. A call that can fail returns Result<T>: a value or an Error. The
// Error names the call, and contains the errno of the operating system (0 if there is none) and a
// sentence for people. If a program violates a condition of a call ("Requires"), an assertion fails
// instead.
#pragma once
#include <cassert>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

// Checks the conditions that a header states after "Requires". A violation ends the process. With
// NDEBUG nothing is checked.
#define PIPIT_ASSERT(condition) assert(condition)

namespace pipit {

enum class Errc : uint16_t {
  ok = 0,
  invalid_argument,  // an argument is not valid, or the call is not allowed here
  invalid_config,    // the configuration or the Options have errors; `text` lists each on a line
  not_built,         // this build or version of Pipit does not have the feature
  address,           // a port could not be opened
  io,                // a file or socket call failed; see sys_errno
  closed,            // the server or connection is closed
  exhausted,         // a limit was reached
  denied,            // the client does not have the permission
  slow_consumer,     // a queue is full; try again later
  no_responders,     // nobody subscribes to the subject of the request
  timeout,           // the time limit has passed
  // Errors of streams and key-value buckets.
  not_found,  // the stream, consumer, message or key does not exist
  conflict,   // it exists already, or has changed since
  refused,    // JetStream refuses the request; `text` and `api_error` say why

  would_block = slow_consumer,  // another name for the same error
};

struct Error {
  Errc code = Errc::ok;
  int sys_errno = 0;
  const char* where = "";  // the call that failed; a string literal
  std::string text;        // one sentence; several lines for invalid_config
  // The codes of an error from JetStream, such as 404 and 10059; otherwise 0. The API of NATS calls
  // them `code` and `err_code`.
  uint16_t api_code = 0, api_error = 0;

  uint16_t err_code() const noexcept { return api_error; }
};

template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : state_(std::in_place_index<0>, std::move(value)) {}  // NOLINT: implicit
  // NOLINTNEXTLINE: implicit
  [[gnu::cold]] Result(Error error) : state_(std::in_place_index<1>, std::move(error)) {}

  bool ok() const noexcept { return state_.index() == 0; }
  explicit operator bool() const noexcept { return ok(); }

  // Requires: ok().
  T& value() & {
    PIPIT_ASSERT(ok());
    return std::get<0>(state_);
  }
  const T& value() const& {
    PIPIT_ASSERT(ok());
    return std::get<0>(state_);
  }
  // Returns a copy, not a reference to this temporary object. So this is safe:
  // for (auto& key : bucket.keys().value())
  T value() && {
    PIPIT_ASSERT(ok());
    return std::get<0>(std::move(state_));
  }
  // Requires: !ok().
  const Error& error() const {
    PIPIT_ASSERT(!ok());
    return std::get<1>(state_);
  }
  Error take_error() {
    PIPIT_ASSERT(!ok());
    return std::get<1>(std::move(state_));
  }

 private:
  std::variant<T, Error> state_;
};

template <>
class [[nodiscard]] Result<void> {
 public:
  Result() = default;
  [[gnu::cold]] Result(Error error) : error_(std::move(error)), ok_(false) {}  // NOLINT: implicit

  bool ok() const noexcept { return ok_; }
  explicit operator bool() const noexcept { return ok_; }
  const Error& error() const { return error_; }
  Error take_error() { return std::move(error_); }

 private:
  Error error_;
  bool ok_ = true;
};

}  // namespace pipit

// If `expr` fails, returns its error from the enclosing function.
#define PIPIT_TRY(expr)                                                             \
  do {                                                                              \
    if (auto pipit_try_ = (expr); !pipit_try_.ok()) return pipit_try_.take_error(); \
  } while (false)

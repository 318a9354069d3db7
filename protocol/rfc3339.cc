#include "protocol/rfc3339.h"

#include <chrono>
#include <limits>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/checked.h"

namespace pipit::proto {
namespace {

constexpr int64_t kNanosASecond = 1'000'000'000;
constexpr std::string_view kLayout = "2006-01-02T15:04:05Z07:00";

constexpr int64_t floor_div(int64_t a, int64_t b) { return a / b - (a % b < 0 ? 1 : 0); }

// The last digits of a number, and what stands in front of them. Returns where they end. Each direct
// get writes a time: with 64 bits and widths known late that was a sixth of its work.
template <int kWidth>
char* put(char* at, char before, int64_t value) {
  *at++ = before;
  auto rest = static_cast<uint32_t>(value);
  for (int i = kWidth; i-- > 0; rest /= 10) at[i] = static_cast<char>('0' + rest % 10);
  return at + kWidth;
}

void append(std::string& out, const Timestamp& time) {
  const int64_t local = time.seconds + time.utc_offset_s;
  const int64_t days = floor_div(local, kSecondsADay);
  const int64_t second_of_day = local - days * kSecondsADay;
  const CivilDate date = civil_from_days(days);
  char text[sizeof "+2006-01-02T15:04:05.999999999+00:00"];
  char* at = put<4>(text, '+', date.year);  // without the sign
  at = put<2>(at, '-', date.month);
  at = put<2>(at, '-', date.day);
  at = put<2>(at, 'T', second_of_day / 3600);
  at = put<2>(at, ':', second_of_day / 60 % 60);
  at = put<2>(at, ':', second_of_day % 60);
  if (time.nanos != 0) {
    at = put<9>(at, '.', time.nanos);
    while (at[-1] == '0') --at;
  }
  if (time.utc_offset_s == 0) {
    *at++ = 'Z';
  } else {
    const int64_t minutes = (time.utc_offset_s < 0 ? -time.utc_offset_s : time.utc_offset_s) / 60;
    at = put<2>(at, time.utc_offset_s < 0 ? '-' : '+', minutes / 60);
    at = put<2>(at, ':', minutes % 60);
  }
  out.append(text + 1, at);
}

std::string quote_time(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x80 || byte < ' ') {
      out += "\\x";
      out += "0123456789abcdef"[byte >> 4];
      out += "0123456789abcdef"[byte & 0xF];
    } else {
      if (c == '"' || c == '\\') out += '\\';
      out += c;
    }
  }
  return out + '"';
}

// Reads along kLayout; the first part that does not fit is the fault.
class TimeParser {
 public:
  explicit TimeParser(std::string_view text) : text_(text), rest_(text) {}
  std::optional<Timestamp> run();
  std::string fault;

 private:
  bool bad(std::string_view element) {
    fault = "parsing time " + quote_time(text_) + " as " + quote_time(kLayout) + ": cannot parse " +
            quote_time(rest_) + " as " + quote_time(element);
    return false;
  }
  bool wrong(const std::string& what) {
    fault = "parsing time " + quote_time(text_) + ": " + what;
    return false;
  }
  bool year();
  bool literal(std::string_view c);
  // Two digits, or one where Go takes it.
  bool two(std::string_view element, std::string_view name, int64_t low, int64_t high, int64_t& out,
           bool one_will_do = false);
  void fraction();
  bool zone();

  std::string_view text_, rest_;
  int64_t year_ = 0, nanos_ = 0, offset_s_ = 0;
};

bool TimeParser::year() {
  if (rest_.size() < 4 || !is_digit(rest_[0]) || !is_digit(rest_[1]) || !is_digit(rest_[2]) ||
      !is_digit(rest_[3]))
    return bad("2006");
  for (const char c : rest_.substr(0, 4)) year_ = year_ * 10 + (c - '0');
  rest_.remove_prefix(4);
  return true;
}

bool TimeParser::literal(std::string_view c) {
  if (!rest_.starts_with(c)) return bad(c);
  rest_.remove_prefix(1);
  return true;
}

bool TimeParser::two(std::string_view element, std::string_view name, int64_t low, int64_t high,
                     int64_t& out, bool one_will_do) {
  const size_t digits = rest_.size() > 1 && is_digit(rest_[1]) ? 2 : 1;
  if (rest_.empty() || !is_digit(rest_[0]) || (digits == 1 && !one_will_do)) return bad(element);
  out = 0;
  for (const char c : rest_.substr(0, digits)) out = out * 10 + (c - '0');
  rest_.remove_prefix(digits);
  if (out < low || out > high) return wrong(std::string(name) + " out of range");
  return true;
}

void TimeParser::fraction() {
  if (rest_.size() < 2 || (rest_[0] != '.' && rest_[0] != ',') || !is_digit(rest_[1])) return;
  rest_.remove_prefix(1);
  for (int64_t unit = kNanosASecond / 10; !rest_.empty() && is_digit(rest_[0]); unit /= 10) {
    nanos_ += (rest_[0] - '0') * unit;
    rest_.remove_prefix(1);
  }
}

bool TimeParser::zone() {
  constexpr std::string_view kElement = "Z07:00";
  if (rest_.starts_with('Z')) {
    rest_.remove_prefix(1);
    return true;
  }
  const auto digits = [this](size_t at) { return is_digit(rest_[at]) && is_digit(rest_[at + 1]); };
  if (rest_.size() < 6 || rest_[3] != ':' || (rest_[0] != '+' && rest_[0] != '-') || !digits(1) ||
      !digits(4))
    return bad(kElement);
  const auto value = [this](size_t at) { return (rest_[at] - '0') * 10 + (rest_[at + 1] - '0'); };
  // Go takes 24 hours and 60 minutes here, and fails when it writes them.
  if (value(1) > 23) return wrong("time zone offset hour out of range");
  if (value(4) > 59) return wrong("time zone offset minute out of range");
  offset_s_ = (value(1) * 60 + value(4)) * 60 * (rest_[0] == '-' ? -1 : 1);
  rest_.remove_prefix(6);
  return true;
}

std::optional<Timestamp> TimeParser::run() {
  int64_t month = 0, day = 0, hour = 0, minute = 0, second = 0;
  // The day is judged last, when the month's length is known.
  if (!year() || !literal("-") || !two("01", "month", 1, 12, month) || !literal("-") ||
      !two("02", "day", 0, 99, day) || !literal("T") || !two("15", "hour", 0, 23, hour, true) ||
      !literal(":") || !two("04", "minute", 0, 59, minute) || !literal(":") ||
      !two("05", "second", 0, 59, second))
    return std::nullopt;
  fraction();
  if (!zone()) return std::nullopt;
  if (!rest_.empty()) {
    wrong("extra text: " + quote_time(rest_));
    return std::nullopt;
  }
  if (day < 1 || day > days_in_month(year_, month)) {
    wrong("day out of range");
    return std::nullopt;
  }
  const int64_t seconds = days_from_civil(year_, month, day) * kSecondsADay + hour * 3600 +
                          minute * 60 + second - offset_s_;
  return Timestamp{seconds, static_cast<int32_t>(nanos_), static_cast<int32_t>(offset_s_)};
}

}  // namespace

int64_t days_from_civil(int64_t year, int64_t month, int64_t day) {
  const std::chrono::sys_days date =
      std::chrono::year(static_cast<int>(year)) / static_cast<int>(month) / static_cast<int>(day);
  return date.time_since_epoch().count();
}

CivilDate civil_from_days(int64_t days) {
  const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(days))};
  return {int{date.year()}, unsigned{date.month()}, unsigned{date.day()}};
}

int64_t weekday_of(int64_t days) {
  return std::chrono::weekday(std::chrono::sys_days(std::chrono::days(days))).c_encoding();
}

int64_t days_in_month(int64_t year, int64_t month) {
  return month == 12 ? 31 : days_from_civil(year, month + 1, 1) - days_from_civil(year, month, 1);
}

int64_t Timestamp::unix_ns() const {
  std::optional<int64_t> ns = checked_product(seconds, kNanosASecond);
  if (ns) ns = checked_sum(*ns, nanos);
  return ns.value_or(seconds < 0 ? std::numeric_limits<int64_t>::min()
                                 : std::numeric_limits<int64_t>::max());
}

Timestamp timestamp_utc(int64_t unix_ns) {
  const int64_t rest = unix_ns % kNanosASecond;  // seconds times a second may not fit
  return {floor_div(unix_ns, kNanosASecond),
          static_cast<int32_t>(rest < 0 ? rest + kNanosASecond : rest), 0};
}

std::string format_rfc3339(const Timestamp& time) {
  std::string out;
  append(out, time);
  return out;
}

void append_unix_ns(std::string& out, int64_t unix_ns) {
  if (unix_ns == 0)
    out.append(kZeroTime);
  else
    append(out, timestamp_utc(unix_ns));
}

std::string format_unix_ns(int64_t unix_ns) {
  std::string out;
  append_unix_ns(out, unix_ns);
  return out;
}

std::optional<Timestamp> parse_rfc3339(std::string_view text, std::string& fault) {
  TimeParser parser(text);
  const std::optional<Timestamp> time = parser.run();
  fault = std::move(parser.fault);
  return time;
}

}  // namespace pipit::proto

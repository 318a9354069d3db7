#include "server/c_api/c_api_options.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

using namespace pipit;
using namespace pipit::c;

void OptionReader::read(std::string_view name, std::vector<std::string>& out) {
  const auto is_meant = [name](const auto& each) { return each.name == name && !each.context; };
  for (const auto& each : unread_)
    if (is_meant(each)) out.push_back(each.value);
  std::erase_if(unread_, is_meant);
}

bool OptionReader::read(std::string_view name, std::string& out) {
  std::vector<std::string> values;
  read(name, values);
  if (!values.empty()) out = values.back();
  return !values.empty();
}

void OptionReader::read(std::string_view name, bool& out) {
  if (std::string text; read(name, text)) out = choose(name, text, {"false", "true"}) == 1;
}

void OptionReader::read(std::string_view name, OptionalBool& out) {
  if (std::string text; read(name, text)) out = choose(name, text, {"false", "true"}) == 1;
}

void OptionReader::read(std::string_view name, std::vector<SlowConsumerRule>& out) {
  std::vector<std::string> rules;
  read(name, rules);
  for (const std::string& rule : rules) {
    const size_t space = rule.find(' ');
    if (space == std::string::npos) return reject(name, "\"SUBJECT ACTION\"");
    const size_t action =
        choose(name, rule.substr(space + 1), {"disconnect", "drop_oldest", "keep_newest"});
    out.push_back({rule.substr(0, space), static_cast<SlowConsumer>(action)});
  }
}

void OptionReader::read(std::string_view name, std::chrono::milliseconds& out) {
  int64_t count = out.count();
  read(name, count);
  out = milliseconds(count);
}

std::function<void(const Error&)> OptionReader::read_error_callback(std::string_view name,
                                                                    const char* call) {
  const auto callback = read_callback<pipit_on_error>(name);
  return callback ? end_callback(callback->first, callback->second, call) : nullptr;
}

size_t OptionReader::choose(std::string_view name, std::string_view value,
                            std::initializer_list<std::string_view> choices) {
  if (const auto* const found = std::ranges::find(choices, value); found != choices.end())
    return static_cast<size_t>(found - choices.begin());
  std::string expected;
  for (const std::string_view each : choices)
    expected.append(expected.empty() ? "one of " : ", ").append(each);
  reject(name, expected);
  return 0;
}

void OptionReader::reject(std::string_view name, std::string_view expected) {
  if (error_.empty())
    error_.append("invalid value for option \"")
        .append(name)
        .append("\": expected ")
        .append(expected);
}

Result<void> OptionReader::finish(std::string_view purpose) const {
  if (!error_.empty()) return Error{Errc::invalid_argument, 0, "", error_};
  if (unread_.empty()) return {};
  return Error{Errc::invalid_argument, 0, "",
               "unknown option \"" + unread_.front().name + "\" for " + std::string(purpose)};
}

namespace {

template <class Function>
int set_option_callback(const char* call, pipit_options* options, const char* name,
                        Function function, const Context& context, pipit_error* err) {
  if (const char* fault = fault_of(options, function != nullptr, {}))
    return invalid(err, call, fault);
  // The former context is released last, because its release may use `options`.
  const auto former = options->settings;
  std::erase_if(options->settings, [name](const auto& each) { return each.name == name; });
  options->settings.push_back({name, {}, reinterpret_cast<void (*)()>(function), context});
  return 0;
}

}  // namespace

pipit_options* pipit_options_new(void) { return new pipit_options; }
void pipit_options_free(pipit_options* options) { delete options; }

int pipit_options_set(pipit_options* options, pipit_str name, pipit_str value, pipit_error* err) {
  if (const char* fault = fault_of(options, true, {name, value}))
    return invalid(err, __func__, fault);
  options->settings.push_back({std::string(view(name)), std::string(view(value))});
  return 0;
}

int pipit_options_on_error(pipit_options* options, pipit_on_error on_error, void* ctx,
                           pipit_release release, pipit_error* err) {
  return set_option_callback(__func__, options, "on_error", on_error, Context(ctx, release), err);
}

int pipit_options_on_end(pipit_options* options, pipit_on_end on_end, void* ctx,
                         pipit_release release, pipit_error* err) {
  return set_option_callback(__func__, options, "on_end", on_end, Context(ctx, release), err);
}

int pipit_options_on_status(pipit_options* options, pipit_on_status on_status, void* ctx,
                            pipit_release release, pipit_error* err) {
  return set_option_callback(__func__, options, "on_status", on_status, Context(ctx, release), err);
}

int pipit_options_on_credentials(pipit_options* options, pipit_on_credentials on_credentials,
                                 void* ctx, pipit_release release, pipit_error* err) {
  return set_option_callback(__func__, options, "on_credentials", on_credentials,
                             Context(ctx, release), err);
}

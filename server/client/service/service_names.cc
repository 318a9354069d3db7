#include "server/client/service/service_names.h"

#include <algorithm>

#include "protocol/ascii.h"

namespace pipit {
namespace {

bool is_identifier_character(char c) {
  return proto::is_digit(c) || (proto::lower(c) >= 'a' && proto::lower(c) <= 'z') || c == '-';
}

bool has_only_digits(std::string_view text) {
  return std::all_of(text.begin(), text.end(), proto::is_digit);
}

bool is_version_number(std::string_view text) {
  return !text.empty() && has_only_digits(text) && (text.size() == 1 || text.front() != '0');
}

bool is_build_identifier(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), is_identifier_character);
}

bool is_prerelease_identifier(std::string_view text) {
  return has_only_digits(text) ? is_version_number(text) : is_build_identifier(text);
}

// Whether each part of `text` between dots is valid.
bool all_version_parts(std::string_view text, bool (*is_valid)(std::string_view)) {
  for (size_t dot = 0; (dot = text.find('.')) != text.npos; text.remove_prefix(dot + 1))
    if (!is_valid(text.substr(0, dot))) return false;
  return is_valid(text);
}

// Removes the suffix that begins with `mark`, if there is one. False: the suffix is not valid.
bool cut_version_suffix(std::string_view& version, char mark, bool (*is_valid)(std::string_view)) {
  const size_t at = version.find(mark);
  if (at == version.npos) return true;
  const std::string_view suffix = version.substr(at + 1);
  version = version.substr(0, at);
  return all_version_parts(suffix, is_valid);
}

}  // namespace

bool is_service_name(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
    return is_identifier_character(c) || c == '_';
  });
}

bool is_semantic_version(std::string_view version) {
  return cut_version_suffix(version, '+', is_build_identifier) &&
         cut_version_suffix(version, '-', is_prerelease_identifier) &&
         std::count(version.begin(), version.end(), '.') == 2 &&
         all_version_parts(version, is_version_number);
}

}  // namespace pipit

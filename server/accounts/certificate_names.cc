#include "server/accounts/certificate_names.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <tuple>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/base64.h"
#include "protocol/utf8.h"
#include "transport/tls/tls_certificate.h"

namespace pipit {
namespace {

using RawAttribute = net::CertificateFields::Attribute;

// Attribute names, keyed by the DER content of their OIDs.
constexpr std::array<std::pair<std::string_view, std::string_view>, 10> kShortNames = {{
    {"\x55\x04\x03", "CN"},
    {"\x55\x04\x05", "SERIALNUMBER"},
    {"\x55\x04\x06", "C"},
    {"\x55\x04\x07", "L"},
    {"\x55\x04\x08", "ST"},
    {"\x55\x04\x09", "STREET"},
    {"\x55\x04\x0a", "O"},
    {"\x55\x04\x0b", "OU"},
    {"\x55\x04\x11", "POSTALCODE"},
    {"\x09\x92\x26\x89\x93\xf2\x2c\x64\x01\x19", "DC"},
}};
// The attributes that a subject's text contains, in this order, one of each kind.
constexpr std::array<std::string_view, 9> kTextOrder = {
    "SERIALNUMBER", "CN", "POSTALCODE", "STREET", "ST", "L", "OU", "O", "C"};

// Returns nullopt if the value is not text. Converts UTF-16, which old CAs use, to UTF-8.
std::optional<std::string> text_of(const RawAttribute& attribute) {
  constexpr int kUtf8 = 0x0c, kNumeric = 0x12, kPrintable = 0x13, kT61 = 0x14, kIa5 = 0x16,
                kBmp = 0x1e;
  const std::string& bytes = attribute.value;
  for (const int tag : {kUtf8, kNumeric, kPrintable, kT61, kIa5})
    if (attribute.tag == tag) return bytes;
  if (attribute.tag != kBmp) return std::nullopt;
  std::string text;
  for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
    const uint32_t unit =
        uint32_t{static_cast<uint8_t>(bytes[i])} << 8 | static_cast<uint8_t>(bytes[i + 1]);
    if (unit >= 0xd800 && unit < 0xe000) return std::nullopt;
    proto::append_utf8(text, unit);
  }
  return text;
}

void append_escaped(std::string& out, std::string_view value) {
  for (size_t i = 0; i < value.size(); ++i) {
    const bool edge = i == 0 || i + 1 == value.size();
    if (std::string_view(",+\"\\<>;").find(value[i]) != std::string_view::npos ||
        (value[i] == ' ' && edge) || (value[i] == '#' && i == 0))
      out += '\\';
    out += value[i];
  }
}

struct SubjectReader {
  std::vector<DistinguishedName::Part> parts;  // as in the certificate: the least specific first
  bool exact = true;                           // DistinguishedName can represent all attributes

  void add(const std::vector<RawAttribute>& set) {
    DistinguishedName::Part part;
    for (const RawAttribute& attribute : set) {
      const auto* const known =
          std::ranges::find(kShortNames, attribute.oid, &decltype(kShortNames)::value_type::first);
      std::optional<std::string> text = text_of(attribute);
      if (known != kShortNames.end() && text)
        part.push_back({std::string(known->second), std::move(*text)});
      else
        exact = false;
    }
    parts.push_back(std::move(part));
  }

  std::vector<std::string> values(std::string_view type) const {
    std::vector<std::string> found;
    for (const DistinguishedName::Part& part : parts)
      for (const DistinguishedName::Attribute& attribute : part)
        if (attribute.type == type) found.push_back(attribute.value);
    return found;
  }

  // nats-server takes the last common name and the last serial number.
  std::string text() const {
    std::string out;
    for (const std::string_view type : kTextOrder) {
      std::vector<std::string> all = values(type);
      if (all.size() > 1 && (type == "CN" || type == "SERIALNUMBER")) all = {all.back()};
      for (size_t i = 0; i < all.size(); ++i) {
        if (!out.empty()) out += i == 0 ? ',' : '+';
        out.append(type).append("=");
        append_escaped(out, all[i]);
      }
    }
    return out;
  }
};

std::optional<DistinguishedName> finished(std::vector<DistinguishedName::Part> parts) {
  for (DistinguishedName::Part& part : parts)
    std::ranges::sort(part, {}, [](const auto& a) { return std::tie(a.type, a.value); });
  return DistinguishedName{std::move(parts)};
}

}  // namespace

std::optional<DistinguishedName> DistinguishedName::parse(std::string_view text) {
  std::vector<Part> parts(1);
  std::string type, value;
  size_t blanks = 0;  // at the end of `value`, not escaped
  bool typed = false;
  const auto end_attribute = [&] {
    if (!typed || type.empty()) return false;
    value.resize(value.size() - blanks);
    std::ranges::transform(type, type.begin(), [](char c) {
      return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
    });
    parts.back().push_back({std::move(type), std::move(value)});
    type.clear();
    value.clear();
    blanks = 0;
    typed = false;
    return true;
  };
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\\') {
      blanks = 0;
      if (++i == text.size()) return std::nullopt;
      if (std::string_view(" \"#+,;<=>\\").find(text[i]) != std::string_view::npos) {
        value += text[i];
        continue;
      }
      const std::optional<char> byte = proto::hex_byte(text.substr(i));
      if (!byte) return std::nullopt;
      value += *byte;
      ++i;
    } else if (c == '=' && !typed) {
      value.resize(value.size() - blanks);
      type = std::move(value);
      value.clear();
      blanks = 0;
      typed = true;
      if (text.substr(i + 1).starts_with('#')) return std::nullopt;  // bytes, not text
    } else if (c == ',' || c == '+') {
      if (!end_attribute()) return std::nullopt;
      if (c == ',') parts.emplace_back();
    } else if (c != ' ' || !value.empty()) {
      blanks = c == ' ' ? blanks + 1 : 0;
      value += c;
    }
  }
  const bool ends_with_comma = parts.size() > 1 && parts.back().empty() && !typed && value.empty();
  if (ends_with_comma)
    parts.pop_back();
  else if (!end_attribute())
    return std::nullopt;
  return finished(std::move(parts));
}

std::optional<CertificateNames> CertificateNames::read(std::string_view der) {
  std::optional<net::CertificateFields> fields = net::parse_certificate_fields(der);
  if (!fields) return std::nullopt;
  CertificateNames names;
  names.emails = std::move(fields->emails);
  names.dns_names = std::move(fields->dns_names);
  names.uris = std::move(fields->uris);
  SubjectReader reader;
  for (const std::vector<RawAttribute>& set : fields->subject) reader.add(set);
  const std::string text = reader.text();
  std::string domain;
  for (const std::string& component : reader.values("DC")) domain += ",DC=" + component;
  if (!domain.empty()) names.subject_texts.push_back(text + domain);
  names.subject_texts.push_back(text);
  std::ranges::reverse(reader.parts);
  if (reader.exact) names.subject = finished(std::move(reader.parts));
  return names;
}

std::string pem_certificate(std::string_view der) {
  const std::string text = proto::base64_encode(der);
  std::string pem = "-----BEGIN CERTIFICATE-----\n";
  for (size_t at = 0; at < text.size(); at += 64) pem.append(text, at, 64).append("\n");
  return pem + "-----END CERTIFICATE-----\n";
}

}  // namespace pipit

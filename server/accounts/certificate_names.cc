#include "server/accounts/certificate_names.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <tuple>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/base64.h"

namespace pipit {
namespace {

// One element of DER: its tag, and what is in it.
struct DerElement {
  uint8_t tag = 0;
  std::string_view body;
};

constexpr uint8_t kInteger = 0x02, kObjectId = 0x06, kUtf8 = 0x0c, kNumeric = 0x12,
                  kPrintable = 0x13, kT61 = 0x14, kIa5 = 0x16, kBmp = 0x1e, kSequence = 0x30,
                  kSet = 0x31, kVersion = 0xa0, kExtensions = 0xa3, kOctets = 0x04;

// Takes the first element off `der`. False: there is none that is whole.
bool take(std::string_view& der, DerElement& out) {
  if (der.size() < 2) return false;
  const auto at = [&](size_t i) { return static_cast<uint8_t>(der[i]); };
  size_t size = at(1), head = 2;
  if ((at(0) & 0x1f) == 0x1f) return false;  // no certificate has such tags
  if (size > 0x80) {
    const size_t digits = size & 0x7f;
    if (digits > 4 || der.size() < 2 + digits) return false;
    size = 0;
    for (size_t i = 0; i < digits; ++i) size = size << 8 | at(2 + i);
    head += digits;
  } else if (size == 0x80) {
    return false;  // of unknown length, which DER forbids
  }
  if (der.size() - head < size) return false;
  out = {at(0), der.substr(head, size)};
  der.remove_prefix(head + size);
  return true;
}

bool take(std::string_view& der, uint8_t tag, std::string_view& body) {
  DerElement element;
  if (!take(der, element) || element.tag != tag) return false;
  body = element.body;
  return true;
}

std::string numbers_of(std::string_view id) {
  std::string text;
  uint64_t number = 0;
  for (const char c : id) {
    const auto byte = static_cast<uint8_t>(c);
    number = number << 7 | (byte & 0x7f);
    if ((byte & 0x80) != 0) continue;
    if (text.empty()) {
      const uint64_t first = std::min<uint64_t>(number / 40, 2);
      text = std::to_string(first) + "." + std::to_string(number - first * 40);
    } else {
      text += "." + std::to_string(number);
    }
    number = 0;
  }
  return text;
}

constexpr std::string_view kDomainComponent = "0.9.2342.19200300.100.1.25";
constexpr std::array<std::pair<std::string_view, std::string_view>, 10> kShortNames = {{
    {"2.5.4.3", "CN"},
    {"2.5.4.5", "SERIALNUMBER"},
    {"2.5.4.6", "C"},
    {"2.5.4.7", "L"},
    {"2.5.4.8", "ST"},
    {"2.5.4.9", "STREET"},
    {"2.5.4.10", "O"},
    {"2.5.4.11", "OU"},
    {"2.5.4.17", "POSTALCODE"},
    {kDomainComponent, "DC"},
}};
// The attributes that a subject's text contains, in this order, one of each kind.
constexpr std::array<std::string_view, 9> kTextOrder = {
    "SERIALNUMBER", "CN", "POSTALCODE", "STREET", "ST", "L", "OU", "O", "C"};

// Nothing: it is no text. UTF-16, as old authorities write it, becomes UTF-8.
std::optional<std::string> text_of(const DerElement& value) {
  switch (value.tag) {
    case kUtf8:
    case kNumeric:
    case kPrintable:
    case kT61:
    case kIa5:
      return std::string(value.body);
    case kBmp:
      break;
    default:
      return std::nullopt;
  }
  std::string text;
  for (size_t i = 0; i + 1 < value.body.size(); i += 2) {
    const unsigned unit = static_cast<unsigned>(static_cast<uint8_t>(value.body[i])) << 8 |
                          static_cast<uint8_t>(value.body[i + 1]);
    if (unit >= 0xd800 && unit < 0xe000) return std::nullopt;
    if (unit < 0x80) {
      text += static_cast<char>(unit);
    } else if (unit < 0x800) {
      text += static_cast<char>(0xc0 | unit >> 6);
      text += static_cast<char>(0x80 | (unit & 0x3f));
    } else {
      text += static_cast<char>(0xe0 | unit >> 12);
      text += static_cast<char>(0x80 | (unit >> 6 & 0x3f));
      text += static_cast<char>(0x80 | (unit & 0x3f));
    }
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
  bool exact = true;                           // DistinguishedName can say all of it

  bool read(std::string_view name) {
    std::string_view set;
    while (!name.empty()) {
      if (!take(name, kSet, set)) return false;
      DistinguishedName::Part part;
      while (!set.empty())
        if (!attribute(set, part)) return false;
      if (!part.empty()) parts.push_back(std::move(part));
    }
    return true;
  }

  bool attribute(std::string_view& set, DistinguishedName::Part& part) {
    std::string_view pair, id;
    DerElement value;
    if (!take(set, kSequence, pair) || !take(pair, kObjectId, id) || !take(pair, value))
      return false;
    std::string type = numbers_of(id);
    const auto* const known =
        std::ranges::find(kShortNames, type, &decltype(kShortNames)::value_type::first);
    const std::optional<std::string> text = text_of(value);
    exact &= known != kShortNames.end() && text.has_value();
    if (!text) return true;
    if (known != kShortNames.end()) type = known->second;
    part.push_back({std::move(type), *text});
    return true;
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

// The names of a subjectAltName: mail addresses, DNS names and URIs, by the tags of their kinds.
void read_other_names(std::string_view extension, CertificateNames& names) {
  std::string_view list;
  if (!take(extension, kSequence, list)) return;
  DerElement name;
  while (take(list, name)) {
    if (name.tag == 0x81) names.emails.emplace_back(name.body);
    if (name.tag == 0x82) names.dns_names.emplace_back(name.body);
    if (name.tag == 0x86) names.uris.emplace_back(name.body);
  }
}

void read_extensions(std::string_view extensions, CertificateNames& names) {
  std::string_view list, extension, id;
  if (!take(extensions, kSequence, list)) return;
  while (take(list, kSequence, extension)) {
    if (!take(extension, kObjectId, id) || numbers_of(id) != "2.5.29.17") continue;
    DerElement value;
    while (take(extension, value))  // perhaps "critical" stands before it
      if (value.tag == kOctets) read_other_names(value.body, names);
  }
}

std::optional<DistinguishedName> finished(std::vector<DistinguishedName::Part> parts) {
  for (DistinguishedName::Part& part : parts)
    std::ranges::sort(part, {}, [](const auto& a) { return std::tie(a.type, a.value); });
  return DistinguishedName{std::move(parts)};
}

int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  const char low = static_cast<char>(c | 0x20);
  return low >= 'a' && low <= 'f' ? low - 'a' + 10 : -1;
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
      const int high = hex_digit(text[i]), low = i + 1 < text.size() ? hex_digit(text[i + 1]) : -1;
      if (high < 0 || low < 0) return std::nullopt;
      value += static_cast<char>(high * 16 + low);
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
  if (!end_attribute()) return std::nullopt;
  return finished(std::move(parts));
}

std::optional<CertificateNames> CertificateNames::read(std::string_view der) {
  std::string_view certificate, body, ignored, subject;
  DerElement element;
  if (!take(der, kSequence, certificate) || !take(certificate, kSequence, body))
    return std::nullopt;
  if (body.starts_with(static_cast<char>(kVersion)) && !take(body, element)) return std::nullopt;
  // Serial number, signature algorithm, issuer, validity; the subject; its key.
  if (!take(body, kInteger, ignored) || !take(body, kSequence, ignored) ||
      !take(body, kSequence, ignored) || !take(body, kSequence, ignored) ||
      !take(body, kSequence, subject) || !take(body, kSequence, ignored))
    return std::nullopt;
  CertificateNames names;
  SubjectReader reader;
  if (!reader.read(subject)) return std::nullopt;
  while (take(body, element))
    if (element.tag == kExtensions) read_extensions(element.body, names);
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

#include "server/accounts/subject_text.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/utf8.h"
#include "transport/tls/tls_certificate.h"

namespace pipit {
namespace {

using SubjectAttribute = net::CertificateFields::Attribute;

struct AttributeType {
  std::string_view numbers, name;
};
constexpr std::array<AttributeType, 28> kOpensslNames = {{
    {"2.5.4.3", "CN"},
    {"2.5.4.4", "SN"},
    {"2.5.4.5", "serialNumber"},
    {"2.5.4.6", "C"},
    {"2.5.4.7", "L"},
    {"2.5.4.8", "ST"},
    {"2.5.4.9", "street"},
    {"2.5.4.10", "O"},
    {"2.5.4.11", "OU"},
    {"2.5.4.12", "title"},
    {"2.5.4.13", "description"},
    {"2.5.4.15", "businessCategory"},
    {"2.5.4.17", "postalCode"},
    {"2.5.4.18", "postOfficeBox"},
    {"2.5.4.20", "telephoneNumber"},
    {"2.5.4.41", "name"},
    {"2.5.4.42", "GN"},
    {"2.5.4.43", "initials"},
    {"2.5.4.44", "generationQualifier"},
    {"2.5.4.46", "dnQualifier"},
    {"2.5.4.65", "pseudonym"},
    {"2.5.4.72", "role"},
    {"2.5.4.97", "organizationIdentifier"},
    {"1.2.840.113549.1.9.1", "emailAddress"},
    {"1.2.840.113549.1.9.2", "unstructuredName"},
    {"1.2.840.113549.1.9.8", "unstructuredAddress"},
    {"0.9.2342.19200300.100.1.1", "UID"},
    {"0.9.2342.19200300.100.1.25", "DC"},
}};

void append_hex_byte(std::string& out, size_t byte) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  out += {kDigits[(byte >> 4U) & 15U], kDigits[byte & 15U]};
}

// In bytes, because dotted_numbers() takes quadratic time. An OID with a UUID has 20.
constexpr size_t kLongestOid = 64;

// Decodes an OID: base-128 numbers that may exceed 64 bits. The first number encodes two components.
std::string dotted_numbers(std::string_view oid) {
  std::string out;
  std::string digits = "0";  // the current number, least significant first
  for (const char c : oid) {
    unsigned carry = static_cast<uint8_t>(c) & 0x7fU;
    for (size_t i = 0; i < digits.size() || carry != 0; ++i, carry /= 10) {
      if (i == digits.size()) digits += '0';
      carry += static_cast<unsigned>(digits[i] - '0') * 128;
      digits[i] = static_cast<char>('0' + (carry % 10));
    }
    if ((static_cast<uint8_t>(c) & 0x80U) != 0) continue;
    if (const unsigned both = static_cast<uint8_t>(oid.front()); out.empty() && both < 0x80) {
      const unsigned first = std::min(both / 40, 2U);
      out = std::to_string(first) + "." + std::to_string(both - (40 * first));
    } else {
      out.append(".").append(digits.rbegin(), digits.rend());
    }
    digits = "0";
  }
  return out;
}

// Returns nullopt if the value is not text.
std::optional<std::string> utf8_value(const SubjectAttribute& attribute) {
  constexpr int kUtf8 = 0x0c, kBmp = 0x1e;
  constexpr std::array<int, 4> kOneByte = {0x12, 0x13, 0x14, 0x16};
  const std::string& bytes = attribute.value;
  if (attribute.tag == kUtf8) return bytes;
  const size_t width = attribute.tag == kBmp ? 2 : 1;
  if ((width == 1 && std::ranges::count(kOneByte, attribute.tag) == 0) || bytes.size() % width != 0)
    return std::nullopt;
  std::string text;
  for (size_t i = 0; i < bytes.size(); i += width) {
    const uint32_t high = width == 2 ? static_cast<uint8_t>(bytes[i]) : 0U;
    proto::append_utf8(text, (high << 8U) | static_cast<uint8_t>(bytes[i + width - 1]));
  }
  return text;
}

void append_der(std::string& out, const SubjectAttribute& attribute) {
  const size_t size = attribute.value.size();
  size_t size_bytes = 0;
  for (size_t rest = size < 0x80 ? 0 : size; rest != 0; rest >>= 8U) ++size_bytes;
  append_hex_byte(out, static_cast<size_t>(attribute.tag));
  append_hex_byte(out, size_bytes == 0 ? size : 0x80 + size_bytes);
  while (size_bytes > 0) append_hex_byte(out, size >> (8 * --size_bytes));
  for (const char c : attribute.value) append_hex_byte(out, static_cast<uint8_t>(c));
}

void append_attribute(std::string& out, const SubjectAttribute& attribute) {
  const std::string numbers = dotted_numbers(attribute.oid);
  const auto* const type = std::ranges::find(kOpensslNames, numbers, &AttributeType::numbers);
  const bool has_name = type != kOpensslNames.end();
  out.append(has_name ? type->name : std::string_view(numbers)).append("=");
  const std::optional<std::string> text = utf8_value(attribute);
  if (!has_name || !text) {
    append_der(out += '#', attribute);
    return;
  }
  for (size_t i = 0; i < text->size(); ++i) {
    const char c = (*text)[i];
    const auto byte = static_cast<uint8_t>(c);
    if (byte < ' ' || byte >= 0x7f) {
      append_hex_byte(out += '\\', byte);
      continue;
    }
    if (std::string_view(",+\"\\<>;").find(c) != std::string_view::npos || (c == '#' && i == 0) ||
        (c == ' ' && (i == 0 || i + 1 == text->size())))
      out += '\\';
    out += c;
  }
}

}  // namespace

std::string common_name_of(const net::CertificateFields& certificate) {
  constexpr std::string_view kCommonNameOid = "\x55\x04\x03";
  for (const auto& part : certificate.subject)
    for (const SubjectAttribute& attribute : part)
      if (attribute.oid == kCommonNameOid)
        return attribute.value.find('\0') == std::string::npos ? attribute.value : "";
  return {};
}

std::string rfc2253_subject_of(const net::CertificateFields& certificate) {
  std::string out;
  for (size_t i = certificate.subject.size(); i > 0; --i) {
    const auto& part = certificate.subject[i - 1];
    for (size_t k = part.size(); k > 0; --k) {
      if (part[k - 1].oid.size() > kLongestOid) return {};
      if (!out.empty()) out += k == part.size() ? ',' : '+';
      append_attribute(out, part[k - 1]);
    }
  }
  return out;
}

}  // namespace pipit

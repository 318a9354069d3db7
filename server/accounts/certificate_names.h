// CertificateNames holds the names in a client certificate, for `verify_and_map`. The TLS library
// parses the certificate. Distinguished names are compared in parsed form (RFC 4517, 4.2.15),
// because in text, escapes and joined parts could imitate another name.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace pipit {

struct DistinguishedName {
  struct Attribute {
    std::string type;  // "CN", or its numbers "1.2.3" if it has no short name
    std::string value;
    bool operator==(const Attribute&) const = default;
  };
  using Part = std::vector<Attribute>;  // usually one attribute; sorted for comparison
  std::vector<Part> parts;              // the most specific first, as in text

  // Parses the format of RFC 4514, and accepts a trailing comma. Returns nullopt for invalid text.
  static std::optional<DistinguishedName> parse(std::string_view text);
  bool operator==(const DistinguishedName&) const = default;
};

struct CertificateNames {
  std::vector<std::string> emails, dns_names, uris;  // of its subjectAltName
  // nullopt if an attribute of the subject is not text or has no short name.
  std::optional<DistinguishedName> subject;
  // The text forms of the subject that may be user names: with its domain components appended, if
  // it has any, and without them.
  std::vector<std::string> subject_texts;

  // Parses one certificate. Returns nullopt if it is malformed.
  static std::optional<CertificateNames> read(std::string_view der);
};

// Encodes `der` as PEM.
std::string pem_certificate(std::string_view der);

}  // namespace pipit

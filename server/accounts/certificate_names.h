// CertificateNames: whom a client's certificate names, as `verify_and_map` of a `tls` block asks for it.
// The TLS library parses the certificate. Distinguished names are compared as
// parsed (RFC 4517, 4.2.15), never as text, in which escapes and joined parts could pass for others.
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
  using Part = std::vector<Attribute>;  // most have one attribute; sorted, their order says nothing
  std::vector<Part> parts;              // the most specific first, as in text

  // Nothing: it is none, as RFC 4514 writes them.
  static std::optional<DistinguishedName> parse(std::string_view text);
  bool operator==(const DistinguishedName&) const = default;
};

struct CertificateNames {
  std::vector<std::string> emails, dns_names, uris;  // of its subjectAltName
  // The subject; nothing if some attribute of it is no text or has no short name.
  std::optional<DistinguishedName> subject;
  // The subject as texts that users have been named by: with its domain components behind it, if it has
  // any, and without.
  std::vector<std::string> subject_texts;

  // `der` is one certificate. Nothing if it is malformed.
  static std::optional<CertificateNames> read(std::string_view der);
};

// What PEM files hold: `der` in base64, 64 characters a line, between lines of dashes.
std::string pem_certificate(std::string_view der);

}  // namespace pipit

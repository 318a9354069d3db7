#include "transport/tls/tls_issuers.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "transport/tls/tls_pem.h"

namespace pipit::net {
namespace {

// Removes one element from the front of `der`, and returns its content. After a fault both are empty.
std::string_view take_element(std::string_view& der) {
  const std::string_view all = std::exchange(der, {});
  if (all.size() < 2) return {};
  size_t size = static_cast<unsigned char>(all[1]), head = 2;
  if (size >= 0x80) {
    const size_t digits = std::exchange(size, 0) & 0x7f;
    if (digits > 3 || all.size() < head + digits) return {};
    for (const char digit : all.substr(head, digits))
      size = size << 8 | static_cast<unsigned char>(digit);
    head += digits;
  }
  if (size > all.size() - head) return {};
  der = all.substr(head + size);
  return all.substr(head, size);
}

struct CertificateNames {
  std::string_view issuer, subject;
};

// RFC 5280, 4.1.
CertificateNames names_of(std::string_view certificate) {
  std::string_view outer = take_element(certificate);
  std::string_view fields = take_element(outer);
  if (fields.starts_with('\xa0')) take_element(fields);  // the version
  take_element(fields);                                  // the serial number
  take_element(fields);                                  // the algorithm
  const std::string_view issuer = take_element(fields);
  take_element(fields);  // the dates
  return {issuer, take_element(fields)};
}

}  // namespace

bool has_issued(std::string_view authority, std::string_view certificate) {
  const std::string_view issuer = names_of(certificate).issuer;
  return !issuer.empty() && issuer == names_of(authority).subject;
}

std::vector<std::string> certificates_in(std::string_view file) {
  std::vector<std::string> found;
  for (PemBlock& block : pem_blocks(file))
    if (block.name == "CERTIFICATE") found.push_back(std::move(block.der));
  if (found.empty()) found.emplace_back(file);
  return found;
}

std::vector<std::string> issuers_of(std::string_view certificate,
                                    const std::vector<std::string>& authorities) {
  std::vector<std::string> chain(1, std::string(certificate));
  for (size_t i = 0; i < chain.size(); ++i) {
    if (is_root(chain[i])) continue;
    for (const std::string& authority : authorities)
      if (has_issued(authority, chain[i]) && std::ranges::find(chain, authority) == chain.end())
        chain.push_back(authority);
  }
  chain.erase(chain.begin());
  return chain;
}

bool is_root(std::string_view certificate) { return has_issued(certificate, certificate); }

}  // namespace pipit::net

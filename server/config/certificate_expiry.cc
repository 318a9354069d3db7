#include "server/config/certificate_expiry.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "transport/tls/tls_certificate.h"
#include "transport/tls/tls_issuers.h"
#include "transport/tls/tls_pem.h"

namespace pipit {
namespace {

using CertificateList = std::vector<std::string>;  // DER

CertificateList read_certificate_list(const std::string& file) {
  if (file.empty()) return {};
  const Result<std::string> text = net::read_pem_source(file);
  return text.ok() ? net::certificates_in(text.value()) : CertificateList();
}

// 0: the certificate cannot be read.
int64_t expiry_of(const std::string& certificate) {
  const auto fields = net::parse_certificate_fields(certificate);
  return fields ? fields->not_after : 0;
}

// Finds the certificate of one kind that expires first, and the one that needs a warning first. Their lifetimes may differ.
class EarliestExpiries {
 public:
  explicit EarliestExpiries(std::string what) : what_(std::move(what)) {}

  void add(const std::string& file, const std::string& certificate) {
    constexpr int64_t kLongestWarningSeconds = int64_t{14} * 86400;
    const auto fields = net::parse_certificate_fields(certificate);
    if (!fields || fields->not_after == 0) return;
    const int64_t end = fields->not_after;
    const int64_t warning =
        end - std::clamp<int64_t>((end - fields->not_before) / 4, 0, kLongestWarningSeconds);
    const CertificateExpiry expiry{what_, net::pem_source_name(file), end, warning};
    const bool is_first = by_end_.unix_seconds == 0;
    if (is_first || end < by_end_.unix_seconds) by_end_ = expiry;
    if (is_first || warning < by_warning_.warning_unix_seconds) by_warning_ = expiry;
  }

  // Adds the path in `bundle` from `certificate` to its root. A renewed authority replaces its older certificate.
  void add_issuers(const std::string& file, const std::string& certificate,
                   const CertificateList& bundle) {
    constexpr int kLongestPath = 10;
    const std::string* child = &certificate;
    for (int depth = 0; depth < kLongestPath && !net::is_root(*child); ++depth) {
      const std::string* newest = nullptr;
      for (const std::string& each : bundle)
        if (net::has_issued(each, *child) &&
            (newest == nullptr || expiry_of(each) > expiry_of(*newest)))
          newest = &each;
      if (newest == nullptr) break;
      child = newest;
      add(file, *child);
    }
  }

  void append_to(std::vector<CertificateExpiry>& expiries) const {
    if (by_end_.unix_seconds != 0) expiries.push_back(by_end_);
    if (by_warning_.warning_unix_seconds < by_end_.warning_unix_seconds)
      expiries.push_back(by_warning_);
  }

 private:
  std::string what_;
  CertificateExpiry by_end_, by_warning_;
};

}  // namespace

void add_expiries(const TlsOptions& tls, const std::string& owner,
                  std::vector<CertificateExpiry>& expiries) {
  EarliestExpiries own("The certificate of " + owner);
  EarliestExpiries intermediate("An intermediate certificate of " + owner);
  EarliestExpiries authority("A certificate authority of " + owner);
  const CertificateList authorities = read_certificate_list(tls.ca_file);
  for (const TlsCertificate& files : tls.certificates) {
    const CertificateList chain = read_certificate_list(files.cert_file);
    for (const std::string& each : chain) {
      (&each == chain.data() ? own : intermediate).add(files.cert_file, each);
      authority.add_issuers(tls.ca_file, each, authorities);
    }
    if (chain.size() == 1)
      intermediate.add_issuers(tls.chain_file, chain[0], read_certificate_list(tls.chain_file));
  }
  if ((tls.verify || tls.verify_optional) && !authorities.empty())
    authority.add(tls.ca_file, *std::ranges::max_element(authorities, {}, expiry_of));
  for (const EarliestExpiries* const each : {&own, &intermediate, &authority})
    each->append_to(expiries);
}

void add_outgoing_expiries(const Options& options, std::vector<CertificateExpiry>& expiries) {
  for (size_t i = 0; i < options.leafnodes.remotes.size(); ++i) {
    const LeafTls& remote = options.leafnodes.remotes[i].tls;
    TlsOptions tls{
        .certificates = remote.certificates, .ca_file = remote.ca_file, .verify = !remote.insecure};
    if (!remote.cert_file.empty()) tls.certificates = {{remote.cert_file, remote.key_file}};
    add_expiries(tls, "leafnodes.remotes[" + std::to_string(i) + "]", expiries);
  }
  const ResolverOptions& resolver = options.operators.resolver;
  add_expiries({.certificates = {{resolver.cert_file, resolver.key_file}},
                .ca_file = resolver.ca_file,
                .verify = true},
               "the account resolver", expiries);
  for (size_t i = 0; i < options.authorization.openid.size(); ++i)
    add_expiries({.ca_file = options.authorization.openid[i].keys_ca_file, .verify = true},
                 "openid[" + std::to_string(i) + "]", expiries);
}

}  // namespace pipit

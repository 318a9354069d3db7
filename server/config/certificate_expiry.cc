#include "server/config/certificate_expiry.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "transport/platform/file.h"
#include "transport/tls_certificate.h"
#include "transport/tls_issuers.h"

namespace pipit {
namespace {

using CertificateList = std::vector<std::string>;  // DER

CertificateList read_certificate_list(const std::string& file) {
  constexpr size_t kMaxBytes = size_t{16} << 20;
  if (file.empty()) return {};
  const Result<std::string> text = net::read_file(file, kMaxBytes);
  return text.ok() ? net::certificates_in(text.value()) : CertificateList();
}

// 0: the certificate cannot be read.
int64_t expiry_of(const std::string& certificate) {
  const auto fields = net::parse_certificate_fields(certificate);
  return fields ? fields->not_after : 0;
}

void keep_earlier(CertificateExpiry& earliest, const std::string& file, int64_t unix_seconds) {
  if (unix_seconds == 0 || (earliest.unix_seconds != 0 && earliest.unix_seconds <= unix_seconds))
    return;
  earliest.file = file;
  earliest.unix_seconds = unix_seconds;
}

// The earliest expiry on the path from `certificate` to its root; 0: `bundle` lacks its issuer. A renewed authority replaces
// its older certificate.
int64_t expiry_of_issuers(const std::string& certificate, const CertificateList& bundle) {
  constexpr int kLongestPath = 10;
  int64_t earliest = 0;
  const std::string* child = &certificate;
  for (int depth = 0; depth < kLongestPath && !net::is_root(*child); ++depth) {
    const std::string* newest = nullptr;
    for (const std::string& each : bundle)
      if (net::has_issued(each, *child) &&
          (newest == nullptr || expiry_of(each) > expiry_of(*newest)))
        newest = &each;
    if (newest == nullptr) break;
    child = newest;
    if (const int64_t expiry = expiry_of(*child); earliest == 0 || expiry < earliest)
      earliest = expiry;
  }
  return earliest;
}

}  // namespace

void add_expiries(const TlsOptions& tls, const std::string& owner,
                  std::vector<CertificateExpiry>& expiries) {
  CertificateExpiry own{"The certificate of " + owner, {}};
  CertificateExpiry intermediate{"An intermediate certificate of " + owner, {}};
  CertificateExpiry authority{"A certificate authority of " + owner, {}};
  const CertificateList authorities = read_certificate_list(tls.ca_file);
  for (const TlsCertificate& files : tls.certificates) {
    const CertificateList chain = read_certificate_list(files.cert_file);
    for (const std::string& each : chain) {
      keep_earlier(&each == chain.data() ? own : intermediate, files.cert_file, expiry_of(each));
      keep_earlier(authority, tls.ca_file, expiry_of_issuers(each, authorities));
    }
    if (chain.size() == 1)
      keep_earlier(intermediate, tls.chain_file,
                   expiry_of_issuers(chain[0], read_certificate_list(tls.chain_file)));
  }
  if (tls.verify || tls.verify_optional) {
    int64_t last = 0;
    for (const std::string& each : authorities) last = std::max(last, expiry_of(each));
    keep_earlier(authority, tls.ca_file, last);
  }
  for (CertificateExpiry* const each : {&own, &intermediate, &authority})
    if (each->unix_seconds != 0) expiries.push_back(std::move(*each));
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

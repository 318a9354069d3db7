// Proves that each TLS library finds the same names in a certificate, and refuses broken ones.
#include "transport/tls/tls_certificate.h"

#include <doctest/doctest.h>
#include <openssl/x509v3.h>

#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "server/accounts/certificate_names.h"
#include "tests/support/tls_client.h"

namespace tls_certificate_test {
namespace {

using namespace std::string_view_literals;
using pipit::CertificateNames;
using pipit::DistinguishedName;
using Texts = std::vector<std::string>;

struct Entry {
  const char* type;
  std::string_view value;
  int tag = V_ASN1_UTF8STRING;
  bool joined = false;  // to the entry before it
};

std::string certificate(std::initializer_list<Entry> subject, const char* alt_names = nullptr) {
  const pipit::test::Issued made = pipit::test::issue({});
  X509* const x509 = made.certificate.get();
  X509_NAME* const name = X509_NAME_new();
  for (const Entry& entry : subject)
    REQUIRE(X509_NAME_add_entry_by_txt(name, entry.type, entry.tag,
                                       reinterpret_cast<const unsigned char*>(entry.value.data()),
                                       static_cast<int>(entry.value.size()), -1,
                                       entry.joined ? -1 : 0) == 1);
  X509_set_subject_name(x509, name);
  X509_NAME_free(name);
  X509_EXTENSION_free(X509_delete_ext(x509, X509_get_ext_by_NID(x509, NID_subject_alt_name, -1)));
  if (alt_names != nullptr) {
    X509_EXTENSION* const extension =
        X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, alt_names);
    REQUIRE(X509_add_ext(x509, extension, -1) == 1);
    X509_EXTENSION_free(extension);
  }
  REQUIRE(X509_sign(x509, made.key.get(), EVP_sha256()) > 0);
  return made.certificate_der();
}

CertificateNames names_of(std::initializer_list<Entry> subject, const char* alt_names = nullptr) {
  return CertificateNames::read(certificate(subject, alt_names)).value();
}

TEST_CASE("alternative names are listed by kind, also without a subject") {
  const CertificateNames names =
      names_of({}, "critical,DNS:a.org,email:ann@a.org,IP:127.0.0.1,URI:spiffe://a/b,DNS:b.org");
  CHECK(names.emails == Texts{"ann@a.org"});
  CHECK(names.dns_names == Texts{"a.org", "b.org"});
  CHECK(names.uris == Texts{"spiffe://a/b"});
  CHECK(names.subject_texts == Texts{""});
}

TEST_CASE("a subject keeps its order and its joined attributes") {
  const CertificateNames names = names_of({{"DC", "org", V_ASN1_IA5STRING},
                                           {"O", "Acme, Inc.", V_ASN1_PRINTABLESTRING},
                                           {"OU", "Dev"},
                                           {"CN", "hal", V_ASN1_UTF8STRING, true}});
  CHECK(names.subject == DistinguishedName::parse("CN=hal+OU=Dev,O=Acme\\, Inc.,DC=org"));
  CHECK(DistinguishedName::parse("CN=hal,O=Acme, ") == DistinguishedName::parse("CN=hal,O=Acme"));
  for (const char* text : {",", "CN=hal,,", "CN=hal+", "CN=hal,O"})
    CHECK(!DistinguishedName::parse(text));
  CHECK(names.subject != DistinguishedName::parse("CN=hal,OU=Dev,O=Acme\\, Inc.,DC=org"));
  CHECK(names.subject_texts ==
        Texts{"CN=hal,OU=Dev,O=Acme\\, Inc.,DC=org", "CN=hal,OU=Dev,O=Acme\\, Inc."});
  CHECK(names.dns_names.empty());
}

TEST_CASE("values are read to their end, and UTF-16 becomes UTF-8") {
  CHECK(names_of({{"CN", "ann\0x"sv}}).subject == DistinguishedName::parse("CN=ann\\00x"));
  CHECK(names_of({{"CN", "\0a\0\xe4\x20\xac"sv, V_ASN1_BMPSTRING}}).subject_texts ==
        Texts{"CN=aä€"});
}

TEST_CASE("a subject with an unknown attribute or encoding equals no distinguished name") {
  for (const Entry& other :
       {Entry{"1.2.3.4", "x"}, Entry{"O", "\0\0\0x"sv, V_ASN1_UNIVERSALSTRING}}) {
    const CertificateNames names = names_of({other, {"CN", "ann"}});
    CHECK_FALSE(names.subject);
    CHECK(names.subject_texts == Texts{"CN=ann"});
  }
}

TEST_CASE("a certificate that is cut short has no names") {
  const std::string der = certificate({{"CN", "ann"}}, "DNS:a.org");
  CHECK(pipit::net::parse_certificate_fields(der));
  for (size_t size = 0; size < der.size(); ++size)
    CHECK_FALSE(pipit::net::parse_certificate_fields(der.substr(0, size)));
}

}  // namespace
}  // namespace tls_certificate_test

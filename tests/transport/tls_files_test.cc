// Proves which files of certificates and keys a TlsContext takes, as people bring them, and what it says of
// others.
#include <doctest/doctest.h>

#include <openssl/pem.h>

#include <string>

#include "tests/transport/tls_pair.h"
#include "transport/tls/tls_context.h"

namespace tls_files_test {

using namespace pipit::net;
using pipit::TlsOptions;
using pipit::test::issue;
using pipit::test::Issued;

namespace {

bool contains(std::string_view text, std::string_view part) {
  return text.find(part) != std::string_view::npos;
}

// Empty: it can be loaded.
std::string fault(const TlsOptions& options) {
  auto loaded = TlsContext::load(options);
  return loaded.ok() ? std::string() : loaded.error().text;
}

template <class Write, class Object>
std::string text_of(Write write, const Object& object) {
  BIO* const bio = BIO_new(BIO_s_mem());
  CHECK(write(bio, object) == 1);
  char* data = nullptr;
  const long size = BIO_get_mem_data(bio, &data);
  std::string text(data, static_cast<size_t>(size));
  BIO_free(bio);
  return text;
}

// As older tools write it: "RSA PRIVATE KEY", "EC PRIVATE KEY".
std::string old_key(const Issued& issued) {
  return text_of(
      [](BIO* bio, EVP_PKEY* key) {
        return PEM_write_bio_PrivateKey_traditional(bio, key, nullptr, nullptr, 0, nullptr,
                                                    nullptr);
      },
      issued.key.get());
}

std::string with_windows_lines(std::string text) {
  for (size_t i = 0; (i = text.find('\n', i)) != std::string::npos; i += 2) text.insert(i, 1, '\r');
  return text;
}

}  // namespace

TEST_CASE("PEM text takes the place of each file, and no error shows it") {
  const Issued authority = issue({.name = "authority"}), own = issue({.issuer = &authority});
  const std::string key = own.key_pem(), secret = key.substr(key.find('\n') + 1, 64);
  TlsOptions options{.certificates = {{own.certificate_pem(), key}},
                     .ca_file = authority.certificate_pem(),
                     .verify = true,
                     .chain_file = authority.certificate_pem()};
  CHECK(fault(options) == "");
  TlsContext::ClientOptions client;
  client.policy.certificates = options.certificates;
  CHECK(TlsContext::load_client(options.ca_file, client).ok());
  CHECK(contains(TlsContext::load_client(key).error().text, "(PEM text)"));
  for (std::string* const field :
       {&options.certificates[0].cert_file, &options.certificates[0].key_file, &options.ca_file}) {
    const std::string valid = *field;
    for (const std::string& damaged : {key.substr(0, 120), key.substr(20), secret}) {
      *field = damaged;
      CHECK(contains(fault(options), " text"));
      CHECK_FALSE(contains(fault(options), secret));
    }
    *field = valid;
  }
}

TEST_CASE("certificates and keys load as people bring them") {
  TlsFiles files;
  const Issued ec = issue({.issuer = &files.authority});
  const Issued rsa = issue({.issuer = &files.authority, .rsa = true});
  const auto write = [&](const char* name, const std::string& text) {
    return files.dir.write(name, text).string();
  };
  const auto loads = [&](const std::string& certificate, const std::string& key) {
    TlsOptions options;
    options.certificates.push_back({write("c", certificate), write("k", key)});
    return fault(options);
  };
  const std::string parameters =
      "-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n";
  const std::string mark = "\xef\xbb\xbf", pem = ec.certificate_pem(), key = ec.key_pem();
  CHECK(loads(pem, key) == "");
  CHECK(loads(mark + with_windows_lines(pem), mark + with_windows_lines(key)) == "");  // Notepad
  CHECK(loads("subject=CN = localhost\n" + pem + "\n\n", "Bag Attributes\n" + key) == "");
  CHECK(loads(pem + files.authority.certificate_pem(), parameters + old_key(ec)) == "");
  CHECK(loads(key + pem, pem + key) == "");
  CHECK(loads(rsa.certificate_pem(), rsa.key_pem()) == "");
  CHECK(loads(rsa.certificate_pem(), old_key(rsa)) == "");
  CHECK(loads(text_of(i2d_X509_bio, rsa.certificate.get()),
              text_of(i2d_PrivateKey_bio, rsa.key.get())) == "");  // DER

  CHECK(contains(loads("", key), "TLS certificate"));
  CHECK(contains(loads(pem + "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", key),
                 "not every certificate in it can be read"));
  CHECK(contains(loads(pem, pem), "TLS key"));
  CHECK(contains(loads(pem, text_of(
                                [](BIO* bio, EVP_PKEY* own) {
                                  return PEM_write_bio_PKCS8PrivateKey(
                                      bio, own, EVP_aes_128_cbc(), "secret", 6, nullptr, nullptr);
                                },
                                ec.key.get())),
                 "TLS key"));
}

TEST_CASE("a file that is cut off is refused, unless it ends between two blocks") {
  TlsFiles files;
  const Issued own = issue({.issuer = &files.authority});
  const std::string first = own.certificate_pem(),
                    chain = first + files.authority.certificate_pem();
  TlsOptions options{
      .certificates = {{chain, own.key_pem()}}, .ca_file = chain, .chain_file = chain};
  for (std::string* const field : {&options.certificates[0].cert_file, &options.ca_file}) {
    for (const size_t size : {first.size() + 1, first.size() + 11, first.size() + 20,
                              first.size() + 100, chain.size() - 20, chain.size() - 2}) {
      CAPTURE(size);
      *field = files.dir.write("cut", chain.substr(0, size)).string();
      CHECK(contains(fault(options), *field + ": it is cut off"));
    }
    *field = chain.substr(0, first.size() + 100) + "\n" + own.key_pem();
    CHECK(contains(fault(options), "it is cut off"));
    for (const size_t size : {first.size() - 1, first.size(), chain.size() - 1}) {
      *field = chain.substr(0, size);
      CHECK(fault(options) == "");
    }
  }
  options.certificates[0].cert_file = first;
  options.chain_file = chain.substr(0, chain.size() - 100);
  CHECK(contains(fault(options), "TLS chain_file (PEM text): it is cut off"));
}

TEST_CASE("a chain is sent whole") {
  TlsLoop loop;
  TlsFiles files;
  const Issued between = issue({.name = "between", .issuer = &files.authority, .authority = true});
  const Issued own = issue({.issuer = &between});
  TlsOptions options;
  options.certificates.push_back(
      {files.dir.write("c", own.certificate_pem() + between.certificate_pem()).string(),
       files.dir.write("k", own.key_pem()).string()});
  TlsPair pair(loop, load(options), {.authority = &files.authority, .server_name = "localhost"});
  pair.exchange();
  CHECK(pair.opens == 1);
  CHECK_FALSE(pair.client.failed());
}

TEST_CASE("Ed25519 certificates work with OpenSSL; mbed TLS names the file") {
  TlsLoop loop;
  TlsFiles files;
  TlsOptions options;
  options.certificates.push_back(
      files.write(issue({.issuer = &files.authority, .curve = "ED25519"})));
  if (!tls_library().starts_with("OpenSSL")) {
    CHECK(contains(fault(options), options.certificates[0].cert_file));
    return;
  }
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    TlsPair pair(
        loop, load(options),
        {.max_version = version, .authority = &files.authority, .server_name = "localhost"});
    pair.exchange();
    CHECK(pair.opens == 1);
  }
}

TEST_CASE("of a list of authorities those are left out that cannot be read") {
  TlsFiles files;
  const std::string unknown = "-----BEGIN CERTIFICATE-----\nMAMCAQA=\n-----END CERTIFICATE-----\n";
  const std::string known = files.authority.certificate_pem();
  TlsOptions options = files.options();
  options.verify = true;
  options.ca_file = files.dir.write("some", unknown + known + unknown).string();
  CHECK(fault(options).empty());
  CHECK(TlsContext::load_client(options.ca_file).ok());
  options.ca_file = files.dir.write("none", unknown).string();
  CHECK(contains(fault(options), options.ca_file));
  CHECK_FALSE(TlsContext::load_client(options.ca_file).ok());
  options.ca_file.clear();
  options.verify = false;
  options.certificates[0].cert_file = files.dir.write("own", known + unknown).string();
  CHECK_FALSE(fault(options).empty());
}

TEST_CASE("files that are missing, broken or of another key are named") {
  TlsFiles files;
  const TlsOptions good = files.options();
  CHECK(fault(good).empty());
  CHECK(contains(fault({}), "cert_file"));
  TlsOptions bad = good;
  bad.certificates[0].cert_file = "/nowhere/cert.pem";
  CHECK(contains(fault(bad), "/nowhere/cert.pem"));
  bad = good;
  bad.certificates[0].key_file = "";
  CHECK(contains(fault(bad), "key_file"));
  bad.certificates[0].key_file = files.dir.write("junk", "no key").string();
  CHECK(contains(fault(bad), "junk"));
  bad.certificates[0].key_file = files.options().certificates[0].key_file;
  CHECK(contains(fault(bad), "does not belong"));
  // As `openssl ecparam -name secp256k1` makes them: nobody could connect.
  bad.certificates = {files.write(issue({.issuer = &files.authority, .curve = "secp256k1"}))};
  CHECK(contains(fault(bad), "curve secp256k1"));
  bad = good;
  bad.verify = true;
  CHECK(contains(fault(bad), "ca_file"));
  bad.ca_file = "/nowhere/ca.pem";
  CHECK(contains(fault(bad), "/nowhere/ca.pem"));
  bad = good;
  bad.pinned_certs = {"zz"};
  CHECK(contains(fault(bad), "pinned_certs"));
}

}  // namespace tls_files_test

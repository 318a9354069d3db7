// The subject of a certificate as text, in the forms that Mosquitto takes for the name of a user. Pure.
#pragma once
#include <string>

#include "transport/tls/tls_certificate.h"

namespace pipit {

// The bytes of the first common name. Empty: there is none, or it contains a zero byte.
std::string common_name_of(const net::CertificateFields& certificate);

// As `openssl x509 -subject -nameopt RFC2253` prints it: "emailAddress=a@example.org,CN=lamp,O=Home". It has only visible
// ASCII characters and blanks. A rare type of attribute is written as numbers, even if OpenSSL has a name for it.
// Empty: the subject is, or it has a type of more than 64 bytes. mbed TLS has no function for this form.
std::string rfc2253_subject_of(const net::CertificateFields& certificate);

}  // namespace pipit

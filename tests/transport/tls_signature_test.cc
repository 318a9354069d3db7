// Proves the signatures of tokens with the examples of RFC 7515 (A.2, A.3), and that nothing near them
// is right.
#include "transport/tls/tls_signature.h"

#include <doctest/doctest.h>

#include <string>

#include "protocol/base64.h"

namespace tls_signature_test {

using namespace pipit::net;

namespace {

std::string decoded(std::string_view text) { return pipit::proto::base64url_decode(text).value(); }

const std::string kClaims =
    "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlf"
    "Q";

}  // namespace

TEST_CASE("RS256 takes the signature of RFC 7515 and no other") {
  const std::string n = decoded(
      "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-"
      "4qPCJrcS2mJPMEzP1Pt0Bm4d4"
      "QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-"
      "bSf63kpaSHSXndS5z5rexMdb"
      "BYUsLA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9kG4LT6_"
      "I5IhlJH7aGhyxXFvUK-D"
      "WNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ");
  const std::string e = decoded("AQAB"), data = "eyJhbGciOiJSUzI1NiJ9." + kClaims;
  const std::string signature = decoded(
      "cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7AAuHIm4Bh-0Qc_lF5YKt_"
      "O8W2Fp5ju"
      "jGbds9uJdbF9CUAr7t1dnZcAcQjbKBYNX4BAynRFdiuB--f_"
      "nZLgrnbyTyWzO75vRK5h6xBArLIARNPvkSjtQBMHlb1L07"
      "Qe7K0GarZRmB_eSN9383LcOLn6_dO--xi12jzDwusC-"
      "eOkHWEsqtFZESc6BfI7noOPqvhJ1phCnvWh6IeYI2w9QOYEUipU"
      "TI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrBp0igcN_IoypGlUPQGe77Rw");
  const auto key = parse_rs256_key(n, e);
  REQUIRE(key.get() != nullptr);
  CHECK(key->verify(data, signature));
  CHECK_FALSE(key->verify(data + "x", signature));
  CHECK_FALSE(key->verify(data, signature.substr(1)));
  CHECK_FALSE(key->verify(data, signature + "x"));
  CHECK_FALSE(key->verify(data, std::string(signature.size(), '\0')));
  CHECK_FALSE(key->verify(data, std::string(signature.size(), '\xff')));
  CHECK(key->verify(data, signature));  // failures leave the key usable
  CHECK(parse_rs256_key(n, "\x01").get() == nullptr);
  CHECK(parse_rs256_key("", "").get() == nullptr);
  // A key that is short enough to be factored proves nothing.
  CHECK(parse_rs256_key(n.substr(128), e).get() == nullptr);
  CHECK(parse_rs256_key(n.substr(0, 128), e).get() == nullptr);
}

TEST_CASE("ES256 takes the signature of RFC 7515 and no other") {
  const std::string x = decoded("f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU"),
                    y = decoded("x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"),
                    data = "eyJhbGciOiJFUzI1NiJ9." + kClaims;
  const std::string signature = decoded(
      "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q");
  const auto key = parse_es256_key(x, y);
  REQUIRE(key.get() != nullptr);
  CHECK(key->verify(data, signature));
  CHECK_FALSE(key->verify(data + "x", signature));
  CHECK_FALSE(key->verify(data, std::string(64, '\0')));
  CHECK_FALSE(key->verify(data, signature.substr(1)));
  CHECK(key->verify(data, signature));  // failures leave the key usable
  CHECK(parse_es256_key(y, x).get() == nullptr);
  CHECK(parse_es256_key(std::string(32, '\0'), std::string(32, '\0')).get() == nullptr);
  CHECK(parse_es256_key("", "").get() == nullptr);
}

}  // namespace tls_signature_test

// Proves which configured passwords count as hashes, and that those of Mosquitto are verified, with each TLS library.
#include "server/accounts/password_hash.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "pipit/options.h"
#include "server/accounts/auth.h"
#include "server/config/config.h"
#include "server/config/config_passwords.h"

namespace password_hash_test {
namespace {

using namespace pipit;

// mosquitto_passwd 2.0.11 made these from "s3cret".
const std::string kSha512 =
    "$6$9lr9V3tIQQ/9pVz9$DCepOtD+M9MXmzHVdO3tA9i4kcqG0mQ2tDbC71sE1XZEb0Zn3Jr+UjZI/"
    "bR+ernfigkxSW2KlXM8dtYF6Z9HZg==";
const std::string kSaltAndDigest =
    "$ESYqB0IsRRATDnIp$d1IMDiQujUUBqCYLG+b6o0iq3f1dClZHonRRsNp7/aCAf/JLU/P7RwPCEeYp/"
    "QQHY8YSWq8Nss0HylD4oiRGvw==";
const std::string kPbkdf2 = "$7$101" + kSaltAndDigest;

TEST_CASE("a hash of Mosquitto matches its password and nothing else") {
  for (const std::string& hash : {kSha512, kPbkdf2}) {
    CHECK(mosquitto_hash_error(hash).empty());
    CHECK(is_hashed({"joe", hash, ""}));
    CHECK(credentials_match({"joe", hash, ""}, {"joe", "s3cret", ""}));
    CHECK(credentials_match({"", "", hash}, {"", "", "s3cret"}));
    for (const std::string& wrong :
         std::vector<std::string>{hash, "", "s3cre", "s3cret ", {"s3cret\0", 7}})
      CHECK_FALSE(password_matches(hash, wrong));
  }
  CHECK_FALSE(password_matches("$7$102" + kSaltAndDigest, "s3cret"));
  CHECK(
      password_matches("$7$5000$fJZi2OVJUmf0RAwv$T/1hg1jGsePtAbMY6jiF025LweBkgkCI1GcgJtjitOklX/"
                       "FiMuZ6UvVB8OhGcLdI25nsxJFEX2nLBGYwYRuJgg==",
                       "pä:ß$"));
}

TEST_CASE("a malformed hash of Mosquitto is an error and matches nothing") {
  CHECK(mosquitto_hash_error("$7$1000000" + kSaltAndDigest).empty());
  for (const std::string& hash : std::vector<std::string>{
           "$7$0" + kSaltAndDigest, "$7$" + kSaltAndDigest, "$7$1000001" + kSaltAndDigest,
           "$7$4294967397" + kSaltAndDigest, kPbkdf2.substr(0, 60), "$7$101$$",
           "$6$c2FsdA==$c2hvcnQ=", "$6$!" + kSha512.substr(4)}) {
    CAPTURE(hash);
    CHECK_FALSE(mosquitto_hash_error(hash).empty());
    CHECK_FALSE(password_matches(hash, hash));
    CHECK_FALSE(password_matches(hash, "s3cret"));
  }
}

TEST_CASE("hashes of other programs count as plain text") {
  const std::string digest(86, 'x');
  for (const std::string& hash :
       std::vector<std::string>{"$6$saltsaltsaltsalt$" + digest, "$6$rounds=5000$salt$" + digest,
                                "$7$CU..../....salt$digest", "$5$salt$digest", "$y$j9T$salt$digest",
                                "$argon2id$v=19$m=65536,t=3,p=4$salt$digest"}) {
    CAPTURE(hash);
    CHECK(password_form(hash) == PasswordForm::unsupported_hash);
    CHECK(password_matches(hash, hash));
  }
  for (const char* plain : {"", "$", "$6", "$6$", "$money$", "secret"})
    CHECK(password_form(plain) == PasswordForm::plain);
}

TEST_CASE("the passwords of all blocks are validated") {
  Options options;
  options.authorization.users.resize(1);
  options.leafnodes.users.resize(1);
  for (std::string* field :
       {&options.authorization.password, &options.authorization.token,
        &options.authorization.users[0].password, &options.websocket.authorization.password,
        &options.mqtt.authorization.password, &options.leafnodes.users[0].password}) {
    ConfigFaults faults;
    for (const std::string& password :
         std::vector<std::string>{"$7$0" + kSaltAndDigest, "$5$salt$digest", kPbkdf2}) {
      *field = password;
      validate_passwords(options, faults);
    }
    CHECK(faults.errors.size() == 2);
    CHECK(faults.notices.empty());
  }
}

}  // namespace
}  // namespace password_hash_test

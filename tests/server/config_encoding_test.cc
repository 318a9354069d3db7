// Proves that a configuration is read alike however an editor has saved it, that what only looks like
// a quote or a blank is not taken for text, and that what cannot be read is refused with its cause.
#include "server/files/config_encoding.h"

#include <doctest/doctest.h>

#include "server/config/config.h"
#include "tests/support/temp_dir.h"

namespace config_encoding_test {

using namespace pipit;

namespace {

constexpr std::string_view kClean =
    "listen: \"127.0.0.1:-1\"\n# who may come in\nauthorization {\n  user: app, password: "
    "\"gr\xC3\xBCn \xF0\x9F\x8C\xB1\"\n}\nserver_tags: [ a, b ]\n";

std::string replaced(std::string_view text, std::string_view what, std::string_view by) {
  std::string out(text);
  for (size_t at = 0; (at = out.find(what, at)) != std::string::npos; at += by.size())
    out.replace(at, what.size(), by);
  return out;
}

std::string utf16(std::string_view text, bool little) {
  std::string out;
  const auto unit = [&](unsigned c) {
    const char high = static_cast<char>(c >> 8), low = static_cast<char>(c & 0xFF);
    out += little ? low : high;
    out += little ? high : low;
  };
  for (size_t i = 0; i < text.size();) {
    if (text.substr(i).starts_with("\xC3\xBC")) {
      unit(0xFC);
      i += 2;
    } else if (text.substr(i).starts_with("\xF0\x9F\x8C\xB1")) {
      unit(0xD83C);
      unit(0xDF31);
      i += 4;
    } else {
      unit(static_cast<unsigned char>(text[i++]));
    }
  }
  return out;
}

struct Read {
  Options options;
  ProcessOptions process;
  ConfigFaults faults;
};

Read read(std::string_view text) {
  Read r;
  parse_config_text(text, "f", r.options, r.process, r.faults);
  return r;
}

std::string error_of(std::string_view text) {
  const Read r = read(text);
  return r.faults.errors.size() == 1 ? r.faults.errors[0]
                                     : std::to_string(r.faults.errors.size()) + " errors";
}

std::string notice_of(std::string_view text) {
  const Read r = read(text);
  CHECK_MESSAGE(r.faults.errors.empty(), r.faults.errors[0]);
  return r.faults.notices.size() == 1 ? r.faults.notices[0]
                                      : std::to_string(r.faults.notices.size()) + " notices";
}

std::string password(std::string_view text) {
  const Read r = read(text);
  CHECK_MESSAGE(r.faults.errors.empty(), r.faults.errors[0]);
  return r.options.authorization.password;
}

}  // namespace

TEST_CASE("a configuration means the same however it was saved") {
  const std::string digest = read(kClean).options.config_digest;
  const std::string blanks =
      replaced(replaced(kClean, ": \"127", ":\xC2\xA0\"127"), "  user", "\xE3\x80\x80user");
  const test::TempDir dir;
  for (const std::string& text :
       {"\xEF\xBB\xBF" + std::string(kClean), "\xFF\xFE" + utf16(kClean, true),
        "\xFE\xFF" + utf16(kClean, false), replaced(kClean, "\n", "\r\n"),
        replaced(kClean, "\n", "\r"), "\xFF\xFE" + utf16(replaced(kClean, "\n", "\r\n"), true),
        blanks, "# first part\n\xEF\xBB\xBF" + std::string(kClean)}) {
    const Read r = read(text);
    CHECK_MESSAGE(r.faults.errors.empty(), r.faults.errors[0]);
    CHECK(r.faults.notices.empty());
    CHECK(r.options.authorization.password == "gr\xC3\xBCn \xF0\x9F\x8C\xB1");
    CHECK(r.options.config_digest == digest);
    // So does a file, and one that is included.
    Read whole;
    dir.write("part.conf", text);
    parse_config_file(dir.write("whole.conf", "include part.conf\n"), whole.options, whole.process,
                      whole.faults);
    CHECK(whole.faults.errors.empty());
    CHECK(whole.options.config_digest == digest);
  }
}

TEST_CASE("a blank is no part of a word, whichever blank it is") {
  for (const char* blank :
       {"\xC2\xA0", "\xE2\x80\xAF", "\xE3\x80\x80", "\xEF\xBB\xBF", "\xC2\x85", "\v"}) {
    const std::string b = blank;
    CHECK(password("authorization {\n" + b + "user" + b + ":" + b + "app\n password" + b +
                   "secret" + b + "\n}") == "secret");
    CHECK(error_of("server_name: one" + b + "two").starts_with("f:1:"));
  }
  CHECK(error_of("server_name: one\xC2\xA0two")
            .starts_with("f:1:19: Parse error: expected the end of the entry, found 't'"));
  CHECK(error_of("port: 1 \xC3\xBC")
            .starts_with("f:1:9: Parse error: expected the end of the entry, found '\xC3\xBC'"));
}

TEST_CASE("what cannot be seen is refused in a word, and told in a quoted text") {
  CHECK(error_of("server_name: a\xE2\x80\x8B") ==
        "f:1:15: Parse error: U+200B is an invisible character; remove it");
  CHECK(error_of("\xE2\x80\x8Bport: 1").starts_with("f:1:1: Parse error: U+200B"));
  CHECK(notice_of("server_name: \"a\xC2\xA0\"").starts_with("f:1:16: U+00A0 is part of the text"));
  CHECK(
      notice_of("server_name: 'a\xE2\x80\x8B'").starts_with("f:1:16: U+200B is part of the text"));
}

TEST_CASE("curly quotes do not quote") {
  const std::string said = " does not quote anything; write \" or ' instead";
  CHECK(error_of("server_name: \xE2\x80\x9Cone\xE2\x80\x9D") ==
        "f:1:14: Parse error: \xE2\x80\x9C" + said);
  CHECK(error_of("server_name: \xE2\x80\x98one\xE2\x80\x99") ==
        "f:1:14: Parse error: \xE2\x80\x98" + said);
  CHECK(error_of("server_name: one\xE2\x80\x9D") == "f:1:17: Parse error: \xE2\x80\x9D" + said);
  CHECK(error_of("\xE2\x80\x9Cport\xE2\x80\x9D: 1") == "f:1:1: Parse error: \xE2\x80\x9C" + said);
  CHECK(error_of("server_name: \"one\xE2\x80\x9D\n") ==
        "f:1:14: Parse error: string without its closing quote; \xE2\x80\x9D does not end it");
  CHECK(read("server_name: bob\xE2\x80\x99s").options.server_name == "bob\xE2\x80\x99s");
  CHECK(read("server_name: \"\xE2\x80\x9Cone\xE2\x80\x9D\"").options.server_name ==
        "\xE2\x80\x9Cone\xE2\x80\x9D");
}

TEST_CASE("what is no UTF-8 is refused where it would count, and harmless in a comment") {
  const std::string said =
      "the byte 0xFC is not UTF-8: the file is in another encoding, such as Windows-1252; save it "
      "as "
      "UTF-8";
  for (const char* text :
       {"server_name: \xFCn", "pid_file:    \xFCn", "log_file:  '\xFCn'", "log_file: \"g\xFC\""})
    CHECK(error_of(text) ==
          "f:1:" + std::string(text[0] == 'l' ? "13: " : "14: ") + "Parse error: " + said);
  CHECK(error_of("gr\xFCn: 1") == "f:1:3: Parse error: " + said);
  CHECK(error_of("a (\n\xFC\n)\n") == "f:2:1: Parse error: " + said);
  CHECK(read("# gr\xFCn\nport: 1 // \xFC\n").options.port == 1);
}

TEST_CASE("what is no text is refused as what it is") {
  using namespace std::string_view_literals;
  const std::string nul =
      "Parse error: the file contains a NUL byte; if it is UTF-16 without a byte-order mark, save "
      "it as UTF-8";
  CHECK(error_of("server_name: a\0b"sv) == "f:1:15: " + nul);
  for (const bool little : {true, false})
    for (const std::string_view text : {"port: 1\n"sv, "# a comment\nport: 1\n"sv})
      CHECK(error_of(utf16(text, little)).ends_with(nul));
  for (const std::string_view lone : {"\xFF\xFEp\0\x3C\xD8"sv, "\xFF\xFE\x3C\xDCp\0"sv})
    CHECK(error_of(lone) == "f:1:1: the file is UTF-16 and contains an unpaired surrogate");
  CHECK(error_of("\xFF\xFE\0\0p\0\0\0"sv) == "f:1:1: the file is UTF-32; save it as UTF-8");
  CHECK(error_of("\xFF\xFEp\0o"sv) ==
        "f:1:1: the file is UTF-16 and ends in the middle of a character");
  CHECK(error_of("\xFF\xFE\x3C\xD8p\0"sv) ==
        "f:1:1: the file is UTF-16 and contains an unpaired surrogate");
}

}  // namespace config_encoding_test

// The steps and checks that the scenes of failure_sweep.cc share.
#pragma once
#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/failure_scenes.h"

namespace pipit::sim {

using Texts = std::vector<std::string>;

inline bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}
inline bool has(const Texts& texts, const std::string& one) {
  return std::ranges::find(texts, one) != texts.end();
}
inline bool is_success(const std::string& answer) {
  return !answer.empty() && !has(answer, "\"error\"");
}
inline void must(const std::string& answer) {
  expect(is_success(answer), "refused on a sound disk: " + answer);
}

inline std::string joined(const Texts& texts) {
  std::string all;
  for (const std::string& each : texts) all += ' ' + each.substr(0, 12);
  return all;
}

inline Texts numbered(const std::string& stem, int count) {
  Texts all;
  for (int i = 1; i <= count; ++i) all.push_back(stem + std::to_string(i));
  return all;
}

// The stream takes the subjects that begin with its name.
inline std::string definition(const std::string& name, const std::string& more) {
  const bool is_copy = has(more, "\"mirror\"") || has(more, "\"sources\"");
  return R"({"name":")" + name + '"' + (is_copy ? "" : R"(,"subjects":[")" + name + R"(.>"])") +
         (more.empty() ? "" : ",") + more + '}';
}

inline void create(SimJetStream& server, const std::string& name, const std::string& more = {}) {
  must(server.api("STREAM.CREATE." + name, definition(name, more)));
}

inline std::string add_consumer(
    SimJetStream& server, const std::string& stream, const std::string& name,
    const std::string& more = R"("ack_policy":"explicit","ack_wait":2000000000)") {
  return server.api("CONSUMER.CREATE." + stream + '.' + name,
                    R"({"stream_name":")" + stream + R"(","config":{"durable_name":")" + name +
                        "\"," + more + "}}");
}

inline void fill(SimJetStream& server, const std::string& subject, const Texts& payloads) {
  for (const std::string& each : payloads) must(server.request(subject, each));
}

// Only on a sound disk.
inline Texts payloads(SimJetStream& server, const std::string& stream,
                      const std::string& subject = {}) {
  const js::SetupRef setup = server.stream(stream);
  expect(setup != nullptr, "the stream " + stream + " is gone");
  Texts all;
  for (const uint64_t seq : server.files().list(setup->id, {subject, {}}, 0, 1000).value())
    all.push_back(server.files().read(setup->id, seq).value().payload);
  return all;
}

inline void expect_payloads(SimJetStream& server, const std::string& stream, const Texts& wanted) {
  const Texts found = payloads(server, stream);
  expect(found == wanted, stream + " has" + joined(found) + " in place of" + joined(wanted));
}

template <class T>
NamedScene named(const char* name) {
  return {name, [] { return std::unique_ptr<Scene>(std::make_unique<T>()); }};
}

}  // namespace pipit::sim

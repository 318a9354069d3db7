// The server's client of JetStream knows an error by its code, and recognises the texts that the store and the memory budget write.
#include "protocol/jetstream/error_cause.h"

#include <doctest/doctest.h>

#include <string>

#include "jetstream/store/refusals.h"
#include "protocol/jetstream/api_errors.h"
#include "server/client/js_api/js_api_client.h"
#include "tests/server/small_broker.h"

namespace error_cause_test {

using namespace pipit;
using js::Cause;
using js::JsErr;

Result<void> refusal(JsErr code, std::string_view text) {
  js::ApiError error = js::api_error(code);
  error.description = text;
  std::string object;
  proto::JsonWriter json(object);
  js::write_api_error(json, error);
  const std::string body = "{\"error\":" + object + "}";
  const JsApiClient::Answer answer{{}, {}, {}, body};
  return result_of(&answer);
}

TEST_CASE("error cause: a code counts, whatever its description says") {
  for (const JsErr code : {JsErr::insufficient_resources, JsErr::account_resources_exceeded,
                           JsErr::storage_resources_exceeded, JsErr::memory_resources_exceeded})
    CHECK(is_lack_of_room(refusal(code, "other words")));
  CHECK(may_pass(refusal(JsErr::too_many_requests, "other words")));
  CHECK(refusal(JsErr::stream_not_found, "other words").error().code == Errc::not_found);
  CHECK(refusal(JsErr::not_enabled, "other words").error().code == Errc::not_built);
  CHECK(!may_pass(refusal(JsErr::wrong_last_msg_id, js::kFullDiskText)));
  CHECK(may_pass(result_of(nullptr)));
  CHECK(may_pass(no_jetstream()));
  CHECK(!may_pass({}));
}

TEST_CASE("error cause: the texts of the store and of the memory budget are recognised") {
  const auto of_store = [](std::string_view text) {
    return cause_of(refusal(JsErr::store_failed, text));
  };
  js::store::StreamSettings limits;
  limits.max_msgs = limits.max_bytes = 1;
  CHECK(of_store(js::store::admits(limits, 2, 1).error().text) == Cause::stream_limit);
  CHECK(of_store(js::store::admits(limits, 1, 2).error().text) == Cause::stream_limit);
  CHECK(of_store(js::store::refused_for_subject().text) == Cause::subject_limit);
  CHECK(of_store(js::store::no_such_message().text) == Cause::no_message);
  CHECK(of_store(js::kFullDiskText) == Cause::full_disk);
  CHECK(of_store("input/output error") == Cause::disk_error);
  CHECK(of_store("message too large") == Cause::other);
  pipit::test::SmallBroker small(1);
  CHECK(of_store(small.broker.memory.new_owner("A", "a store")->refuse(1)) == Cause::memory_limit);
}

}  // namespace error_cause_test

#include "protocol/jetstream/api_requests.h"

#include <initializer_list>
#include <utility>

#include "protocol/json_writer.h"

namespace pipit::js::api {
namespace {

// Joins the tokens up to the first empty one.
Request make(std::initializer_list<std::string_view> tokens, std::string_view body = {}) {
  Request request{{}, std::string(body)};
  for (const std::string_view token : tokens) {
    if (token.empty()) break;
    request.endpoint.append(request.endpoint.empty() ? "" : ".").append(token);
  }
  return request;
}

// A JSON object that leaves out the members that are not set.
class Body {
 public:
  Body() { json_.begin_object(); }
  template <class T>
  Body& add(std::string_view name, const T& value) {
    json_.field_if_set(name, value);
    return *this;
  }
  // `config`: a JSON object that becomes the last member; empty: none.
  std::string end(std::string_view config = {}) {
    if (!config.empty()) json_.key("config").raw(config);
    json_.end_object();
    return std::move(text_);
  }

 private:
  std::string text_;
  proto::JsonWriter json_{text_};
};

}  // namespace

Request create_stream(std::string_view stream, std::string_view config) {
  return make({"STREAM.CREATE", stream}, config);
}
Request update_stream(std::string_view stream, std::string_view config) {
  return make({"STREAM.UPDATE", stream}, config);
}
Request restore_stream(std::string_view stream, std::string_view config) {
  return make({"STREAM.RESTORE", stream}, Body().end(config));
}
Request stream_info(std::string_view stream) { return make({"STREAM.INFO", stream}); }
Request delete_stream(std::string_view stream) { return make({"STREAM.DELETE", stream}); }
Request list_streams(std::string_view subject, uint64_t offset) {
  return make({"STREAM.LIST"}, Body().add("offset", offset).add("subject", subject).end());
}
Request stream_names(uint64_t offset) {
  return make({"STREAM.NAMES"}, Body().add("offset", offset).end());
}
Request purge_stream(std::string_view stream, std::string_view filter, uint64_t before_seq,
                     uint64_t keep) {
  return make({"STREAM.PURGE", stream},
              Body().add("filter", filter).add("seq", before_seq).add("keep", keep).end());
}

std::string write_query(const MessageGetRequest& query) {
  return Body()
      .add("last_by_subj", query.last_by_subject)
      .add("next_by_subj", query.next_by_subject)
      .add("seq", query.seq)
      .add("start_time", query.start_time ? proto::format_rfc3339(*query.start_time) : "")
      .add("batch", query.batch)
      .add("max_bytes", query.max_bytes)
      .end();
}

Request get_message(std::string_view stream, const MessageGetRequest& query) {
  return make({"STREAM.MSG.GET", stream}, write_query(query));
}
Request direct_get(std::string_view stream, const MessageGetRequest& query) {
  return make({"DIRECT.GET", stream}, write_query(query));
}
Request direct_get_last(std::string_view stream, std::string_view subject) {
  return make({"DIRECT.GET", stream, subject});
}
Request delete_message(std::string_view stream, uint64_t seq, bool erase) {
  return make({"STREAM.MSG.DELETE", stream}, Body().add("seq", seq).add("no_erase", !erase).end());
}

Request create_consumer(const NewConsumer& consumer) {
  return make({"CONSUMER.CREATE", consumer.stream, consumer.name, consumer.filter},
              Body()
                  .add("stream_name", consumer.stream)
                  .add("action", consumer.action)
                  .end(consumer.config));
}
Request consumer_info(std::string_view stream, std::string_view consumer) {
  return make({"CONSUMER.INFO", stream, consumer});
}
Request reset_consumer(std::string_view stream, std::string_view consumer) {
  return make({"CONSUMER.RESET", stream, consumer});
}
Request delete_consumer(std::string_view stream, std::string_view consumer) {
  return make({"CONSUMER.DELETE", stream, consumer});
}
Request list_consumers(std::string_view stream, uint64_t offset) {
  return make({"CONSUMER.LIST", stream}, Body().add("offset", offset).end());
}
Request pull(std::string_view stream, std::string_view consumer, const PullRequest& request) {
  return make({"CONSUMER.MSG.NEXT", stream, consumer},
              Body()
                  .add("batch", request.batch)
                  .add("expires", request.expires_ns)
                  .add("no_wait", request.no_wait)
                  .add("max_bytes", request.max_bytes)
                  .add("idle_heartbeat", request.heartbeat_ns)
                  .end());
}

}  // namespace pipit::js::api

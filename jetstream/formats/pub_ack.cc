#include "jetstream/formats/pub_ack.h"

#include <algorithm>

#include "protocol/json_writer.h"
#include "protocol/writer.h"

namespace pipit::js {

PubAckWriter::PubAckWriter(std::string_view stream, std::string_view domain) : stream_(stream) {
  proto::JsonWriter json(text_);
  json.begin_object().field("stream", stream);
  if (!domain.empty()) json.field("domain", domain);
  text_ += ",\"seq\":";
  prefix_ = text_.size();
}

std::string_view PubAckWriter::success(uint64_t seq, std::string_view extra) {
  char digits[20];
  char* const end = proto::write_uint(digits, seq);
  text_.resize(prefix_ + static_cast<size_t>(end - digits) + extra.size() + 1);
  *proto::put_short(std::copy(digits, end, text_.data() + prefix_), extra) = '}';
  return text_;
}

std::string PubAckWriter::of_batch(std::string_view id, uint64_t count) {
  std::string text = ",\"batch\":";
  proto::JsonWriter(text).value(id);
  return text + ",\"count\":" + std::to_string(count);
}

std::string_view PubAckWriter::error(const ApiError& error) {
  error_.clear();
  proto::JsonWriter json(error_);
  json.begin_object().key("error");
  write_api_error(json, error);
  json.field("stream", stream_).field("seq", 0);
  json.end_object();
  return error_;
}

}  // namespace pipit::js

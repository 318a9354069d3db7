// Typed calls in a library without JetStream: each says so.
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/key_value.h"

namespace pipit {
namespace {

using Text = std::string_view;
using std::chrono::milliseconds, std::chrono::nanoseconds, std::chrono::seconds;

Error left_out(const char* where) {
  return {Errc::not_built, 0, where, "this library was built without JetStream"};
}

}  // namespace

// The value of the Result, the call, and the types of its parameters.
#define PIPIT_ABSENT(T, call, ...) \
  Result<T> call(__VA_ARGS__) noexcept { return left_out(#call); }

PIPIT_ABSENT(void, JetStream::publish, Text, Text, const PublishOptions&, OnResult<PubAck>)
PIPIT_ABSENT(void, JetStream::publish, Text, Payload&&, const PublishOptions&, OnResult<PubAck>)
PIPIT_ABSENT(std::vector<Message>, JetStream::fetch, Text, Text, size_t, milliseconds)
PIPIT_ABSENT(void, JetStream::fetch, Text, Text, size_t, milliseconds,
             OnResult<std::vector<Message>>)
PIPIT_ABSENT(Message, JetStream::next, Text, Text, milliseconds)
PIPIT_ABSENT(void, JetStream::next, Text, Text, milliseconds, OnResult<Message>)
PIPIT_ABSENT(Subscription, JetStream::consume, Text, Text, Callback<void(const MessageView&)>,
             Callback<void(const Error&)>)
PIPIT_ABSENT(Subscription, JetStream::consume, Text, Text, ConsumeOptions,
             Callback<void(const MessageView&)>)
PIPIT_ABSENT(void, JetStream::ack, const MessageView&)
PIPIT_ABSENT(void, JetStream::ack_and_wait, const MessageView&, OnResult<void>)
PIPIT_ABSENT(void, JetStream::nak, const MessageView&, nanoseconds)
PIPIT_ABSENT(void, JetStream::give_back, const MessageView&)
PIPIT_ABSENT(void, JetStream::in_progress, const MessageView&)
PIPIT_ABSENT(void, JetStream::term, const MessageView&, Text)
PIPIT_ABSENT(DeliveryInfo, JetStream::delivery, const MessageView&)
PIPIT_ABSENT(void, JetStream::message, Text, uint64_t, OnResult<StoredMessage>)
PIPIT_ABSENT(void, JetStream::last_message, Text, Text, OnResult<StoredMessage>)
PIPIT_ABSENT(void, JetStream::delete_message, Text, uint64_t, OnResult<void>)
PIPIT_ABSENT(void, JetStream::replay, Text, Text, Text, const ReplayOptions&, OnResult<Replayed>)
PIPIT_ABSENT(void, JetStream::create_stream, const StreamConfig&, OnResult<StreamInfo>)
PIPIT_ABSENT(void, JetStream::update_stream, const StreamConfig&, OnResult<StreamInfo>)
PIPIT_ABSENT(void, JetStream::create_or_update_stream, const StreamConfig&, OnResult<StreamInfo>)
PIPIT_ABSENT(void, JetStream::stream, Text, OnResult<StreamInfo>)
PIPIT_ABSENT(void, JetStream::streams, Text, OnResult<std::vector<StreamInfo>>)
PIPIT_ABSENT(void, JetStream::delete_stream, Text, OnResult<void>)
PIPIT_ABSENT(void, JetStream::purge, Text, const PurgeOptions&, OnResult<uint64_t>)
PIPIT_ABSENT(void, JetStream::create_consumer, Text, const ConsumerConfig&, OnResult<ConsumerInfo>)
PIPIT_ABSENT(void, JetStream::update_consumer, Text, const ConsumerConfig&, OnResult<ConsumerInfo>)
PIPIT_ABSENT(void, JetStream::consumer, Text, Text, OnResult<ConsumerInfo>)
PIPIT_ABSENT(void, JetStream::consumers, Text, OnResult<std::vector<ConsumerInfo>>)
PIPIT_ABSENT(void, JetStream::delete_consumer, Text, Text, OnResult<void>)

PIPIT_ABSENT(void, KeyValue::create_bucket, JetStream&, const BucketConfig&, OnResult<KeyValue>)
PIPIT_ABSENT(void, KeyValue::create_or_update_bucket, JetStream&, const BucketConfig&,
             OnResult<KeyValue>)
PIPIT_ABSENT(void, KeyValue::open, JetStream&, Text, OnResult<KeyValue>)
PIPIT_ABSENT(void, KeyValue::delete_bucket, JetStream&, Text, OnResult<void>)
PIPIT_ABSENT(void, KeyValue::buckets, JetStream&, OnResult<std::vector<std::string>>)
PIPIT_ABSENT(void, KeyValue::info, OnResult<BucketInfo>)
PIPIT_ABSENT(void, KeyValue::get, Text, OnResult<KeyValueEntry>)
PIPIT_ABSENT(void, KeyValue::get, Text, uint64_t, OnResult<KeyValueEntry>)
PIPIT_ABSENT(void, KeyValue::put, Text, Text, OnResult<uint64_t>)
PIPIT_ABSENT(void, KeyValue::create, Text, Text, seconds, OnResult<uint64_t>)
PIPIT_ABSENT(void, KeyValue::update, Text, Text, uint64_t, OnResult<uint64_t>)
PIPIT_ABSENT(void, KeyValue::erase, Text, uint64_t, OnResult<uint64_t>)
PIPIT_ABSENT(void, KeyValue::purge, Text, uint64_t, OnResult<uint64_t>)
PIPIT_ABSENT(void, KeyValue::keys, Text, OnResult<std::vector<std::string>>)
PIPIT_ABSENT(void, KeyValue::history, Text, OnResult<std::vector<KeyValueEntry>>)
PIPIT_ABSENT(Subscription, KeyValue::watch, WatchOptions, Callback<void(const KeyValueEntry&)>)
PIPIT_ABSENT(void, KeyValue::watch, WatchOptions, Callback<void(const KeyValueEntry&)>,
             OnResult<Subscription>)

#undef PIPIT_ABSENT

}  // namespace pipit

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

Error left_out(const char* where) {
  return {Errc::not_built, 0, where, "this library was built without JetStream"};
}

}  // namespace

JetStream::JetStream(const Client& client, std::chrono::milliseconds timeout)
    : link_(client.link_), timeout_(timeout) {}

Result<PubAck> JetStream::publish(std::string_view, std::string_view,
                                  const PublishOptions&) noexcept {
  return left_out("JetStream::publish");
}
Result<void> JetStream::publish(std::string_view, std::string_view, const PublishOptions&,
                                OnPubAck) noexcept {
  return left_out("JetStream::publish");
}
Result<PubAck> JetStream::publish(std::string_view, Payload&&, const PublishOptions&) noexcept {
  return left_out("JetStream::publish");
}
Result<void> JetStream::publish(std::string_view, Payload&&, const PublishOptions&,
                                OnPubAck) noexcept {
  return left_out("JetStream::publish");
}
Result<std::vector<Message>> JetStream::fetch(std::string_view, std::string_view, size_t,
                                              std::chrono::milliseconds) noexcept {
  return left_out("JetStream::fetch");
}
Result<Message> JetStream::next(std::string_view, std::string_view,
                                std::chrono::milliseconds) noexcept {
  return left_out("JetStream::next");
}
Result<Subscription> JetStream::consume(std::string_view, std::string_view, Client::OnMessage,
                                        OnEnd) noexcept {
  return left_out("JetStream::consume");
}
Result<Subscription> JetStream::consume(std::string_view, std::string_view, ConsumeOptions,
                                        Client::OnMessage) noexcept {
  return left_out("JetStream::consume");
}
Result<void> JetStream::ack(const MessageView&) noexcept { return left_out("JetStream::ack"); }
Result<void> JetStream::ack_and_wait(const MessageView&) noexcept {
  return left_out("JetStream::ack_and_wait");
}
Result<void> JetStream::nak(const MessageView&, std::chrono::nanoseconds) noexcept {
  return left_out("JetStream::nak");
}
Result<void> JetStream::in_progress(const MessageView&) noexcept {
  return left_out("JetStream::in_progress");
}
Result<void> JetStream::term(const MessageView&, std::string_view) noexcept {
  return left_out("JetStream::term");
}
Result<DeliveryInfo> JetStream::delivery(const MessageView&) noexcept {
  return left_out("JetStream::delivery");
}
Result<StoredMessage> JetStream::message(std::string_view, uint64_t) noexcept {
  return left_out("JetStream::message");
}
Result<StoredMessage> JetStream::last_message(std::string_view, std::string_view) noexcept {
  return left_out("JetStream::last_message");
}
Result<void> JetStream::delete_message(std::string_view, uint64_t) noexcept {
  return left_out("JetStream::delete_message");
}
Result<StreamInfo> JetStream::create_stream(const StreamConfig&) noexcept {
  return left_out("JetStream::create_stream");
}
Result<void> JetStream::create_stream(const StreamConfig&, OnStream) noexcept {
  return left_out("JetStream::create_stream");
}
Result<StreamInfo> JetStream::update_stream(const StreamConfig&) noexcept {
  return left_out("JetStream::update_stream");
}
Result<StreamInfo> JetStream::stream(std::string_view) noexcept {
  return left_out("JetStream::stream");
}
Result<std::vector<StreamInfo>> JetStream::streams(std::string_view) noexcept {
  return left_out("JetStream::streams");
}
Result<void> JetStream::delete_stream(std::string_view) noexcept {
  return left_out("JetStream::delete_stream");
}
Result<uint64_t> JetStream::purge(std::string_view, const PurgeOptions&) noexcept {
  return left_out("JetStream::purge");
}
Result<ConsumerInfo> JetStream::create_consumer(std::string_view, const ConsumerConfig&) noexcept {
  return left_out("JetStream::create_consumer");
}
Result<void> JetStream::create_consumer(std::string_view, const ConsumerConfig&,
                                        OnConsumer) noexcept {
  return left_out("JetStream::create_consumer");
}
Result<ConsumerInfo> JetStream::update_consumer(std::string_view, const ConsumerConfig&) noexcept {
  return left_out("JetStream::update_consumer");
}
Result<ConsumerInfo> JetStream::consumer(std::string_view, std::string_view) noexcept {
  return left_out("JetStream::consumer");
}
Result<std::vector<ConsumerInfo>> JetStream::consumers(std::string_view) noexcept {
  return left_out("JetStream::consumers");
}
Result<void> JetStream::delete_consumer(std::string_view, std::string_view) noexcept {
  return left_out("JetStream::delete_consumer");
}

Result<KeyValue> KeyValue::create_bucket(JetStream&, const BucketConfig&) noexcept {
  return left_out("KeyValue::create_bucket");
}
Result<void> KeyValue::create_bucket(JetStream&, const BucketConfig&, OnBucket) noexcept {
  return left_out("KeyValue::create_bucket");
}
Result<KeyValue> KeyValue::open(JetStream&, std::string_view) noexcept {
  return left_out("KeyValue::open");
}
Result<void> KeyValue::open(JetStream&, std::string_view, OnBucket) noexcept {
  return left_out("KeyValue::open");
}
Result<void> KeyValue::delete_bucket(JetStream&, std::string_view) noexcept {
  return left_out("KeyValue::delete_bucket");
}
Result<std::vector<std::string>> KeyValue::buckets(JetStream&) noexcept {
  return left_out("KeyValue::buckets");
}
Result<BucketInfo> KeyValue::info() noexcept { return left_out("KeyValue::info"); }
Result<KeyValueEntry> KeyValue::get(std::string_view) noexcept { return left_out("KeyValue::get"); }
Result<void> KeyValue::get(std::string_view, OnValue) noexcept { return left_out("KeyValue::get"); }
Result<KeyValueEntry> KeyValue::get(std::string_view, uint64_t) noexcept {
  return left_out("KeyValue::get");
}
Result<uint64_t> KeyValue::put(std::string_view, std::string_view) noexcept {
  return left_out("KeyValue::put");
}
Result<void> KeyValue::put(std::string_view, std::string_view, OnRevision) noexcept {
  return left_out("KeyValue::put");
}
Result<uint64_t> KeyValue::create(std::string_view, std::string_view,
                                  std::chrono::seconds) noexcept {
  return left_out("KeyValue::create");
}
Result<void> KeyValue::create(std::string_view, std::string_view, std::chrono::seconds,
                              OnRevision) noexcept {
  return left_out("KeyValue::create");
}
Result<uint64_t> KeyValue::update(std::string_view, std::string_view, uint64_t) noexcept {
  return left_out("KeyValue::update");
}
Result<void> KeyValue::update(std::string_view, std::string_view, uint64_t, OnRevision) noexcept {
  return left_out("KeyValue::update");
}
Result<uint64_t> KeyValue::erase(std::string_view, uint64_t) noexcept {
  return left_out("KeyValue::erase");
}
Result<void> KeyValue::erase(std::string_view, uint64_t, OnRevision) noexcept {
  return left_out("KeyValue::erase");
}
Result<uint64_t> KeyValue::purge(std::string_view, uint64_t) noexcept {
  return left_out("KeyValue::purge");
}
Result<std::vector<std::string>> KeyValue::keys(std::string_view) noexcept {
  return left_out("KeyValue::keys");
}
Result<std::vector<KeyValueEntry>> KeyValue::history(std::string_view) noexcept {
  return left_out("KeyValue::history");
}
Result<Subscription> KeyValue::watch(WatchOptions, OnEntry) noexcept {
  return left_out("KeyValue::watch");
}

Result<void> JetStream::fetch(std::string_view, std::string_view, size_t, std::chrono::milliseconds,
                              OnMessages) noexcept {
  return left_out("JetStream::fetch");
}
Result<void> JetStream::delete_message(std::string_view, uint64_t, OnDone) noexcept {
  return left_out("JetStream::delete_message");
}
Result<void> JetStream::update_stream(const StreamConfig&, OnStream) noexcept {
  return left_out("JetStream::update_stream");
}
Result<StreamInfo> JetStream::create_or_update_stream(const StreamConfig&) noexcept {
  return left_out("JetStream::create_or_update_stream");
}
Result<void> JetStream::create_or_update_stream(const StreamConfig&, OnStream) noexcept {
  return left_out("JetStream::create_or_update_stream");
}
Result<void> JetStream::stream(std::string_view, OnStream) noexcept {
  return left_out("JetStream::stream");
}
Result<void> JetStream::delete_stream(std::string_view, OnDone) noexcept {
  return left_out("JetStream::delete_stream");
}
Result<void> JetStream::purge(std::string_view, const PurgeOptions&, OnCount) noexcept {
  return left_out("JetStream::purge");
}
Result<void> JetStream::delete_consumer(std::string_view, std::string_view, OnDone) noexcept {
  return left_out("JetStream::delete_consumer");
}
Result<KeyValue> KeyValue::create_or_update_bucket(JetStream&, const BucketConfig&) noexcept {
  return left_out("KeyValue::create_or_update_bucket");
}
Result<void> KeyValue::create_or_update_bucket(JetStream&, const BucketConfig&, OnBucket) noexcept {
  return left_out("KeyValue::create_or_update_bucket");
}
Result<void> KeyValue::delete_bucket(JetStream&, std::string_view, JetStream::OnDone) noexcept {
  return left_out("KeyValue::delete_bucket");
}
Result<void> KeyValue::purge(std::string_view, uint64_t, OnRevision) noexcept {
  return left_out("KeyValue::purge");
}
Result<void> KeyValue::keys(std::string_view, OnKeys) noexcept {
  return left_out("KeyValue::keys");
}
Result<void> KeyValue::history(std::string_view, OnEntries) noexcept {
  return left_out("KeyValue::history");
}

}  // namespace pipit

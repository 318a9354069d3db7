// Converts each public function in the C++ headers of 0.6.0 to its exact pointer type, and takes the
// plain address of those without overloads, as std::bind() does. So a changed signature or a first
// overload fails to compile. Constructors and the forwarding templates of await.h and asio.h have no
// such address; api.cc and its successors call them. c_abi_test.py covers the C functions.
// Do not change it: each later release must build it without a warning, and it must print "ok".
#include <pipit/await.h>
#include <pipit/service.h>
#if __has_include(<asio.hpp>)
#include <pipit/asio.h>
#endif

#include <cstdio>
#include <type_traits>

using namespace pipit;
using Ms = std::chrono::milliseconds;
using Text = std::string_view;

template <class Class, class Signature>
using Member = Signature Class::*;

#define COMPILES(...) static_assert(!std::is_void_v<decltype(__VA_ARGS__)>)
#define OVERLOADED_FUNCTION(name, ...) COMPILES(static_cast<std::add_pointer_t<__VA_ARGS__>>(&name))
#define OVERLOADED_METHOD(Class, name, ...) \
  COMPILES(static_cast<Member<Class, __VA_ARGS__>>(&Class::name))
#define FUNCTION(name, ...) \
  COMPILES(&name);          \
  OVERLOADED_FUNCTION(name, __VA_ARGS__)
#define METHOD(Class, name, ...) \
  COMPILES(&Class::name);        \
  OVERLOADED_METHOD(Class, name, __VA_ARGS__)
// The result type of these has no name, so only the parameters are given.
#define AWAITABLE(name, ...) \
  FUNCTION(name, std::invoke_result_t<decltype(&name), __VA_ARGS__>(__VA_ARGS__))

FUNCTION(pipit::errc_category, const std::error_category&() noexcept);
FUNCTION(pipit::make_error_code, std::error_code(Errc) noexcept);
FUNCTION(pipit::header_fields, std::vector<HeaderField>(Text) noexcept);
OVERLOADED_FUNCTION(pipit::connect,
                    Result<std::unique_ptr<Client>>(Text, const ConnectOptions&) noexcept);
OVERLOADED_FUNCTION(pipit::connect, Result<void>(Text, const ConnectOptions&,
                                                 OnResult<std::unique_ptr<Client>>) noexcept);
FUNCTION(pipit::subscribe, Result<Feed<Message>>(Client&, Text, Text, FeedLimits) noexcept);
FUNCTION(pipit::set_nak_delays,
         void(ConsumerConfig&, const std::vector<std::chrono::nanoseconds>&));
FUNCTION(pipit::set_parallel_keys, void(ConsumerConfig&, const std::vector<int>&));
FUNCTION(pipit::set_dead_letters_of, void(StreamConfig&, const std::vector<std::string>&));
FUNCTION(pipit::parse_options, Result<Options>(Text) noexcept);
FUNCTION(pipit::load_options, Result<Options>(Text) noexcept);
FUNCTION(pipit::parts::jetstream, const PartType*() noexcept);
FUNCTION(pipit::parts::mqtt, const PartType*() noexcept);
FUNCTION(pipit::parts::history, const PartType*() noexcept);
FUNCTION(pipit::parts::presence, const PartType*() noexcept);
FUNCTION(pipit::parts::http, const PartType*() noexcept);
FUNCTION(pipit::parts::tokens, const PartType*() noexcept);
FUNCTION(pipit::parts::fronts, const PartType*() noexcept);
FUNCTION(pipit::parts::monitor, const PartType*() noexcept);
FUNCTION(pipit::parts::outbox, const PartType*() noexcept);
FUNCTION(pipit::parts::leaf, const PartType*() noexcept);

METHOD(Result<void>, ok, bool() const noexcept);
METHOD(Result<void>, has_value, bool() const noexcept);
METHOD(Result<void>, operator bool, bool() const noexcept);
METHOD(Result<void>, value, void() const);
METHOD(Result<void>, error_code, std::error_code() const noexcept);
METHOD(Result<void>, error, const Error&() const);
METHOD(Result<void>, take_error, Error());

METHOD(MessageView, header, std::optional<Text>(Text) const noexcept);
METHOD(MessageView, status, Text() const noexcept);
METHOD(MessageView, retain, Message() const);

OVERLOADED_METHOD(Message, operator=, Message&(Message&&) noexcept);
METHOD(Message, operator->, const MessageView*() const noexcept);
METHOD(Message, operator*, const MessageView&() const noexcept);

FUNCTION(Headers::parse, Result<Headers>(Text) noexcept);
METHOD(Headers, add, Result<void>(Text, Text) noexcept);
METHOD(Headers, block, Text() const noexcept);

FUNCTION(Payload::copy, Payload(Text));
OVERLOADED_FUNCTION(Payload::from, Payload(std::string&&));
OVERLOADED_FUNCTION(Payload::from, Payload(std::vector<std::byte>&&));
OVERLOADED_FUNCTION(Payload::from, Payload(std::vector<unsigned char>&&));
FUNCTION(Payload::adopt, Payload(const void*, size_t, Payload::Release, void*) noexcept);
OVERLOADED_METHOD(Payload, operator=, Payload&(Payload&&) noexcept);
METHOD(Payload, view, Text() const noexcept);
METHOD(Payload, size, size_t() const noexcept);
METHOD(Payload, reset, void() noexcept);
METHOD(Payload, swap, void(Payload&) noexcept);
METHOD(Payload, detach, std::pair<Payload::Release, void*>() noexcept);

OVERLOADED_METHOD(SyncSubscription, operator=, SyncSubscription&(SyncSubscription&&) noexcept);
METHOD(SyncSubscription, next, Result<Message>(Ms) noexcept);
METHOD(SyncSubscription, try_next, Result<Message>() noexcept);
METHOD(SyncSubscription, pending, size_t() const noexcept);
METHOD(SyncSubscription, pending_bytes, size_t() const noexcept);
METHOD(SyncSubscription, dropped, uint64_t() const noexcept);
METHOD(SyncSubscription, drain, Result<void>() noexcept);
METHOD(SyncSubscription, close, void() noexcept);

OVERLOADED_METHOD(Subscription, operator=, Subscription&(Subscription&&) noexcept);
METHOD(Subscription, close, void() noexcept);
METHOD(Subscription, close_after, void(uint64_t) noexcept);
METHOD(Subscription, auto_unsubscribe, void(uint64_t) noexcept);
OVERLOADED_METHOD(Subscription, drain, Result<void>(Ms) noexcept);
OVERLOADED_METHOD(Subscription, drain, Result<void>(Ms, OnResult<void>) noexcept);
OVERLOADED_METHOD(Subscription, drain, Result<void>(Callback<void()>) noexcept);
METHOD(Subscription, operator bool, bool() const noexcept);

OVERLOADED_METHOD(Client, subscribe,
                  Result<Subscription>(Text, Text, Callback<void(const MessageView&)>) noexcept);
OVERLOADED_METHOD(Client, subscribe,
                  Result<Subscription>(Text, Callback<void(const MessageView&)>) noexcept);
METHOD(Client, subscribe_sync, Result<SyncSubscription>(Text, Text, FeedLimits) noexcept);
METHOD(Client, new_inbox, std::string() noexcept);
OVERLOADED_METHOD(Client, publish, Result<void>(Text, Payload&&, Text) noexcept);
OVERLOADED_METHOD(Client, publish, Result<void>(Text, const Headers&, Payload&&, Text) noexcept);
OVERLOADED_METHOD(Client, publish, Result<void>(Text, Text, Text) noexcept);
OVERLOADED_METHOD(Client, publish, Result<void>(Text, const Headers&, Text, Text) noexcept);
OVERLOADED_METHOD(Client, request, Result<void>(Text, Text, Ms, OnResult<MessageView>) noexcept);
OVERLOADED_METHOD(Client, request,
                  Result<void>(Text, const Headers&, Payload&&, Ms,
                               OnResult<MessageView>) noexcept);
OVERLOADED_METHOD(Client, request, Result<Message>(Text, Text, Ms) noexcept);
OVERLOADED_METHOD(Client, request, Result<Message>(Text, const Headers&, Payload&&, Ms) noexcept);
OVERLOADED_METHOD(Client, respond, Result<void>(const MessageView&, Text) noexcept);
OVERLOADED_METHOD(Client, respond, Result<void>(const MessageView&, const Headers&, Text) noexcept);
OVERLOADED_METHOD(Client, flush, Result<void>(Ms) noexcept);
OVERLOADED_METHOD(Client, flush, Result<void>(Ms, OnResult<void>) noexcept);
OVERLOADED_METHOD(Client, drain, Result<void>(Ms) noexcept);
OVERLOADED_METHOD(Client, drain, Result<void>(Ms, OnResult<void>) noexcept);
METHOD(Client, close, void() noexcept);
METHOD(Client, closed, bool() const noexcept);
METHOD(Client, id, uint64_t() const noexcept);
METHOD(Client, status, ClientStatus() const noexcept);
OVERLOADED_METHOD(Client, request,
                  Result<void>(Text, const Headers&, const std::string&, Ms,
                               OnResult<MessageView>) noexcept);
OVERLOADED_METHOD(Client, request,
                  Result<Message>(Text, const Headers&, const std::string&, Ms) noexcept);

METHOD(JetStream, in_domain, JetStream(Text) const);
METHOD(JetStream, with_api_prefix, JetStream(Text) const);
OVERLOADED_METHOD(JetStream, publish,
                  Result<PubAck>(Text, Text, const PublishOptions&) const noexcept);
OVERLOADED_METHOD(JetStream, publish,
                  Result<void>(Text, Text, const PublishOptions&, OnResult<PubAck>) const noexcept);
OVERLOADED_METHOD(JetStream, publish,
                  Result<PubAck>(Text, Payload&&, const PublishOptions&) const noexcept);
OVERLOADED_METHOD(JetStream, publish,
                  Result<void>(Text, Payload&&, const PublishOptions&, OnResult<PubAck>)
                      const noexcept);
OVERLOADED_METHOD(JetStream, fetch,
                  Result<std::vector<Message>>(Text, Text, size_t, Ms) const noexcept);
OVERLOADED_METHOD(JetStream, fetch,
                  Result<void>(Text, Text, size_t, Ms, OnResult<std::vector<Message>>)
                      const noexcept);
OVERLOADED_METHOD(JetStream, next, Result<Message>(Text, Text, Ms) const noexcept);
OVERLOADED_METHOD(JetStream, next, Result<void>(Text, Text, Ms, OnResult<Message>) const noexcept);
OVERLOADED_METHOD(JetStream, consume,
                  Result<Subscription>(Text, Text, Callback<void(const MessageView&)>,
                                       Callback<void(const Error&)>) const noexcept);
OVERLOADED_METHOD(JetStream, consume,
                  Result<Subscription>(Text, Text, ConsumeOptions,
                                       Callback<void(const MessageView&)>) const noexcept);
METHOD(JetStream, work,
       Result<Subscription>(Text, Text, WorkOptions, Callback<void(const MessageView&)>)
           const noexcept);
OVERLOADED_METHOD(JetStream, read_ordered,
                  Result<Subscription>(Text, ReadOptions, Callback<void(const MessageView&)>)
                      const noexcept);
OVERLOADED_METHOD(JetStream, read_ordered,
                  Result<void>(Text, ReadOptions, Callback<void(const MessageView&)>,
                               OnResult<Subscription>) const noexcept);
METHOD(JetStream, ack, Result<void>(const MessageView&) const noexcept);
OVERLOADED_METHOD(JetStream, ack_and_wait, Result<void>(const MessageView&) const noexcept);
OVERLOADED_METHOD(JetStream, ack_and_wait,
                  Result<void>(const MessageView&, OnResult<void>) const noexcept);
METHOD(JetStream, nak, Result<void>(const MessageView&, std::chrono::nanoseconds) const noexcept);
METHOD(JetStream, give_back, Result<void>(const MessageView&) const noexcept);
METHOD(JetStream, in_progress, Result<void>(const MessageView&) const noexcept);
METHOD(JetStream, term, Result<void>(const MessageView&, Text) const noexcept);
FUNCTION(JetStream::delivery, Result<DeliveryInfo>(const MessageView&) noexcept);
OVERLOADED_METHOD(JetStream, get_message, Result<StoredMessage>(Text, uint64_t) const noexcept);
OVERLOADED_METHOD(JetStream, get_message,
                  Result<void>(Text, uint64_t, OnResult<StoredMessage>) const noexcept);
OVERLOADED_METHOD(JetStream, message, Result<StoredMessage>(Text, uint64_t) const noexcept);
OVERLOADED_METHOD(JetStream, message,
                  Result<void>(Text, uint64_t, OnResult<StoredMessage>) const noexcept);
OVERLOADED_METHOD(JetStream, last_message, Result<StoredMessage>(Text, Text) const noexcept);
OVERLOADED_METHOD(JetStream, last_message,
                  Result<void>(Text, Text, OnResult<StoredMessage>) const noexcept);
OVERLOADED_METHOD(JetStream, delete_message, Result<void>(Text, uint64_t) const noexcept);
OVERLOADED_METHOD(JetStream, delete_message,
                  Result<void>(Text, uint64_t, OnResult<void>) const noexcept);
FUNCTION(JetStream::dead_letter, Result<DeadLetter>(Text) noexcept);
OVERLOADED_METHOD(JetStream, replay,
                  Result<Replayed>(Text, Text, Text, const ReplayOptions&) const noexcept);
OVERLOADED_METHOD(JetStream, replay,
                  Result<void>(Text, Text, Text, const ReplayOptions&, OnResult<Replayed>)
                      const noexcept);
OVERLOADED_METHOD(JetStream, create_stream, Result<StreamInfo>(const StreamConfig&) const noexcept);
OVERLOADED_METHOD(JetStream, create_stream,
                  Result<void>(const StreamConfig&, OnResult<StreamInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, update_stream, Result<StreamInfo>(const StreamConfig&) const noexcept);
OVERLOADED_METHOD(JetStream, update_stream,
                  Result<void>(const StreamConfig&, OnResult<StreamInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, create_or_update_stream,
                  Result<StreamInfo>(const StreamConfig&) const noexcept);
OVERLOADED_METHOD(JetStream, create_or_update_stream,
                  Result<void>(const StreamConfig&, OnResult<StreamInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, stream_info, Result<StreamInfo>(Text) const noexcept);
OVERLOADED_METHOD(JetStream, stream_info, Result<void>(Text, OnResult<StreamInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, stream, Result<StreamInfo>(Text) const noexcept);
OVERLOADED_METHOD(JetStream, stream, Result<void>(Text, OnResult<StreamInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, streams, Result<std::vector<StreamInfo>>(Text) const noexcept);
OVERLOADED_METHOD(JetStream, streams,
                  Result<void>(Text, OnResult<std::vector<StreamInfo>>) const noexcept);
OVERLOADED_METHOD(JetStream, delete_stream, Result<void>(Text) const noexcept);
OVERLOADED_METHOD(JetStream, delete_stream, Result<void>(Text, OnResult<void>) const noexcept);
OVERLOADED_METHOD(JetStream, purge, Result<uint64_t>(Text, const PurgeOptions&) const noexcept);
OVERLOADED_METHOD(JetStream, purge,
                  Result<void>(Text, const PurgeOptions&, OnResult<uint64_t>) const noexcept);
OVERLOADED_METHOD(JetStream, create_consumer,
                  Result<ConsumerInfo>(Text, const ConsumerConfig&) const noexcept);
OVERLOADED_METHOD(JetStream, create_consumer,
                  Result<void>(Text, const ConsumerConfig&, OnResult<ConsumerInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, update_consumer,
                  Result<ConsumerInfo>(Text, const ConsumerConfig&) const noexcept);
OVERLOADED_METHOD(JetStream, update_consumer,
                  Result<void>(Text, const ConsumerConfig&, OnResult<ConsumerInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, consumer_info, Result<ConsumerInfo>(Text, Text) const noexcept);
OVERLOADED_METHOD(JetStream, consumer_info,
                  Result<void>(Text, Text, OnResult<ConsumerInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, consumer, Result<ConsumerInfo>(Text, Text) const noexcept);
OVERLOADED_METHOD(JetStream, consumer,
                  Result<void>(Text, Text, OnResult<ConsumerInfo>) const noexcept);
OVERLOADED_METHOD(JetStream, consumers, Result<std::vector<ConsumerInfo>>(Text) const noexcept);
OVERLOADED_METHOD(JetStream, consumers,
                  Result<void>(Text, OnResult<std::vector<ConsumerInfo>>) const noexcept);
OVERLOADED_METHOD(JetStream, delete_consumer, Result<void>(Text, Text) const noexcept);
OVERLOADED_METHOD(JetStream, delete_consumer,
                  Result<void>(Text, Text, OnResult<void>) const noexcept);
OVERLOADED_METHOD(JetStream, request, Result<std::string>(Text, Text) const noexcept);
OVERLOADED_METHOD(JetStream, request,
                  Result<void>(Text, Text, OnResult<std::string>) const noexcept);

OVERLOADED_FUNCTION(KeyValue::create_bucket,
                    Result<KeyValue>(const JetStream&, const BucketConfig&) noexcept);
OVERLOADED_FUNCTION(KeyValue::create_bucket, Result<void>(const JetStream&, const BucketConfig&,
                                                          OnResult<KeyValue>) noexcept);
OVERLOADED_FUNCTION(KeyValue::create_or_update_bucket,
                    Result<KeyValue>(const JetStream&, const BucketConfig&) noexcept);
OVERLOADED_FUNCTION(KeyValue::create_or_update_bucket,
                    Result<void>(const JetStream&, const BucketConfig&,
                                 OnResult<KeyValue>) noexcept);
OVERLOADED_FUNCTION(KeyValue::open, Result<KeyValue>(const JetStream&, Text) noexcept);
OVERLOADED_FUNCTION(KeyValue::open,
                    Result<void>(const JetStream&, Text, OnResult<KeyValue>) noexcept);
OVERLOADED_FUNCTION(KeyValue::delete_bucket, Result<void>(const JetStream&, Text) noexcept);
OVERLOADED_FUNCTION(KeyValue::delete_bucket,
                    Result<void>(const JetStream&, Text, OnResult<void>) noexcept);
OVERLOADED_FUNCTION(KeyValue::buckets, Result<std::vector<std::string>>(const JetStream&) noexcept);
OVERLOADED_FUNCTION(KeyValue::buckets,
                    Result<void>(const JetStream&, OnResult<std::vector<std::string>>) noexcept);
OVERLOADED_METHOD(KeyValue, info, Result<BucketInfo>() const noexcept);
OVERLOADED_METHOD(KeyValue, info, Result<void>(OnResult<BucketInfo>) const noexcept);
OVERLOADED_METHOD(KeyValue, get, Result<KeyValueEntry>(Text) const noexcept);
OVERLOADED_METHOD(KeyValue, get, Result<void>(Text, OnResult<KeyValueEntry>) const noexcept);
OVERLOADED_METHOD(KeyValue, get, Result<KeyValueEntry>(Text, uint64_t) const noexcept);
OVERLOADED_METHOD(KeyValue, get,
                  Result<void>(Text, uint64_t, OnResult<KeyValueEntry>) const noexcept);
OVERLOADED_METHOD(KeyValue, put, Result<uint64_t>(Text, Text) const noexcept);
OVERLOADED_METHOD(KeyValue, put, Result<void>(Text, Text, OnResult<uint64_t>) const noexcept);
OVERLOADED_METHOD(KeyValue, create,
                  Result<uint64_t>(Text, Text, std::chrono::seconds) const noexcept);
OVERLOADED_METHOD(KeyValue, create,
                  Result<void>(Text, Text, std::chrono::seconds, OnResult<uint64_t>)
                      const noexcept);
OVERLOADED_METHOD(KeyValue, update, Result<uint64_t>(Text, Text, uint64_t) const noexcept);
OVERLOADED_METHOD(KeyValue, update,
                  Result<void>(Text, Text, uint64_t, OnResult<uint64_t>) const noexcept);
OVERLOADED_METHOD(KeyValue, erase, Result<uint64_t>(Text, uint64_t) const noexcept);
OVERLOADED_METHOD(KeyValue, erase, Result<void>(Text, uint64_t, OnResult<uint64_t>) const noexcept);
OVERLOADED_METHOD(KeyValue, purge, Result<uint64_t>(Text, uint64_t) const noexcept);
OVERLOADED_METHOD(KeyValue, purge, Result<void>(Text, uint64_t, OnResult<uint64_t>) const noexcept);
OVERLOADED_METHOD(KeyValue, keys, Result<std::vector<std::string>>(Text) const noexcept);
OVERLOADED_METHOD(KeyValue, keys,
                  Result<void>(Text, OnResult<std::vector<std::string>>) const noexcept);
OVERLOADED_METHOD(KeyValue, keys, Result<void>(OnResult<std::vector<std::string>>) const noexcept);
OVERLOADED_METHOD(KeyValue, history, Result<std::vector<KeyValueEntry>>(Text) const noexcept);
OVERLOADED_METHOD(KeyValue, history,
                  Result<void>(Text, OnResult<std::vector<KeyValueEntry>>) const noexcept);
OVERLOADED_METHOD(KeyValue, watch,
                  Result<Subscription>(WatchOptions, Callback<void(const KeyValueEntry&)>)
                      const noexcept);
OVERLOADED_METHOD(KeyValue, watch,
                  Result<void>(WatchOptions, Callback<void(const KeyValueEntry&)>,
                               OnResult<Subscription>) const noexcept);
METHOD(KeyValue, bucket, const std::string&() const noexcept);

OVERLOADED_FUNCTION(ObjectStore::create_store,
                    Result<ObjectStore>(const JetStream&, const ObjectStoreConfig&) noexcept);
OVERLOADED_FUNCTION(ObjectStore::create_store,
                    Result<void>(const JetStream&, const ObjectStoreConfig&,
                                 OnResult<ObjectStore>) noexcept);
OVERLOADED_FUNCTION(ObjectStore::create_or_update_store,
                    Result<ObjectStore>(const JetStream&, const ObjectStoreConfig&) noexcept);
OVERLOADED_FUNCTION(ObjectStore::create_or_update_store,
                    Result<void>(const JetStream&, const ObjectStoreConfig&,
                                 OnResult<ObjectStore>) noexcept);
OVERLOADED_FUNCTION(ObjectStore::open, Result<ObjectStore>(const JetStream&, Text) noexcept);
OVERLOADED_FUNCTION(ObjectStore::open,
                    Result<void>(const JetStream&, Text, OnResult<ObjectStore>) noexcept);
OVERLOADED_FUNCTION(ObjectStore::delete_store, Result<void>(const JetStream&, Text) noexcept);
OVERLOADED_FUNCTION(ObjectStore::delete_store,
                    Result<void>(const JetStream&, Text, OnResult<void>) noexcept);
OVERLOADED_FUNCTION(ObjectStore::stores,
                    Result<std::vector<std::string>>(const JetStream&) noexcept);
OVERLOADED_FUNCTION(ObjectStore::stores,
                    Result<void>(const JetStream&, OnResult<std::vector<std::string>>) noexcept);
OVERLOADED_METHOD(ObjectStore, status, Result<ObjectStoreStatus>() const noexcept);
OVERLOADED_METHOD(ObjectStore, status, Result<void>(OnResult<ObjectStoreStatus>) const noexcept);
OVERLOADED_METHOD(ObjectStore, put,
                  Result<ObjectInfo>(Text, Text, const PutOptions&) const noexcept);
OVERLOADED_METHOD(ObjectStore, put,
                  Result<void>(Text, Text, const PutOptions&, OnResult<ObjectInfo>) const noexcept);
OVERLOADED_METHOD(ObjectStore, put_file,
                  Result<ObjectInfo>(Text, Text, const PutOptions&) const noexcept);
OVERLOADED_METHOD(ObjectStore, put_file,
                  Result<void>(Text, Text, const PutOptions&, OnResult<ObjectInfo>) const noexcept);
OVERLOADED_METHOD(ObjectStore, put_from,
                  Result<ObjectInfo>(Text, ObjectStore::Source, const PutOptions&) const noexcept);
OVERLOADED_METHOD(ObjectStore, put_from,
                  Result<void>(Text, ObjectStore::Source, const PutOptions&, OnResult<ObjectInfo>)
                      const noexcept);
OVERLOADED_METHOD(ObjectStore, erase, Result<void>(Text) const noexcept);
OVERLOADED_METHOD(ObjectStore, erase, Result<void>(Text, OnResult<void>) const noexcept);
OVERLOADED_METHOD(ObjectStore, get, Result<std::string>(Text) const noexcept);
OVERLOADED_METHOD(ObjectStore, get, Result<void>(Text, OnResult<std::string>) const noexcept);
OVERLOADED_METHOD(ObjectStore, get_file,
                  Result<ObjectInfo>(Text, Text, const GetOptions&) const noexcept);
OVERLOADED_METHOD(ObjectStore, get_file,
                  Result<void>(Text, Text, const GetOptions&, OnResult<ObjectInfo>) const noexcept);
OVERLOADED_METHOD(ObjectStore, get_to,
                  Result<ObjectInfo>(Text, ObjectStore::Sink, const GetOptions&) const noexcept);
OVERLOADED_METHOD(ObjectStore, get_to,
                  Result<void>(Text, ObjectStore::Sink, const GetOptions&, OnResult<ObjectInfo>)
                      const noexcept);
OVERLOADED_METHOD(ObjectStore, info, Result<ObjectInfo>(Text) const noexcept);
OVERLOADED_METHOD(ObjectStore, info, Result<void>(Text, OnResult<ObjectInfo>) const noexcept);
OVERLOADED_METHOD(ObjectStore, list, Result<std::vector<ObjectInfo>>() const noexcept);
OVERLOADED_METHOD(ObjectStore, list,
                  Result<void>(OnResult<std::vector<ObjectInfo>>) const noexcept);
OVERLOADED_METHOD(ObjectStore, watch,
                  Result<Subscription>(ObjectWatchOptions, Callback<void(const ObjectInfo&)>)
                      const noexcept);
OVERLOADED_METHOD(ObjectStore, watch,
                  Result<void>(ObjectWatchOptions, Callback<void(const ObjectInfo&)>,
                               OnResult<Subscription>) const noexcept);
METHOD(ObjectStore, store, const std::string&() const noexcept);

OVERLOADED_METHOD(LoginAnswer, operator=, LoginAnswer&(const LoginAnswer&) noexcept);
METHOD(LoginAnswer, accept, Result<void>(const User&, int64_t) const noexcept);
METHOD(LoginAnswer, refuse, void(Text) const noexcept);
METHOD(LoginAnswer, over, bool() const noexcept);

FUNCTION(Server::create, Result<std::unique_ptr<Server>>(Options) noexcept);
FUNCTION(Server::create_with, Result<std::unique_ptr<Server>>(Options, const PartList&) noexcept);
METHOD(Server, start, Result<void>() noexcept);
METHOD(Server, lame_duck, void(Callback<void()>) noexcept);
OVERLOADED_METHOD(Server, stop, void() noexcept);
OVERLOADED_METHOD(Server, stop, void(Callback<void()>) noexcept);
METHOD(Server, adopt, Result<void>(pipit_socket, std::span<const std::byte>, Handover) noexcept);
OVERLOADED_METHOD(Server, connect, Result<std::unique_ptr<Client>>(const ClientOptions&) noexcept);
OVERLOADED_METHOD(Server, connect,
                  void(const ClientOptions&,
                       Callback<void(Result<std::unique_ptr<Client>>)>) noexcept);
OVERLOADED_METHOD(Server, connections, void(Callback<void(std::vector<ConnectionInfo>)>) noexcept);
OVERLOADED_METHOD(Server, connections, Result<std::vector<ConnectionInfo>>(Ms) noexcept);
OVERLOADED_METHOD(Server, leafnodes, void(Callback<void(std::vector<LeafnodeInfo>)>) noexcept);
OVERLOADED_METHOD(Server, leafnodes, Result<std::vector<LeafnodeInfo>>(Ms) noexcept);
METHOD(Server, outboxes, std::vector<OutboxInfo>() noexcept);
METHOD(Server, disconnect, void(uint64_t) noexcept);
METHOD(Server, reload_certificates, Result<void>() noexcept);
OVERLOADED_METHOD(Server, reload, Result<void>(Options) noexcept);
OVERLOADED_METHOD(Server, reload, Result<void>(Options, Callback<void()>) noexcept);
METHOD(Server, reload_failed, void(std::string) noexcept);
METHOD(Server, client_port, int() const noexcept);
METHOD(Server, websocket_port, int() const noexcept);
METHOD(Server, monitor_port, int() const noexcept);
METHOD(Server, leafnode_port, int() const noexcept);
METHOD(Server, mqtt_port, int() const noexcept);
METHOD(Server, listener_port, int(size_t) const noexcept);
METHOD(Server, id, const std::string&() const noexcept);
METHOD(Server, fd, int() const noexcept);
METHOD(Server, timeout, Ms() const noexcept);
METHOD(Server, poll, Result<void>() noexcept);

OVERLOADED_METHOD(ServiceRequest, operator=, ServiceRequest&(ServiceRequest&&) noexcept);
METHOD(ServiceRequest, operator->, const MessageView*() const noexcept);
METHOD(ServiceRequest, operator*, const MessageView&() const noexcept);
OVERLOADED_METHOD(ServiceRequest, respond, Result<void>(Text) const noexcept);
OVERLOADED_METHOD(ServiceRequest, respond, Result<void>(const Headers&, Text) const noexcept);
OVERLOADED_METHOD(ServiceRequest, respond, Result<void>(const Headers&, Payload&&) const noexcept);
METHOD(ServiceRequest, respond_error, Result<void>(int, Text, Text, const Headers&) const noexcept);

FUNCTION(Service::create, Result<Service>(Client&, const ServiceConfig&) noexcept);
OVERLOADED_METHOD(Service, operator=, Service&(Service&&) noexcept);
METHOD(Service, id, Text() const noexcept);
METHOD(Service, stats, std::vector<EndpointStats>() const noexcept);
METHOD(Service, reset_stats, void() noexcept);
METHOD(Service, stop, void() noexcept);
OVERLOADED_METHOD(Service, drain, Result<void>(Ms) noexcept);
OVERLOADED_METHOD(Service, drain, Result<void>(Ms, OnResult<void>) noexcept);
METHOD(Service, stopped, bool() const noexcept);

METHOD(Authorization, required, bool() const);
METHOD(AuthCalloutOptions, enabled, bool() const);
METHOD(Error, err_code, uint16_t() const noexcept);
METHOD(Error, error_code, std::error_code() const noexcept);
METHOD(TlsOptions, enabled, bool() const);
METHOD(TlsOptions, handshake_timeout_ns, int64_t() const);
METHOD(LoginAttempt, header, Text(Text) const noexcept);
METHOD(LoginAttempt, cookie, Text(Text) const noexcept);
METHOD(MqttOptions, enabled, bool() const);
METHOD(OperatorOptions, enabled, bool() const);
METHOD(WebsocketOptions, reads_cookies, bool() const);
METHOD(WebsocketOptions, enabled, bool() const);
METHOD(Options, monitor_port, const int&() const);
METHOD(Options, monitor_host, const std::string&() const);
METHOD(ServiceGroup, add_endpoint,
       Result<void>(const EndpointConfig&, Callback<void(ServiceRequest)>) const noexcept);
METHOD(ServiceGroup, add_group, ServiceGroup(Text, std::optional<std::string>) const noexcept);

METHOD(SlowConsumerRule, operator==, bool(const SlowConsumerRule&) const);
METHOD(SubjectPermissions, operator==, bool(const SubjectPermissions&) const);
METHOD(Permissions, operator==, bool(const Permissions&) const);
METHOD(User, operator==, bool(const User&) const);
METHOD(OpenIdProvider, operator==, bool(const OpenIdProvider&) const);
METHOD(Authorization, operator==, bool(const Authorization&) const);
METHOD(AuthCalloutOptions, operator==, bool(const AuthCalloutOptions&) const);
METHOD(AccountLimits, operator==, bool(const AccountLimits&) const);
METHOD(AccountJetStream, operator==, bool(const AccountJetStream&) const);
METHOD(MappingTarget, operator==, bool(const MappingTarget&) const);
METHOD(SubjectMapping, operator==, bool(const SubjectMapping&) const);
METHOD(StreamExport, operator==, bool(const StreamExport&) const);
METHOD(ServiceLatency, operator==, bool(const ServiceLatency&) const);
METHOD(ServiceExport, operator==, bool(const ServiceExport&) const);
METHOD(StreamImport, operator==, bool(const StreamImport&) const);
METHOD(ServiceImport, operator==, bool(const ServiceImport&) const);
METHOD(TraceOptions, operator==, bool(const TraceOptions&) const);
METHOD(RoomOptions, operator==, bool(const RoomOptions&) const);
METHOD(AccountOptions, operator==, bool(const AccountOptions&) const);
METHOD(TlsCertificate, operator==, bool(const TlsCertificate&) const);
METHOD(TlsOptions, operator==, bool(const TlsOptions&) const);
METHOD(LeafTls, operator==, bool(const LeafTls&) const);
METHOD(LeafOutbox, operator==, bool(const LeafOutbox&) const);
METHOD(LeafProxy, operator==, bool(const LeafProxy&) const);
METHOD(LeafCompression, operator==, bool(const LeafCompression&) const);
METHOD(LeafRemote, operator==, bool(const LeafRemote&) const);
METHOD(LeafUser, operator==, bool(const LeafUser&) const);
METHOD(LeafnodeOptions, operator==, bool(const LeafnodeOptions&) const);
METHOD(MqttLogin, operator==, bool(const MqttLogin&) const);
METHOD(MqttOptions, operator==, bool(const MqttOptions&) const);
METHOD(ResolverOptions, operator==, bool(const ResolverOptions&) const);
METHOD(OperatorOptions, operator==, bool(const OperatorOptions&) const);
METHOD(WebsocketOptions, operator==, bool(const WebsocketOptions&) const);
METHOD(ListenerOptions, operator==, bool(const ListenerOptions&) const);
METHOD(JetStreamOptions, operator==, bool(const JetStreamOptions&) const);

AWAITABLE(pipit::stop, Server&);
AWAITABLE(pipit::lame_duck, Server&);
AWAITABLE(pipit::connections, Server&);
AWAITABLE(pipit::leafnodes, Server&);
AWAITABLE(pipit::connect_to, Text, ConnectOptions);

#ifdef ASIO_HAS_POSIX_STREAM_DESCRIPTOR
OVERLOADED_FUNCTION(pipit::serve, Result<std::shared_ptr<Server>>(asio::io_context&, Options));
OVERLOADED_FUNCTION(pipit::serve,
                    Result<std::shared_ptr<Server>>(asio::io_context&, Options, const PartList&));
#endif

// One instance of each template.
using Step = Result<long> (*)(int);
METHOD(Result<int>, ok, bool() const noexcept);
METHOD(Result<int>, has_value, bool() const noexcept);
METHOD(Result<int>, operator bool, bool() const noexcept);
OVERLOADED_METHOD(Result<int>, value, int&() &);
OVERLOADED_METHOD(Result<int>, value, const int&() const&);
OVERLOADED_METHOD(Result<int>, value, int() &&);
OVERLOADED_METHOD(Result<int>, operator*, int&() &);
OVERLOADED_METHOD(Result<int>, operator*, const int&() const&);
OVERLOADED_METHOD(Result<int>, operator*, int() &&);
OVERLOADED_METHOD(Result<int>, operator->, int*());
OVERLOADED_METHOD(Result<int>, operator->, const int*() const);
OVERLOADED_METHOD(Result<int>, value_or<int>, int(int&&) const&);
OVERLOADED_METHOD(Result<int>, value_or<int>, int(int&&) &&);
OVERLOADED_METHOD(Result<int>, and_then<Step>, Result<long>(Step&&) &);
OVERLOADED_METHOD(Result<int>, and_then<Step>, Result<long>(Step&&) const&);
OVERLOADED_METHOD(Result<int>, and_then<Step>, Result<long>(Step&&) &&);
using Change = long (*)(int);
OVERLOADED_METHOD(Result<int>, transform<Change>, Result<long>(Change&&) &);
OVERLOADED_METHOD(Result<int>, transform<Change>, Result<long>(Change&&) const&);
OVERLOADED_METHOD(Result<int>, transform<Change>, Result<long>(Change&&) &&);
METHOD(Result<int>, error_code, std::error_code() const noexcept);
METHOD(Result<int>, error, const Error&() const);
METHOD(Result<int>, take_error, Error());

using FirstStep = Result<long> (*)();
using Source = long (*)();
METHOD(Result<void>, and_then<FirstStep>, Result<long>(FirstStep&&) const);
METHOD(Result<void>, transform<Source>, Result<long>(Source&&) const);

METHOD(Callback<void()>, operator bool, bool() const noexcept);
METHOD(Callback<void()>, operator std::function<void()>, std::function<void()>() && noexcept);

OVERLOADED_METHOD(Feed<Message>, operator=, Feed<Message>&(Feed<Message>&&) noexcept);
METHOD(Feed<Message>, close, void() noexcept);
METHOD(Feed<Message>, queue, const std::shared_ptr<FeedQueue>&() const noexcept);

using Start = void (*)(OnResult<int>);
using Call = Awaitable<int, Start>;
METHOD(Call, await_ready, bool() const noexcept);
METHOD(Call, await_suspend, bool(std::coroutine_handle<>));
METHOD(Call, await_resume, Result<int>());
METHOD(Call, take_start, Start() &&);

int main() { std::puts("ok"); }

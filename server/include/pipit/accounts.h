// pipit/accounts.h -- limits, exports and imports of accounts: `accounts { NAME { ... } }` in a
// configuration file.
//
// Here a stream is a subject that other accounts may subscribe to, and a service is a subject that
// they may send requests to. Subjects may have wildcards. Times are nanoseconds.
#pragma once
#include <pipit/listener.h>
#include <pipit/slow_consumer.h>

#include <cstdint>
#include <string>
#include <vector>

namespace pipit {

// -1 means that there is no limit.
struct AccountLimits {
  int64_t max_connections = -1;
  int64_t max_subscriptions = -1;  // of each connection
  int64_t max_payload = -1;
  int64_t max_leafnodes = -1;
  bool operator==(const AccountLimits&) const = default;
};

// JetStream of an account. -1 means that only the limits of the server apply.
struct AccountJetStream {
  bool enabled = false;
  int64_t max_memory = -1;
  int64_t max_store = -1;
  int64_t max_streams = -1;
  int64_t max_consumers = -1;            // of each stream
  int64_t max_ack_pending = -1;          // of each consumer
  int64_t memory_max_stream_bytes = -1;  // of each stream
  int64_t disk_max_stream_bytes = -1;
  bool max_bytes_required = false;                      // streams without max_bytes are refused
  std::vector<std::string> streams = {}, buckets = {};  // see JetStreamOptions
  bool operator==(const AccountJetStream&) const = default;
};

// Changes the subject of messages. Each message that is published to `from` gets the subject of one
// of the targets.
struct MappingTarget {
  // May use the wildcards of `from`: $1, {{wildcard(1)}}, {{partition(3,1)}}.
  std::string subject = {};
  // Percent of the messages that get this subject. The rest up to 100 keeps the original subject,
  // unless `from` is itself a target: then the rest is dropped.
  uint32_t weight = 100;
  std::string cluster = {};  // applies only in a cluster with this name; empty: always
  bool operator==(const MappingTarget&) const = default;
};
struct SubjectMapping {
  std::string from = {};
  std::vector<MappingTarget> targets = {};
  bool operator==(const SubjectMapping&) const = default;
};

// A stream that other accounts may import.
struct StreamExport {
  std::string subject = {};
  std::vector<std::string> accounts = {};  // that may import it; none: all accounts
  // If not 0, this token of the subject has to be the name of the importing account.
  uint32_t account_token_position = 0;
  bool token_required = false;  // an import needs an activation token (operator mode)
  bool operator==(const StreamExport&) const = default;
};

// How many messages answer one request.
enum class ServiceResponse : uint8_t { one, many, chunked };

// Publishes how long a service takes to answer.
struct ServiceLatency {
  std::string subject = {};  // for the results; empty: nothing is measured
  int32_t sampling = 100;    // percent of the requests; 0: only those whose headers ask for it
  bool operator==(const ServiceLatency&) const = default;
};

struct ServiceExport {
  std::string subject = {};
  std::vector<std::string> accounts = {};  // see StreamExport
  uint32_t account_token_position = 0;     // see StreamExport
  bool token_required = false;             // see StreamExport
  ServiceResponse response = ServiceResponse::one;
  int64_t response_threshold_ns =
      0;  // how long after the request an answer is accepted; 0: 2 minutes
  ServiceLatency latency = {};
  bool allow_trace = false;  // traces of requests show the subscribers of this account
  bool operator==(const ServiceExport&) const = default;
};

// Subscribers to `local` receive the messages that clients of `account` publish to `subject`.
struct StreamImport {
  std::string account = {};
  std::string subject = {};
  std::string local = {};   // the subject in this account; empty: `subject`
  std::string prefix = {};  // instead of `local`: is put before `subject`
  std::string token = {};   // the activation token, if the export requires one
  bool allow_trace =
      false;  // traces of messages show the exporting account the subscribers of this one
  bool operator==(const StreamImport&) const = default;
};

// Requests to `local` are sent to `subject` in `account`.
struct ServiceImport {
  std::string account = {};
  std::string subject = {};
  std::string local = {};     // the subject in this account; empty: `subject`
  bool share_client = false;  // the service gets details of the client in a header
  std::string token = {};     // see StreamImport
  bool operator==(const ServiceImport&) const = default;
};

// Traces of messages whose header `traceparent` asks for one.
struct TraceOptions {
  std::string destination = {};  // the subject for the traces; empty: these messages are not traced
  int32_t sampling = 100;        // percent of these messages that are traced, 1 to 100
  bool operator==(const TraceOptions&) const = default;
};

// History, presence and bans: docs/BROWSERS.md.
struct RoomOptions {
  // Streams whose messages a client gets by subscribing to $PIPIT.LAST.COUNT.SUBJECT or
  // $PIPIT.AFTER.SEQUENCE.SUBJECT, if it may subscribe to SUBJECT.
  std::vector<std::string> history = {};
  // Subjects for which $PIPIT.PRESENCE.SUBJECT tells who is subscribed.
  std::vector<std::string> presence = {};
  int64_t presence_grace_ns = 5 * kNsPerSecond;  // a user who returns within it has not left
  // The identities that may ban users of the account, and log them out.
  std::vector<std::string> moderators = {};
  bool operator==(const RoomOptions&) const = default;
};

struct AccountOptions {
  std::string name = {};  // one of Options::accounts, or "$G"
  AccountLimits limits = {};
  AccountJetStream jetstream = {};
  std::vector<SubjectMapping> mappings = {};
  std::vector<StreamExport> stream_exports = {};
  std::vector<ServiceExport> service_exports = {};
  std::vector<StreamImport> stream_imports = {};
  std::vector<ServiceImport> service_imports = {};
  TraceOptions trace = {};
  std::vector<SlowConsumerRule> slow_consumer = {};  // empty: those of Options
  // For users of an OpenID provider or of Options::on_login whose `permissions` are empty.
  Permissions default_permissions = {};
  RoomOptions rooms = {};
  bool operator==(const AccountOptions&) const = default;
};

}  // namespace pipit

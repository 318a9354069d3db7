// Incidents: recent problems that counters cannot describe: disconnected slow consumers, addresses
// with failed logins, refused connections, settings that a start or reload could not apply, and
// failing parts. Monitoring shows them.
//
// Any thread. The lock is taken only to record an incident, and when monitoring reads them.
#pragma once
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/accounts/way_in.h"
#include "server/broker/stats.h"

namespace pipit {

class Incidents {
 public:
  static constexpr size_t kCutOff = 50, kAddresses = 50, kUsers = 3, kFailures = 16;
  static constexpr size_t kNameBytes = 64, kTriedNameBytes = 48,
                          kAddressBytes = 45;  // longer ones are shortened

  // A client that was disconnected because it did not read fast enough.
  struct CutOff {
    uint64_t number = 0;  // counts from 1
    int64_t at_ns = 0;    // Unix time, as all times here
    std::string name, user, account, ip;
    std::string_view reason;  // static text
    uint64_t unsent = 0;      // bytes
    MessageCount lost = {};   // counted only for a leaf link
  };
  struct Failures {
    uint64_t total = 0;  // since the address was first recorded
    int64_t first_ns = 0, last_ns = 0;
    std::array<uint32_t, 10> by_minute{};
    int64_t minute = 0;  // of the newest entry in by_minute
    // Returns the number of failures in the last ten minutes.
    uint64_t recent(int64_t now_ns, int64_t minute_ns) const;
  };
  // An address whose logins failed.
  struct Guesser : Failures {
    std::string ip;
    std::vector<std::string> users;  // the first names that were tried
  };

  // The last client that protected mode has refused on one port.
  struct Outsider {
    WayIn port;  // one of open_listeners(), or kPageClient
    int64_t at_ns = 0;
    std::string ip;
  };

  // A stream of the configuration that JetStream has refused to create or update.
  struct UnappliedStream {
    std::string account, stream, why;
  };
  // nats-server has written to its store since Pipit imported it.
  struct OutdatedImport {
    std::string changes, advice;  // sentences; empty if the store is unchanged
  };

  // The most memory that the lists of clients and addresses take.
  static constexpr size_t kept_bytes() {
    return kCutOff * sizeof(KeptCutOff) + kAddresses * sizeof(KeptGuesser);
  }

  explicit Incidents(int64_t minute_ns) : minute_ns_(minute_ns) {}

  void cut_off(const ConnectionSnapshot& client, MessageCount lost = {});
  void login_failed(std::string_view ip, std::string_view user, int64_t now_ns);
  // Protected mode has refused a client.
  void shut_out(WayIn way, std::string_view ip, int64_t now_ns);
  // The system has no more descriptors or memory for connections.
  void accept_failed(int sys_errno, int64_t now_ns);
  // An empty `error` means that the reload succeeded.
  void reloaded(std::string error);
  // Replaces the list of unapplied streams of `account`.
  void set_unapplied_streams(std::string_view account, const std::vector<UnappliedStream>& streams);
  void set_outdated_import(OutdatedImport outdated);
  // The system's clock was set. The remembered dates move with it, so that incidents keep their age.
  void shift_dates(int64_t step_ns);
  // An error keeps a part from its work. `what` is a sentence that stays the same, such as "Bans cannot be stored". An empty `why`
  // ends the failure. So does a day without a call, because the part may be gone.
  void set_failure(const std::string& what, const std::string& why);

  // Returns the disconnections after this number; 0 returns all recorded ones.
  std::vector<CutOff> cut_off_since(uint64_t number) const;
  std::vector<Guesser> guessers() const;
  std::vector<Outsider> outsiders() const;
  struct Refusal {
    int sys_errno = 0;
    int64_t at_ns = 0;  // 0: none
  };
  Refusal last_refusal() const;
  std::string reload_error() const;
  std::vector<UnappliedStream> unapplied_streams() const;
  OutdatedImport outdated_import() const;
  std::vector<std::pair<std::string, std::string>> failures() const;  // what and why

 private:
  // A shortened() text without an allocation of its own.
  template <size_t kMost>
  class Text {
   public:
    Text() = default;
    explicit Text(std::string_view text)
        : size_(static_cast<uint8_t>(shortened(text, kMost).copy(bytes_.data(), bytes_.size()))) {}
    std::string_view view() const { return {bytes_.data(), size_}; }
    bool operator==(const Text&) const = default;

   private:
    std::array<char, kMost + 3> bytes_{};  // with the mark that it was shortened
    uint8_t size_ = 0;
  };
  struct KeptCutOff {
    int64_t at_ns;
    std::string_view reason;
    uint64_t unsent;
    MessageCount lost;
    Text<kNameBytes> name, user, account;
    Text<kAddressBytes> ip;
  };
  struct KeptGuesser : Failures {
    Text<kAddressBytes> ip;
    std::array<Text<kTriedNameBytes>, kUsers> users;  // empty ones last
  };

  struct Failure {
    std::string what, why;
    std::chrono::steady_clock::time_point at;
  };

  const int64_t minute_ns_;
  mutable std::mutex mutex_;         // guards the members below
  std::vector<KeptCutOff> cut_off_;  // oldest first
  uint64_t cut_off_count_ = 0;
  std::vector<KeptGuesser> guessers_;
  std::vector<Outsider> outsiders_;
  Refusal refusal_;
  std::string reload_error_;
  std::vector<UnappliedStream> unapplied_streams_;
  OutdatedImport outdated_import_;
  std::vector<Failure> failures_;  // oldest first
};

}  // namespace pipit

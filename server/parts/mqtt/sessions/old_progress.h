// The upgrade from releases up to 0.5.0, which wrote no notes. Their record kOldProgressSubject says how far they have copied the
// account's streams for its sessions. The first load treats the later messages as noted, and then deletes the record.
//
// The record has a Unix time in its first line, and a line "<life> <sequence> <stream>" for each stream that had later messages.
#pragma once
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "jetstream/runtime/copy_ledger.h"

namespace pipit {
struct Account;
struct Broker;
}  // namespace pipit

namespace pipit::mqtt {

struct OldProgress {
  std::string record;
  int64_t stored_ns = 0;                // Unix time; the earlier release has dealt with older notes
  std::set<std::string> patterns = {};  // of the stored subscriptions with QoS 1 or 2
};

// [a reactor] One backlog for each stream that may have such messages. Its numbers are the stream's sequences.
std::vector<js::CopyBacklogRef> backlogs_after(const OldProgress& progress, const Broker& broker,
                                               const Account& account);

}  // namespace pipit::mqtt

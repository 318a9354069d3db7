// HubStreams: which stream of the hub takes a subject of an outbox, by the hub's list of streams. Where the hub gives no
// list, the outbox learns the stream from each acknowledgement.
//
// No I/O. One thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace pipit {

class HubStreams {
 public:
  struct Stream {
    std::string name;
    std::vector<std::string> subjects;
    bool keeps = true;       // messages stay there under their subjects until a limit is reached
    size_t max_message = 0;  // bytes, with headers; 0: no limit
    size_t max_per_subject = 0;    // messages; 0: no limit
    std::string republished = {};  // the pattern of `republish`; empty: none
    uint64_t last_seq = 0;
    bool is_standalone = false;   // the stream's info shows that its server is not in a cluster
    bool allows_batches = false;  // `allow_batched`
    int64_t created_ns = 0;
  };
  // How several messages of one subject can be in flight without losing their order.
  enum class Pipelining : uint8_t { none, chain, batch };
  static constexpr uint32_t kUnknown = UINT32_MAX;

  // Forgets what the streams support, because a new link may lead to a different or reconfigured server.
  // `accepts_marked`: the hub's own streams accept an outbox's batches without `allow_batched`.
  void begin_link(bool accepts_marked = false);
  // Batches need a subscription for their longer reply subjects, which the hub's permissions may forbid.
  void set_hears_batches(bool hears) { hears_batches_ = hears; }
  // Looks for an offer of batches in an acknowledgement of the stream with this number.
  void note_batch_offer(uint32_t number, std::string_view ack);
  // How the id of a batch begins, for a subject whose pipelining() is `batch`.
  std::string_view batch_mark(const std::string& subject) const;
  void suspend_batches(uint32_t number, int64_t until_ns) {
    observed_[number].suspended_until_ns = until_ns;
  }
  // Never returns `chain` for a stream that may be in a cluster: after one mismatch of `Nats-Expected-Last-Msg-Id`, a
  // replicated stream of nats-server 2.15.3 stores nothing more from any publisher.
  Pipelining pipelining(const std::string& subject, int64_t now_ns) const;

  void set(std::vector<Stream> list);
  bool was_set() const { return was_set_; }
  bool has_listed() const { return !list_.empty(); }
  // Null: the list has none for it. Valid until set().
  const Stream* listed(std::string_view subject) const;
  // Whether the list has a stream of another name.
  bool lists_other_than(std::string_view name) const;
  // A stream that republishes messages on one of these patterns and takes no batches; null: there is none. Valid until set().
  const Stream* republishing(const std::vector<std::string>& patterns) const;
  // The stream of `subject` stores new messages after this sequence; 0: not known.
  uint64_t last_seq(std::string_view subject) const;
  // The stream with this number has stored a message at `seq`. A recreated stream starts lower. 0 changes nothing.
  void set_last_seq(uint32_t number, uint64_t seq);
  // A small number for each stream, which stays. A subject that is neither listed nor learned has kUnknown, unless the
  // list is empty and at most one stream has answered.
  uint32_t number_of(const std::string& subject) const;
  uint32_t number_by_name(std::string_view name);
  bool has_number(std::string_view name) const;
  const std::string& name_of(uint32_t number) const { return names_[number]; }
  // The stream with this number has answered a message on `subject`. True: number_of() has changed.
  bool learn(const std::string& subject, uint32_t number);

 private:
  static constexpr size_t kMostLearned = 16'384;

  // What the answers on the current link have shown about a stream.
  struct Observed {
    bool shares_subjects = false;        // a second stream, which may be in a cluster, answers too
    std::string_view offered_mark = {};  // empty: the stream has not offered batches
    int64_t suspended_until_ns = 0;      // the stream has refused a batch
  };

  bool takes_batches(const Stream& stream) const {
    return hears_batches_ && ((accepts_marked_ && stream.is_standalone) || stream.allows_batches);
  }

  bool accepts_marked_ = false, hears_batches_ = false;
  bool was_set_ = false;
  bool is_list_current_ = false;    // the list came over the current link
  std::vector<Observed> observed_;  // by number
  std::vector<std::string> names_;  // by number
  std::vector<std::pair<Stream, uint32_t>> list_;
  std::unordered_map<std::string, uint32_t> learned_;
};

}  // namespace pipit

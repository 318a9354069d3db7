// ReplyFilter: decides whether a stream's reply to an outbox message comes from the hub's stream for that subject.
//
// Every stream that stores the subject replies, including those of other edges. The filter compares the reply's name and domain
// with the hub's last complete stream list. It accepts every reply for a subject that this list does not cover.
//
// A mapping can redirect a listed subject to another stream. That stream's replies count only with evidence (Relation), which
// one query provides. The silence of the listed stream is no evidence, because its disk may be stalled.
//
// An account that has lost JetStream cannot replace the list. The list stays, because an empty one would trust every edge, and
// check_moved() recognises the stream that now stores the subjects.
//
// No I/O. One thread.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/jetstream/pub_ack_text.h"

namespace pipit {

class ReplyFilter {
 public:
  struct Listed {
    std::string name;
    std::optional<std::string> domain;  // nullopt: unknown
    std::vector<std::string> subjects;
  };
  struct Replier {
    std::string name, domain;
    auto operator<=>(const Replier&) const = default;
  };
  // What a query has shown about a replier that is not the listed stream.
  enum class Relation : uint8_t {
    unknown,    // the query has no answer yet
    unrelated,  // it may belong to another edge
    sibling,    // it is in the link's account, where the subjects of streams do not overlap
    imported,   // it is in another account, and has the hub's domain
    remote,     // it is in another domain, so a subject outside its own subjects was mapped
  };
  enum class Verdict : uint8_t {
    accepted,
    redirected,  // accepted from a stream that cannot confirm the listed stream's batches
    ignored,
    ask_hub,     // query the link's account for the replier, and call set_relation()
    ask_domain,  // query the replier's own domain, and call set_relation()
    pending,     // check the reply again after set_relation()
  };

  // In all functions, `reply` is the result of scanning `text`.
  static Replier replier_of(const js::PubAckText& reply, std::string_view text);
  // The stream's name without JSON's escapes.
  static std::string stream_of(const js::PubAckText& reply, std::string_view text);

  // A link to the same domain keeps the list, because the hub may be unable to repeat it during an election.
  void begin_link(const std::string& domain);
  void set_list(std::vector<Listed> list);
  // The hub cannot list its streams because a leader is missing. Until set_list(), only replies from its domain count.
  void note_election() { is_electing_ = true; }
  // `subjects`: those of a remote stream.
  void set_relation(const Replier& replier, Relation relation, std::vector<std::string> subjects);
  // Call it for each reply to a single message, even if the message `seq` is already released.
  void note_reply(uint64_t seq, const js::PubAckText& reply, std::string_view text);
  // `seq`: the message, if the listed stream may still reply to it individually; otherwise 0, which permits no redirection.
  Verdict check(const std::string& subject, uint64_t seq, const js::PubAckText& reply,
                std::string_view text);
  // For a reply that check() has not accepted, while the hub's API has no subscriber. Returns true for an acknowledgement with
  // the link's non-empty domain, and for a refusal by a stream that has sent one.
  bool check_moved(const js::PubAckText& reply, std::string_view text);
  bool is_listed(std::string_view subject) const { return find(subject) != nullptr; }

 private:
  struct Other {
    Relation relation = Relation::unknown;
    bool is_asked = false;
    std::vector<std::string> subjects;
    // One message that this stream has acknowledged. If a listed stream also replies to it, this stream only receives copies.
    uint64_t sample_seq = 0;
    std::string sample_subject;
    bool is_sample_shared = false;

    bool receives_copies() const;
  };

  const Listed* find(std::string_view subject) const;

  std::string link_domain_;
  std::vector<Listed> list_;
  std::map<Replier, Other> others_;
  std::set<std::string> moved_;  // streams that check_moved() has accepted since set_list()
  bool is_electing_ = false;
};

}  // namespace pipit

// ReplyFilter: decides whether a stream's reply to an outbox message comes from the hub's stream for that subject.
//
// Every stream that stores the subject replies, including those of other edges. The filter compares the reply's name and domain
// with the hub's last complete stream list. It accepts every reply for a subject that this list does not cover.
//
// A mapping can redirect a listed subject to another stream. A query identifies such a stream in the link's account
// (set_verdict()). For any other, the only evidence is that the listed stream is available but silent (note_silence()).
//
// No I/O. One thread.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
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
  enum class Verdict : uint8_t {
    accepted,
    redirected,  // accepted in place of the listed stream
    other_domain,
    other_name,     // the hub has not said yet whether the link's account has that stream
    other_account,  // or another server with the same domain, or without one
  };

  // A link to the same domain keeps the list, because the hub may be unable to repeat it during an election.
  void begin_link(const std::string& domain);
  void set_list(std::vector<Listed> list);
  // The hub cannot list its streams because a leader is missing. Until set_list(), only replies from its domain count.
  void note_election() { is_electing_ = true; }
  // For a stream whose verdict was other_name.
  void set_verdict(std::string_view stream, Verdict verdict);
  // The listed stream has ignored a message on `subject` repeatedly, although the hub listed it between the attempts. Returns
  // true if the subject now counts as redirected, which lasts until the listed stream replies.
  bool note_silence(const std::string& subject, bool is_standalone, int64_t now_ns);
  // For a reply to a message that is already released. If a listed stream has sent it, all redirections end.
  void note_late_reply(const js::PubAckText& reply, std::string_view text);
  // A lookup has failed, so the silence so far proves nothing.
  void forget_silences();

  // `reply` is the result of scanning `text`.
  Verdict check(const std::string& subject, const js::PubAckText& reply, std::string_view text);

 private:
  struct Silence {
    int64_t since_ns = 0;
    bool is_redirected = false;
  };

  const Listed* find(std::string_view subject) const;

  std::string link_domain_;
  std::vector<Listed> list_;
  std::map<std::string, Verdict, std::less<>> others_;  // by stream name
  std::map<std::string, Silence> silences_;             // by subject
  bool is_electing_ = false;
};

}  // namespace pipit

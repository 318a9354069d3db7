// InterestTable: the subscriptions of one account, from this server's clients and streams on all
// reactors, and from each leaf link. Links announce its entries to their peers. Used on one reactor
// that has links of the account.
//
// Each link sees different counts, because its own interest is excluded; see passes_on().
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace pipit {

class InterestTable {
 public:
  class Reader {
   public:
    // `count`: the present number of subscriptions to `subject` in the queue group `queue`; an empty `queue`: without a
    // group. Called at each change of a group, and when the first subscription without a group begins or the last ends.
    virtual void interest_changed(std::string_view subject, std::string_view queue,
                                  uint64_t count) = 0;
    // All reactors have reported their subscriptions. Called once, if that was not so at add_reader().
    virtual void interest_complete() = 0;

   protected:
    ~Reader() = default;
  };

  // `reactors`: how many of them will report, and call complete_one().
  explicit InterestTable(size_t reactors) : missing_(reactors) {}

  // A subscription of this server has begun or ended.
  void change(std::string_view subject, std::string_view queue, bool begins);
  // The leaf link `link` now has interest for `members` members of a queue group, or 1 without a group. 0: its interest
  // has ended.
  void change_link(std::string_view subject, std::string_view queue, uint64_t link,
                   uint32_t members);
  void complete_one();
  bool complete() const { return missing_ == 0; }

  // Registers `reader` for the link `link`. With `alone`, it does not see the interest of other
  // links. It receives changes only for entries that tell_more() has reported. Its callbacks must
  // not add or remove readers.
  void add_reader(Reader& reader, uint64_t link, bool alone);
  void remove_reader(Reader& reader);
  // Reports up to `count` further entries to `reader`. Returns false if none remain.
  bool tell_more(Reader& reader, size_t count);
  // Reports up to `count` entries again, starting after the key `after`. That key is empty at
  // first, and the call advances it. Returns false if none remain.
  bool tell_again(Reader& reader, std::string& after, size_t count);
  // Whether `reader` sees a plain subscription to exactly this subject.
  bool has_plain(const Reader& reader, std::string_view subject) const;

 private:
  struct OfLink {
    uint64_t link;
    uint32_t members;
  };
  struct Entry {
    uint64_t own = 0;  // subscriptions on this server
    std::vector<OfLink> links;
  };
  struct Seat {
    Reader* reader;
    uint64_t link;
    bool alone;
    bool told_all = false;
    std::string told;  // up to this key, unless told_all; empty: nothing
  };
  using Entries = std::map<std::string, Entry, std::less<>>;  // by "subject" or "subject queue"

  Entries::iterator at(std::string_view subject, std::string_view queue);
  static uint64_t seen_by(const Seat& seat, const Entry& entry, uint64_t enough);
  static void tell_entry(const Seat& seat, const Entries::value_type& entry);
  void tell(Entries::iterator changed, std::string_view subject, std::string_view queue,
            uint64_t source, bool begins);

  Entries entries_;
  std::string key_;
  std::vector<Seat> seats_;
  size_t missing_;
};

}  // namespace pipit

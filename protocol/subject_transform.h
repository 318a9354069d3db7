// SubjectTransform: turns one subject into another by a source pattern and a destination with
// mapping functions (NATS docs, "Subject Mapping"): {{wildcard(n)}} or $n, {{partition(n,i,..)}},
// {{split(i,sep)}}, {{splitfromleft(i,n)}}, {{splitfromright(i,n)}}, {{slicefromleft(i,n)}},
// {{slicefromright(i,n)}}, {{left(i,n)}}, {{right(i,n)}}, {{random(n)}}. Used by streams, republish,
// sources, and the mappings, imports and exports of accounts. Immutable once made; any thread.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/subject.h"

namespace pipit::proto {

class SubjectTransform {
 public:
  // A longer result counts as no valid subject.
  static constexpr size_t kMaxResultBytes = size_t{1} << 20;

  // An empty `source` is ">". Nothing if the two do not fit together; `fault` then says why, in
  // nats-server's words. Requires: `destination` is not empty.
  static std::optional<SubjectTransform> make(std::string_view source, std::string_view destination,
                                              std::string& fault);

  // One that can be undone, as imports need it: nothing but wildcards, and every one of the source.
  static std::optional<SubjectTransform> make_reversible(std::string_view source,
                                                         std::string_view destination,
                                                         std::string& fault);
  // The way back. Requires: make_reversible() made it.
  SubjectTransform reversed() const;

  // Appends what `subject` becomes. False, and nothing appended, if the source does not match it,
  // or if it or what it would become is no literal subject. `random` is the caller's state for
  // {{random(n)}}, advanced by its use.
  bool apply(std::string_view subject, std::string& out, uint64_t& random) const;
  // The same for a subject that may have tokens '*' and '>', and may become one: a subscription's, or
  // what a client publishes to. False if the source does not match it or what it becomes is no valid
  // subject.
  bool apply_to_pattern(std::string_view subject, std::string& out, uint64_t& random) const;

 private:
  enum class Function : uint8_t {
    literal,
    wildcard,
    partition,
    split,
    split_from_left,
    split_from_right,
    slice_from_left,
    slice_from_right,
    left,
    right,
    random,
  };
  // One token of the destination.
  struct Part {
    Function function = Function::literal;
    std::string text;                // the literal, or what split() splits by
    std::vector<int64_t> wildcards;  // as written, counted from 1; once made: tokens of the subject
    int32_t number = 0;
  };
  struct Name {
    std::string_view name;
    Function function;
  };

  static const Name kNames[];
  static std::optional<Part> parse_token(std::string_view token, std::string& fault);
  static std::optional<Part> parse_call(Function function, std::string_view token,
                                        std::string_view arguments, std::string& fault);
  friend std::string check_mapping(std::string_view source, std::string_view destination);
  // False: the result is too long, and `out` may hold a part of it.
  bool write(std::string_view subject, const Tokens& tokens, std::string& out,
             uint64_t& random) const;

  std::string source_, destination_;
  size_t source_tokens_ = 0;
  bool ends_in_fwc_ = false;  // both do, or neither
  std::vector<Part> parts_;   // without the destination's '>'
};

// Is `destination` valid for a stream's subjects from `source`? Stricter than make(), which leaves
// blanks to others.
// An empty destination stands for no change and is fine. Returns the fault, or an empty string.
std::string check_mapping(std::string_view source, std::string_view destination);

// "a.*.b.*" -> "a.$1.b.$2": what keeps the wildcards of a pattern, as a destination.
std::string with_placeholders(std::string_view pattern);
// "a.$2.{{wildcard(1)}}" -> "a.*.*". `order`, if given: which wildcard each of them stood for.
std::string with_wildcards(std::string_view destination, std::vector<size_t>* order = nullptr);
// "a.$1.{{split(2,-)}}.b" -> "a.*.>": a pattern that matches all that `destination` can become. An empty one keeps any subject.
std::string pattern_of_results(std::string_view destination);

}  // namespace pipit::proto

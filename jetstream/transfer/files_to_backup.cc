#include "jetstream/transfer/files_to_backup.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "jetstream/archive/archive_entries.h"
#include "jetstream/archive/s2_stream.h"
#include "jetstream/store/sequence_set.h"
#include "jetstream/transfer/archived_state.h"
#include "jetstream/transfer/stream_files.h"

namespace pipit::js {
namespace {

// The first pass, which collects everything except the messages.
struct Survey final : RestoreSink {
  FilesSurvey result;
  const uint64_t asked;
  const std::function<void(const ArchivedMessage&)>& on_message;
  store::SequenceSet messages;
  store::SequenceRange run{1, 0};  // consecutive messages not yet added to the set
  // The newest sequences and their timestamps. It keeps several, because later files may delete the
  // last ones.
  std::deque<std::pair<uint64_t, int64_t>> newest;

  Survey(uint64_t seq, const std::function<void(const ArchivedMessage&)>& each)
      : asked(seq), on_message(each) {}
  void found(const ArchivedMessage& message) override { on_message(message); }
  void ended(uint64_t /*last_seq*/, int64_t ts_ns) override { result.last_ts_ns = ts_ns; }
  Result<void> message(const ArchivedMessage& message) override {
    if (message.seq != run.last + 1 || run.last < run.first) {
      end_run();
      run.first = message.seq;
    }
    run.last = message.seq;
    if (message.seq == asked) result.asked_ns = message.ts_ns;
    constexpr size_t kNewestMost = 1000;
    newest.emplace_back(message.seq, message.ts_ns);
    if (newest.size() > kNewestMost) newest.pop_front();
    return {};
  }
  void end_run() {
    if (run.first <= run.last) messages.insert(run);
    run = {1, 0};
  }
  Result<void> removed(store::SequenceRange range) override {
    result.deleted.insert(range);
    return {};
  }
  Result<void> consumer(ArchivedConsumer consumer) override {
    if (!consumer.config.direct) result.consumers.push_back(std::move(consumer));
    return {};
  }
  void created(int64_t) override {}
  Result<void> reaches(uint64_t seq) override {
    result.last_seq = seq;
    return {};
  }
};

// The second pass, which copies the messages that were not deleted.
struct MessageCopy final : RestoreSink {
  const FilesSurvey& survey;
  archive::EntryWriter& entries;

  MessageCopy(const FilesSurvey& found, archive::EntryWriter& to) : survey(found), entries(to) {}
  Result<void> message(const ArchivedMessage& message) override {
    if (survey.deleted.contains(message.seq)) return {};
    return entries.write(message.subject, message.ts_ns, message.seq, message.headers,
                         message.payload);
  }
  Result<void> removed(store::SequenceRange) override { return {}; }
  Result<void> consumer(ArchivedConsumer) override { return {}; }
  void created(int64_t) override {}
  Result<void> reaches(uint64_t) override { return {}; }
};

// Visits the ranges of `all` that are not in `without`, in order.
template <class Visit>
void visit_rest(store::SequenceRange all, const store::SequenceSet& without, const Visit& visit) {
  for (uint64_t seq = without.next_absent(all.first); seq <= all.last;) {
    const uint64_t end = without.next_present(seq);
    visit(store::SequenceRange{seq, std::min(all.last, end - 1)});
    if (end > all.last) return;
    seq = without.next_absent(end);
  }
}

// Sorts block files by their numbers.
bool comes_before(const std::string& a, const std::string& b) {
  return a.size() != b.size() ? a.size() < b.size() : a < b;
}

Result<void> read_all_files(FileFolder& folder, StreamFiles& files, bool messages_only) {
  std::vector<std::string> names = folder.names();
  std::sort(names.begin(), names.end(), comes_before);
  for (const std::string& name : names) {
    if (messages_only && !name.ends_with(".blk")) continue;
    auto content = folder.read(name);
    if (!content) return content.error();
    PIPIT_TRY(files.take(name, std::move(content).value()));
  }
  return files.end();
}

}  // namespace

Result<FilesSurvey> survey_files(FileFolder& folder, const std::string& stream, uint64_t asked,
                                 const std::function<void(const ArchivedMessage&)>& on_message) {
  Survey survey(asked, on_message);
  StreamFiles files(survey, stream, StreamFiles::Damage::pass_over);
  PIPIT_TRY(read_all_files(folder, files, false));
  survey.end_run();
  FilesSurvey& found = survey.result;
  if (folder.is_purged() && found.last_seq != 0) found.deleted.insert({1, found.last_seq});
  const store::SequenceSet& there = survey.messages;
  constexpr uint64_t kNone = ~uint64_t{0};
  for (uint64_t seq = there.next_present(0); seq != kNone;) {
    const uint64_t end = there.next_absent(seq);
    visit_rest({seq, end - 1}, found.deleted,
               [&](store::SequenceRange range) { found.messages += range.last - range.first + 1; });
    seq = there.next_present(end);
  }
  for (const store::SequenceRange damaged : files.damaged())
    visit_rest(damaged, found.deleted,
               [&](store::SequenceRange range) { found.lost.push_back(range); });
  found.damaged_consumers = files.damaged_consumers();
  for (const auto& [seq, ts_ns] : survey.newest) {
    if (found.deleted.contains(seq)) continue;
    found.newest_seq = seq;
    found.newest_ns = ts_ns;
  }
  return std::move(found);
}

Result<void> write_files_as_backup(FileFolder& folder, const std::string& stream,
                                   int64_t created_ns, const FilesSurvey& survey,
                                   archive::ByteSink& to) {
  ArchivedState state;
  state.first_seq = survey.messages > 0 ? 1 : survey.last_seq + 1;
  state.last_seq = survey.last_seq;
  state.last_ts_ns = survey.last_ts_ns;
  state.consumers = survey.consumers.size();
  state.created_ns = created_ns;
  state.is_moved = true;
  archive::S2Writer compressed(to);
  archive::EntryWriter entries(compressed);
  std::string text;
  proto::JsonWriter json(text);
  write_archived_state(json, state);
  PIPIT_TRY(entries.write("state.json", created_ns, 0, {}, text));
  for (const ArchivedConsumer& consumer : survey.consumers)
    PIPIT_TRY(entries.write("consumers/" + consumer.config.name, created_ns, 0, {},
                            write_archived_consumer(consumer)));
  MessageCopy copy(survey, entries);
  StreamFiles files(copy, stream, StreamFiles::Damage::pass_over);
  PIPIT_TRY(read_all_files(folder, files, true));
  PIPIT_TRY(entries.end());
  return compressed.end();
}

}  // namespace pipit::js

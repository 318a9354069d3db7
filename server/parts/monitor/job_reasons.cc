#include "server/parts/monitor/job_reasons.h"

#include <string>
#include <utility>

#include "protocol/figure_text.h"

namespace pipit {

void judge_jobs(const ConsumerSample& consumer, int64_t now_ns,
                std::vector<HealthReason>& reasons) {
  using Kind = HealthReason::Kind;
  const std::string name = name_text(consumer.name), stream = name_text(consumer.stream);
  const auto add = [&](Kind kind, std::string text, std::string what, std::string more,
                       std::string todo) {
    reasons.push_back({kind, std::move(text), consumer.account, consumer.stream, consumer.name,
                       std::move(what), std::move(more), std::move(todo),
                       HealthReason::Show::stream});
  };
  if (consumer.gave_up) {
    std::string seqs = consumer.given_up_seqs.size() == 1 ? "sequence" : "sequences";
    for (const uint64_t seq : consumer.given_up_seqs)
      seqs += (seq == consumer.given_up_seqs.front()  ? " "
               : seq == consumer.given_up_seqs.back() ? " and "
                                                      : ", ") +
              count_text(seq);
    add(Kind::gave_up, name + " gave up on messages of " + stream,
        name + " gave up on " + count_text(consumer.given_up, "message", "messages"),
        consumer.jobs && consumer.jobs->lacks_receiver
            ? "They were terminated or have reached max_deliver, and wait for a dead-letter stream."
            : "They reached max_deliver without an acknowledgement.",
        "Find out why these messages fail: " + seqs + " of " + stream +
            ". Then delete them, or create a dead-letter stream with pipit.dead_letters_of.");
  }
  if (!consumer.jobs) return;
  const JobQueueFigures& jobs = *consumer.jobs;
  const std::string receiver = name_text(jobs.receiver);
  if (!jobs.refusal.empty()) {
    const std::string text = receiver + " refuses the dead letters of " + name;
    add(Kind::dead_letters_refused, text, text,
        "The cause: " + jobs.refusal + ". " + count_text(jobs.dying, "job waits", "jobs wait") +
            " in " + stream + ".",
        "Make room in " + receiver + ", change its settings, or create it again." +
            (jobs.first_dying == 0
                 ? ""
                 : " To drop a job instead, delete its message: the first is sequence " +
                       count_text(jobs.first_dying) + " of " + stream + "."));
  }
  if (jobs.has_new_letters)
    add(Kind::dead_letters, "Jobs of " + name + " have become dead letters",
        name + " has sent " +
            count_text(jobs.max_deliver_letters + jobs.terminated_letters, "dead letter",
                       "dead letters"),
        "Since startup, " + count_text(jobs.max_deliver_letters) + " reached max_deliver and " +
            count_text(jobs.terminated_letters) + " were terminated.",
        "Read them in " + receiver + ", and replay them when the cause is fixed.");
  if (jobs.stuck_seq != 0)
    add(Kind::key_stuck, "A key of " + name + " is stuck",
        "The key " + name_text(jobs.stuck_key) + " of " + name + " is stuck",
        count_text(jobs.stuck_held, "job is", "jobs are") + " held, for " +
            span_text(now_ns - jobs.stuck_ns) + " now.",
        "Find out why this job does not finish: sequence " + count_text(jobs.stuck_seq) + " of " +
            stream + ".");
}

}  // namespace pipit

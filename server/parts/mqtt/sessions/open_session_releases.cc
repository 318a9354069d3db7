// The second half of a QoS 2 delivery: the client confirms the message (PUBREC), and the server
// releases its packet id (PUBREL). The id is stored before PUBREL is sent. It stays stored until
// the client has sent PUBCOMP and the queue's acknowledgement is on disk. After a crash, the client
// therefore receives either the message with the same id, or PUBREL again.
#include <algorithm>
#include <utility>

#include "server/broker/reactor.h"
#include "server/parts/mqtt/mqtt_connection.h"
#include "server/parts/mqtt/service.h"
#include "server/parts/mqtt/sessions/open_session.h"

namespace pipit::mqtt {
namespace {

bool is_over(const Release& release) { return release.is_settled && release.is_completed; }

}  // namespace

void OpenSession::release(const InflightMessage& flight) {
  session_->make_unfinished().releases.push_back({flight.stream_seq, flight.packet_id});
  save_releases();
}

void OpenSession::complete(uint16_t packet_id) {
  const auto found = std::ranges::find(session_->releases(), packet_id, &Release::packet_id);
  if (found == session_->releases().end()) return;
  found->is_completed = true;
  save_releases();
}

// Only one write runs at a time, and it covers all changes since the previous one.
void OpenSession::save_releases() {
  if (saves_releases_) return;
  std::vector<uint16_t> written, left_out;
  std::vector<Release> kept;
  for (const Release& release : session_->releases()) {
    if (!release.is_saved) written.push_back(release.packet_id);
    if (is_over(release))
      left_out.push_back(release.packet_id);
    else
      kept.push_back(release);
  }
  if (written.empty() && (left_out.empty() || has_ended_)) return;
  saves_releases_ = true;
  begin_write();
  session_->has_side_records = true;
  // Errors are ignored, because a full store regains space only if clients can consume their
  // messages.
  realm_.records().save_releases(
      api(), session_->client_id, kept,
      [self = shared_from_this(), written, left_out](const Result<void>&) {
        self->releases_saved(written, left_out);
        self->end_write();
      });
}

void OpenSession::releases_saved(const std::vector<uint16_t>& written,
                                 const std::vector<uint16_t>& left_out) {
  saves_releases_ = false;
  std::erase_if(session_->make_unfinished().releases, [&](const Release& release) {
    return std::ranges::find(left_out, release.packet_id) != left_out.end();
  });
  for (Release& release : session_->releases()) {
    if (release.is_saved || std::ranges::find(written, release.packet_id) == written.end())
      continue;
    release.is_saved = true;
    settle(release);
  }
  save_releases();
  Endpoint* const device = has_ended_ ? nullptr : reactor_.find(holder_);
  if (device != nullptr) static_cast<MqttConnection*>(device)->on_releases(written);
}

void OpenSession::settle_releases(uint64_t seq) {
  for (Release& release : session_->releases())
    if (release.is_saved && !release.is_settling && release.stream_seq <= seq) settle(release);
}

// The next holder does not wait for this acknowledgement, but repeats it.
void OpenSession::settle(Release& release) {
  release.is_settling = true;
  const Queues::Done settled = [self = shared_from_this(),
                                packet_id = release.packet_id](const Result<void>&) {
    if (self->has_ended_) return;
    for (Release& each : self->session_->releases())
      if (each.packet_id == packet_id) each.is_settled = true;
    self->save_releases();
  };
  realm_.records().after_handovers(
      api(), [queues = &realm_.queues(), to = &api(), seq = release.stream_seq, settled,
              queue = release.stream_seq == 0 ? std::string() : session_->consumer] {
        queues->acknowledge(*to, queue, seq, settled);
      });
}

}  // namespace pipit::mqtt

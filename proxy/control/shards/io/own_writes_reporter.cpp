#include "proxy/control/shards/io/own_writes_reporter.h"

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <vector>

#include "consensus/base/limits.h"
#include "proxy/common/atomic_file.h"
#include "proxy/common/clock.h"
#include "proxy/common/descriptor.h"
#include "proxy/common/log.h"
#include "proxy/config/substitution.h"

namespace quorate::control {

namespace {

constexpr base::Duration kBetweenNotesOfWrites = std::chrono::milliseconds(500);

/// Returns true if no crash of the machine can bring the file back.
bool delete_durably(const std::string& folder, const std::string& path) {
  const common::Descriptor directory(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return ::unlink(path.c_str()) == 0 && ::fsync(directory.number()) == 0;
}

}  // namespace

void OwnWritesReporter::set_membership(member::Membership& membership) {
  if (!settings_.cluster.grouped()) return;
  membership_ = &membership;
  is_member_ = settings_.cluster.role != config::MemberRole::kObserver;
  // The map notes the end of an observer's session, so nobody has to answer for it.
  knows_predecessor_ = !is_member_;
  if (!is_member_) return;
  const auto bytes = config::read_file(path(), 4 * limits::kMiB);
  if (bytes && delete_durably(settings_.cluster.data_dir, path()))
    knows_predecessor_ = own_.inherit(bytes.value());
}

void OwnWritesReporter::on_map() {
  // A map with the session of this process is newer than any map of its predecessor.
  if (knows_predecessor_ || membership_ == nullptr ||
      !topology_.map().sessions.contains(membership_->session())) {
    return;
  }
  own_.add_unknown_writer(topology_.map());
  knows_predecessor_ = true;
}

void OwnWritesReporter::on_tick(const Tick& tick) {
  if (membership_ == nullptr) return;
  on_map();
  const member::MemberStatus status = tick.membership.member_status();
  add_observers_without_session(status, false);
  const cluster::ClusterMap& map = topology_.map();
  const auto self = map.sessions.find(is_member_ ? tick.membership.session()
                                                 : static_cast<cluster::SessionId>(status.id));
  if (self == map.sessions.end() || tick.now < next_note_ ||
      self->second.checked_index >= newest_open_proof(map)) {
    return;
  }
  next_note_ = base::kNever;
  // Each worker gets the question after the plan of this map.
  queries_.gather_counters([this, session = self->first, asked = newest_open_proof(map)](
                               const std::vector<relay::WorkerReport>& reports) {
    next_note_ = {};
    if (membership_ == nullptr || newest_open_proof(topology_.map()) > asked) return;
    std::vector<relay::WorkerReport::Writes> writes;
    for (const relay::WorkerReport& report : reports)
      writes.insert(writes.end(), report.writes.begin(), report.writes.end());
    send_note(session, writes);
  });
}

void OwnWritesReporter::send_note(cluster::SessionId session, OwnWrites::Writes writes) {
  add_observers_without_session(membership_->member_status(), true);
  next_note_ = base::kNever;
  membership_->request(cluster::Change(own_.note(topology_.map(), session, writes)),
                       [this](const group::Outcome&) {
                         next_note_ = common::monotonic_now() + kBetweenNotesOfWrites;
                       });
}

void OwnWritesReporter::add_observers_without_session(const member::MemberStatus& status,
                                                      bool counts_present) {
  const bool has_left = std::exchange(observers_left_, status.observers_left_without_session) !=
                        status.observers_left_without_session;
  if (has_left || (counts_present && status.has_observer_without_session))
    own_.add_unknown_writer(topology_.map());
}

void OwnWritesReporter::close() {
  const member::Membership* membership = std::exchange(membership_, nullptr);
  if (membership == nullptr || !is_member_ || !knows_predecessor_ || !owns_data_dir_()) return;
  add_observers_without_session(membership->member_status(), true);
  std::vector<relay::WorkerReport::Writes> writes;
  for (const auto& worker : workers_) {
    const std::vector<relay::WorkerReport::Writes> own = worker->final_writes();
    writes.insert(writes.end(), own.begin(), own.end());
  }
  const auto bytes = own_.encode(topology_.map(), writes);
  if (!bytes) return;
  if (const auto why = common::write_atomically(path(), *bytes, 0600, common::Durability::kName))
    common::log_warn("cannot save the last writes", {{"file", path()}, {"why", *why}});
}

}  // namespace quorate::control

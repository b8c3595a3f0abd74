// SaveRunner: makes the servers finish the saves that the map requests
// (consensus/cluster/changes/saves.h), each with a redis::SaveBarrier.
//
// One server of a pool saves at a time. A server with a problem lets the next one go on, and is
// asked again. A replica first reaches the offset that its primary had after the request. All
// progress is in the map, so a new leader repeats at most one save of each pool. Pure; called by
// io/save_driver.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backends/redis/persistence/save_barrier.h"
#include "consensus/base/time.h"
#include "consensus/cluster/cluster_change.h"

namespace quorate::control {

class SaveRunner {
 public:
  /// Sends `command`, unless that is empty, and then asks for the persistence and for INFO.
  struct Question {
    cluster::BackendSerial saver{};  ///< the server that must save
    cluster::BackendSerial asked{};  ///< that server, or its primary
    std::string command{};
  };
  struct Answer {
    std::optional<std::string> failure{};  ///< why nothing else is known
    std::optional<std::string> command_error{};
    cluster::Persistence persistence{};
    std::string info{};  ///< the sections Server, Persistence and Replication
  };
  struct Output {
    std::vector<Question> questions{};  ///< on_answer() must follow each
    /// The caller may drop any of them: a later step decides again.
    std::vector<cluster::NoteSave> proposals{};
  };

  /// Returns what is due. The leader calls it every 100 ms.
  Output step(const cluster::ClusterMap& map, base::Instant now);
  void on_answer(const cluster::ClusterMap& map, cluster::BackendSerial saver, const Answer& answer,
                 base::Instant now);
  /// Returns true while further questions may come for this server.
  bool has_attempt(cluster::BackendSerial saver) const { return attempts_.contains(saver); }

 private:
  struct Attempt {
    cluster::PoolSerial pool{};
    uint64_t request = 0;
    uint32_t primary_term = 0;         ///< Shard::since
    cluster::BackendSerial primary{};  ///< until it has told its offset, if the saver is a replica
    uint64_t offset = 0;               ///< that the saver must reach
    cluster::Persistence persistence{};  ///< for which the barrier was made
    std::optional<redis::SaveBarrier> barrier{};
    std::string command{};  ///< goes with the next question
    std::string problem{};
    base::Instant failing_since = base::kNever;
    base::Instant next_question{};  ///< kNever while a question is under way
    bool is_saving = false;
    bool is_done = false;
  };

  static Attempt attempt_for(const cluster::ClusterMap& map, const cluster::Backend& server);
  bool is_other_saving(const Attempt& attempt) const;
  /// Returns why the attempt has not advanced, if the reason may pass by itself.
  std::optional<std::string> advance(const cluster::ClusterMap& map, const cluster::Backend& server,
                                     Attempt& attempt, const Answer& answer, base::Instant now);

  std::map<cluster::BackendSerial, Attempt> attempts_;
};

}  // namespace quorate::control

// ScriptWatch: finds the script that keeps a server busy, and puts it on the process's list
// (relay/shared/busy_script_list.h). ScriptGate then keeps the script from the pool's other
// servers.
//
//   a link with scripts is silent --> PING on the urgent link --> -BUSY, twice --> refused
//                  |                        '--> any other end, or input on the link --> nothing
//                  '--> for long: the likely retries wait for the answer
//
// A busy server answers -BUSY on every connection but one: that of the script. So a link that stays
// silent has the script, and a script that only waits behind another proxy's script is answered.
// For this reason the socket of a link that has timed out *lingers* until the server has answered.
//
// A second record refuses the new scripts of the same user, until a PING gets anything but -BUSY.
// Each worker that has obeyed this record sends such PINGs, so the record outlasts no blockage.
//
// The watch also tells the process which scripts have ended normally (shared/ended_scripts.h).
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "consensus/base/fields.h"
#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/busy/suspects.h"
#include "proxy/redis/busy/urgent_requests.h"

namespace quorate::redis {

class ScriptWatch final : public Receiver {
 public:
  ScriptWatch(Core& relay, ScriptCalls& calls, UrgentRequests& urgent)
      : Receiver(relay.receivers), relay_(relay), calls_(calls), urgent_(urgent) {}

  /// Notes that the link's next request makes this call.
  void note_next(link::Link& link, const ScriptCall& call);
  /// Returns true if the call must wait a moment, so that a new script and another script are not
  /// candidates together (suspects.h).
  bool is_too_early(const link::Link& link, const ScriptCall& call);
  /// Withdraws the record when its server is no longer busy. REQUIRES: record.is_running.
  void follow(const PoolPlan& pool, const cluster::BusyScripts& record);

  bool on_push(link::Link& link, const link::ReplyPiece& piece) override;
  void on_script_killed(const link::Link& link) override;
  void on_request_failed(const link::Link& link) override;
  void on_replies_read(link::Link& link) override;
  void on_link_closing(const link::Link& link, relay::LinkLoss loss) override;
  void on_time() override;

 private:
  struct LinkScripts {
    link::Link* link = nullptr;
    std::vector<SentScript> sent{};  ///< the oldest may be answered already
    base::Instant last_new{};        ///< when a new script was sent last
    base::Instant judged_heard =
        base::kNever;  ///< the silence since this input has had its verdict
  };
  struct Watch {
    link::Link* link;  ///< nullptr once the socket is closed
    cluster::BackendId backend;
    base::Instant heard;  ///< the link's last input
    base::Instant began;
    base::Instant silent_since;  ///< of the whole server
    Suspects suspects;
    base::Instant next_ping{};  ///< kNever while a PING is unanswered
    uint32_t busy_replies = 0;
    bool was_killed = false;
    bool delays_calls = false;
  };

  /// A server that a script is known to block.
  struct Blockage {
    cluster::BackendId backend;
    cluster::BusyScripts withdrawal;
    base::Instant next_ping{};  ///< kNever while a PING is unanswered
  };

  void drop_answered(LinkScripts& scripts);
  Watch* watch_of(const link::Link& link);
  /// Returns nullptr if no script has left, or too many links are watched.
  Watch* begin(LinkScripts& scripts);
  void advance_all();
  /// Returns false if the watch has ended.
  bool advance(uint64_t id, Watch& watch);
  void on_ping(uint64_t id, const UrgentRequests::Result& result);
  void ping_blocked_servers();
  void on_ping_of_blocked(uint64_t id, const UrgentRequests::Result& result);
  /// Returns the record.
  cluster::BusyScripts publish(uint64_t id, cluster::BackendId backend, uint64_t wait_until_ms,
                               std::vector<cluster::ScriptPattern> patterns,
                               bool is_running = false);
  /// Returns a number that no other proxy uses.
  uint64_t new_id() { return relay_.random.below(base::kMaxFieldNumber); }

  Core& relay_;
  ScriptCalls& calls_;
  UrgentRequests& urgent_;
  std::unordered_map<const link::Link*, LinkScripts> links_;
  std::map<uint64_t, Watch> watches_;       // by the id of their record
  std::map<uint64_t, Blockage> blockages_;  // likewise
  uint32_t new_scripts_ = 0;                // in the second that ends at counted_until_
  base::Instant counted_until_{};
};

}  // namespace quorate::redis

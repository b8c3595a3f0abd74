// Prober: the health check. Sends PING or `version` to every backend in rounds, over a separate
// connection, on the control loop. Outage decides if a round without a reply is a failure, and
// Health decides about ejection. A new connection to Redis also reads the run_id from INFO.
//
// An unanswered request stays on its connection for several rounds, because a busy server replies
// later. Meanwhile the prober makes a *TCP check*: it opens and closes one more connection. The
// host of a busy server accepts it; a dead host does not. More checks would fill the listen queue.
// A TCP check never has TLS, because a busy server does not shake hands. For the same reason, a TLS
// connection that is not made in half a round is followed by a TCP check.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "backends/io/dialer.h"
#include "backends/io/stream.h"
#include "consensus/base/byte_chain.h"
#include "consensus/base/error.h"
#include "consensus/base/random.h"
#include "proxy/control/health/backend_tracker.h"
#include "proxy/control/health/outage.h"
#include "proxy/relay/shared/link_event.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::control {

struct ProbeResult {
  cluster::BackendId backend;
  uint64_t order;  ///< the argument of ask(); 0 for a periodic round
  bool answered;
  bool undecided;              ///< not answered, but no failure yet: see Outage
  base::Error failure;         ///< why the probe got no valid reply
  std::string server_version;  ///< empty if unknown
  std::string run_id;          ///< empty if unknown, and for memcached
  base::Duration outage{};     ///< time since probes began to go unanswered
  bool is_of_voters = false;   ///< not a probe of this observer, but what the voters tell
  std::optional<base::Duration> round_trip_time{};  ///< see group::ProbeResult; only of Redis

  CheckResult::End end() const {
    using enum CheckResult::End;
    if (answered) return kAnswered;
    return undecided ? kUndecided : kFailed;
  }
};

struct ProbeTarget {
  std::shared_ptr<const relay::BackendPlan> backend;
  cluster::Protocol protocol{};
  base::Duration interval{};  ///< zero means that only ask() and probe_at() start a round
  base::Duration timeout{};   ///< time limit of one round
  base::Duration busy_timeout{};
  bool is_large =
      false;  ///< sends redis::large_probe(), which other proxies as backends may refuse
  bool may_kill_scripts = false;  ///< see Outage::is_kill_due()
};

class Prober : public io::Stream::Listener {
 public:
  using OnResult = std::function<void(const ProbeResult&)>;
  using OnNews = std::function<void(cluster::BackendId, relay::BackendNews)>;

  Prober(uv_loop_t* loop, io::ReadBuffer& buffer, uint64_t seed, OnResult on_result,
         OnNews on_news);
  ~Prober() override;

  /// Sets the backends to probe. Backends that stay keep their connections.
  void set_targets(const std::vector<ProbeTarget>& targets);
  bool has_target(cluster::BackendId id) const { return probes_.contains(id); }
  /// Returns nullptr unless has_target().
  const relay::BackendPlan* server_of(cluster::BackendId id) const;
  /// Starts one round now; its result carries `order`, which must not be 0. A round in progress
  /// ends as unanswered.
  void ask(cluster::BackendId id, uint64_t order, base::Duration timeout);
  /// Sets the time of the next round, which may be kNever. Does nothing during a round.
  void probe_at(cluster::BackendId id, base::Instant time, bool keeps_connection);
  /// Begins the next round at once, but at most 20 times a second. Does nothing during a round, or
  /// for a backend without an interval.
  void hurry(cluster::BackendId id);
  /// Treats the silence of a server that answers others as a broken link: closes the connection,
  /// reports kUnreachable, and fails each round until a reply comes.
  void give_up(cluster::BackendId id);
  /// Reconnects in the next round. Reports kReplaced if another process answers.
  void look_for_replacement(cluster::BackendId id);
  /// The loop must keep running until the handles are closed.
  void close();

  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream&, size_t) override {}

 private:
  struct Probe;

  Probe* find(cluster::BackendId id) const;
  void begin_round(Probe& probe);
  void on_round_expired(Probe& probe);
  void dial(Probe& probe);
  void on_dialed(cluster::BackendId id, uint64_t round, io::Stream* stream, const base::Error& why);
  void tcp_check(Probe& probe);
  void tcp_check_during_dial(Probe& probe);
  void ping(Probe& probe);
  void send_request(Probe& probe, std::string_view request);
  void send(Probe& probe);
  void judge(Probe& probe, std::string_view reply);
  void ask_if_killable(Probe& probe, std::string busy_reply);
  void request_run_id(Probe& probe);
  void on_identity(Probe& probe, std::string run_id);
  void disconnect(Probe& probe);
  void succeed(Probe& probe);
  void refuse(Probe& probe, base::Error why);
  void miss(Probe& probe, Symptom symptom, base::Error why);
  void end_round(Probe& probe, std::optional<base::Error> failure);
  static void schedule(Probe& probe, base::Duration wait, void (Prober::*then)(Probe&));

  uv_loop_t* loop_;
  io::Dialer dialer_;
  base::ChunkPool chunks_;
  base::Random random_;
  OnResult on_result_;
  OnNews on_news_;
  std::map<cluster::BackendId, Probe*> probes_;
};

}  // namespace quorate::control

// Prober: asks every backend, over and over, whether it answers: PING or `version`, on a connection
// of its own, all on the control loop. Outage decides whether a round without an answer has
// failed, and Health what follows from that. Between two rounds a new connection to Redis is asked
// which process is there (INFO's run_id).
//
// An unanswered question stays on its connection over several rounds, as a busy server answers it
// later. Meanwhile one more connection is made and closed (the *knock*): a busy server's host
// accepts it, a host that is gone does not. One is enough, and more would fill the listen queue.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "backends/io/dialer.h"
#include "backends/io/stream.h"
#include "consensus/base/byte_chain.h"
#include "consensus/base/random.h"
#include "proxy/control/outage.h"
#include "proxy/relay/backend_news.h"
#include "proxy/relay/serving_plan.h"

namespace quorate::process {

struct ProbeResult {
  cluster::BackendId backend;
  uint64_t order;  ///< what ask() was given; 0: nobody asked for this round
  bool answered;
  bool undecided;              ///< not answered, but no failure yet: see control::Outage
  std::string failure;         ///< why not
  std::string server_version;  ///< empty: not told
  std::string run_id;          ///< of the process that answered; empty: not told (or memcached)
  base::Duration latency{};    ///< of the whole round
  base::Duration outage{};     ///< for how long probes are not answered
};

struct ProbeTarget {
  std::shared_ptr<const relay::BackendPlan> backend;
  cluster::Protocol protocol{};
  base::Duration interval{};  ///< zero: only when asked to
  base::Duration timeout{};   ///< of one round
  base::Duration busy_timeout{};
};

class Prober : public io::Stream::Listener {
 public:
  using OnResult = std::function<void(const ProbeResult&)>;
  using OnNews = std::function<void(cluster::BackendId, relay::BackendNews)>;

  Prober(uv_loop_t* loop, io::ReadBuffer& buffer, uint64_t seed, OnResult on_result,
         OnNews on_news);
  ~Prober() override;

  /// Who is to be probed from now on. Connections to backends that stay are kept.
  void set_targets(const std::vector<ProbeTarget>& targets);
  /// Once, now; the result names `order`, which is not 0. A round that is under way ends
  /// without an answer.
  void ask(cluster::BackendId id, uint64_t order, base::Duration timeout);
  /// Begins the next round at once, but at most 20 times a second. Does nothing during a round, or
  /// for a backend without an interval.
  void hurry(cluster::BackendId id);
  /// Resolves and connects again in the next round. Tells kReplaced if another process answers.
  void look_for_replacement(cluster::BackendId id);
  /// Stops. The loop has to run until handles are closed.
  void close();

  void on_connected(io::Stream&, int) override {}
  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream&, size_t) override {}

 private:
  struct Probe;

  void begin_round(Probe& probe);
  void on_round_expired(Probe& probe);
  void dial(Probe& probe);
  void on_dialed(cluster::BackendId id, uint64_t round, io::Stream* stream, std::string why);
  void knock(Probe& probe);
  void ping(Probe& probe);
  void send(Probe& probe);
  void judge(Probe& probe, std::string_view reply);
  void ask_who(Probe& probe);
  void on_identity(Probe& probe, std::string run_id);
  void disconnect(Probe& probe);
  void succeed(Probe& probe);
  void refuse(Probe& probe, std::string why);
  void miss(Probe& probe, control::Symptom symptom, std::string why);
  void end_round(Probe& probe, std::string failure);
  static void schedule_round(Probe& probe, base::Duration wait);
  static void schedule(Probe& probe, base::Duration wait, void (*then)(uv_timer_t*));

  uv_loop_t* loop_;
  io::Dialer dialer_;
  base::ChunkPool chunks_;
  base::Random random_;
  OnResult on_result_;
  OnNews on_news_;
  std::map<cluster::BackendId, Probe*> probes_;
};

}  // namespace quorate::process

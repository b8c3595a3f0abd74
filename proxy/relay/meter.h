// Meter: measures commands as their clients see them, in every mode and protocol. It sits at the
// two places that every command passes: its dispatch, and the filling of its reply slot.
//
// - A failed command is counted once, by the reply that its client gets or would get.
// - A command's latency runs from its arrival until its reply and all earlier replies are ready to
//   leave. A command behind a full window, unread replies or a blocking command starts later.
// - A stopwatch for each command would cost too much, so a Sampler chooses some. Chance could then
//   miss a pause. So each reply also compares the time with Timing::due, and a command that has
//   waited kClientPause or longer is recorded for certain, once per kClientPause and client. Such a
//   command counts once, even if it is a sample; so the histograms stay true.
// - During a drill every command has a stopwatch, for TrafficRecorder.
// - The pool's Workload gets each refusal, and the samples of the commands that need nothing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "backends/link/error_replies.h"
#include "consensus/base/random.h"
#include "consensus/base/slab.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/pools.h"
#include "proxy/relay/shared/sample.h"
#include "proxy/relay/traffic_recorder.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

class Meter {
 public:
  Meter(uint64_t seed, Dialects& dialects, Turn& turn, Pools& pools)
      : dialects_(dialects), turn_(turn), pools_(pools), random_(seed) {}

  // --- commands ---

  /// Notes the arrival of commands that are dispatched at once.
  [[gnu::always_inline]] void on_arrival(Session& session) {
    if (session.slots.in_flight() != 0) [[unlikely]]
      return on_overlap(session);
    session.timing.since = turn_.now();
    session.timing.due = turn_.now() + kClientPause;
  }
  /// Notes why the session's next command cannot be dispatched.
  static void on_wait(Session& session, Wait wait);
  /// Notes that the session dispatches commands again after a wait.
  void on_resumed(Session& session);
  /// Replaces Dialect::step() for a command at which the pool's Sampler has stopped.
  Consumed step(Session& session, const char* begin, const char* end);
  /// Notes `count` more bytes of a large command.
  void on_upload(Session& session, size_t count);

  // --- replies ---

  /// Counts the command in `slot` as failed if `reply` is an error. The slot is filled afterwards.
  /// With `is_from_script`, the error is the client's own fault, whatever it says.
  /// The slot's hooks hear of each failure that is counted.
  [[gnu::always_inline]] void judge(Session& session, uint32_t slot, std::string_view reply,
                                    bool is_from_script = false) {
    if (link::may_be_error(session.flavor, reply)) [[unlikely]] {
      judge_error(session, slot, reply, is_from_script);
    } else if (is_from_script) [[unlikely]] {
      judge_elements(session, slot, reply);
    }
  }
  /// Returns false for a probe, and for a client that is no application. judge() calls it for
  /// errors.
  bool count_refusal(Session& session, uint32_t slot, link::RefusalReason reason);
  /// Makes the next error a refusal, although it has the words of a server.
  void expect_refusal(link::RefusalReason reason) { expected_refusal_ = reason; }
  /// Notes `count` bytes that were just added to `slot`.
  [[gnu::always_inline]] void on_filled(Session& session, uint32_t slot, size_t count) {
    if (turn_.now() >= session.timing.due) [[unlikely]]
      look_at_reply(session, slot, count);
  }
  /// Counts a command for an unavailable backend that gets neither a slot nor a reply.
  void on_refused_silently(Session& session);
  /// Counts the open commands of a session that the proxy closes. The slots are cleared afterwards.
  void on_closing(Session& session);
  /// Ends the measurements of a session that is being freed.
  void forget(Session& session);

  // --- for the control thread ---

  /// Returns the samples since the previous call, which should come each second.
  std::vector<Sample> take_samples();
  /// Returns the commands since the previous call.
  Workloads take_workloads();
  /// Begins or continues the count for a drill. take_recorded() follows, after note_waiting() for
  /// each session.
  void watch(uint64_t drill);
  void note_waiting(const Session& session);
  RecordedPools take_recorded() { return recorder_.take(); }

 private:
  /// The bound of open samples, and of finished ones. Further samples count without name and key.
  static constexpr size_t kMaxSamples = 4096;
  static constexpr size_t kSpareQueues = 64;
  static constexpr uint32_t kSpareQueueLength = 64;

  struct OpenSample : Sample {
    explicit OpenSample(base::SlabId sample_id) : id(sample_id) {}
    base::SlabId id;
  };

  void on_overlap(Session& session);
  void describe(Session& session, session::Stopwatch& stopwatch);
  void judge_error(Session& session, uint32_t slot, std::string_view reply, bool is_from_script);
  void count_error(Session& session, uint32_t slot, std::string_view reply, link::Failure failure,
                   bool is_from_script);
  void judge_elements(Session& session, uint32_t slot, std::string_view reply);
  void count_failure(Session& session, uint32_t slot, link::Failure failure);
  void look_at_reply(Session& session, uint32_t slot, size_t count);
  /// Records the command in `slot`, which was just answered, if it has seen a pause.
  void look_for_pause(Session& session, uint32_t slot);
  /// Ends the stopwatches of the commands before the slot `end`.
  void stop_before(Session& session, uint32_t end);
  void stop(Session& session, const session::Stopwatch& stopwatch);
  void record(const Session& session, link::CommandClass command_class, base::Duration latency,
              uint32_t weight);
  session::Stopwatches& stopwatches_of(Session& session);
  /// Sets Timing::due, and takes an empty queue of stopwatches back.
  void set_due(Session& session);

  Dialects& dialects_;
  Turn& turn_;
  Pools& pools_;
  base::Random random_;
  base::Slab<OpenSample> open_samples_;
  std::vector<Sample> samples_;
  std::vector<std::unique_ptr<session::Stopwatches>> spare_queues_;
  TrafficRecorder recorder_;
  base::Instant workloads_since_{};
  std::optional<link::RefusalReason> expected_refusal_;
};

}  // namespace quorate::relay

// Scene: proxies with the production coordinator, and model backends. The test decides the fate of
// each message between them. Nothing is random.
//
// Links from proxies to backends flow at first: each request is answered at once. A held link
// queues its requests or their answers. Time advances only in pass(). The test plays the group:
// each decision is one function, and a proxy learns of it only through tell().
//
// All keys begin with "{k}", so they are in one slot.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/quorum/coordinator.h"
#include "tests/simulation/quorum/acceptor_model.h"
#include "tests/simulation/quorum/owned.h"

namespace quorate::test {

using base::Duration;
using quorum::End;

/// The fate of the queued requests when a link is cut.
enum class Fate : uint8_t {
  kNever,     ///< the requests are not executed
  kExecuted,  ///< the requests are executed, but the answers are lost
  kLate,      ///< execute_late() executes the requests
};

class Scene {
 public:
  /// The first `replicas` backends hold the slot. All proxies know that proxy 0 owns it.
  /// `part_size` and the later arguments go into each proxy's quorum::Options. Every collection has
  /// the size kMemoryOfValue. A pool with four replicas is byzantine.
  explicit Scene(uint32_t proxies = 2, uint32_t backends = 3, uint32_t replicas = 3,
                 uint64_t part_size = quorum::limits::kPartSize,
                 size_t cache_bytes = quorum::Options{}.cache_bytes,
                 size_t value_bytes = quorum::Options{}.value_bytes);

  // ---- Clients.

  /// Returns the command's id. The command may end at once.
  uint64_t submit(uint32_t proxy, const std::vector<std::string>& words);
  /// The same, for a client that has no other command under way.
  uint64_t submit_only(uint32_t proxy, const std::vector<std::string>& words);
  /// Submits a client's script on this key.
  uint64_t submit_script(uint32_t proxy, const std::string& key);
  /// Submits MULTI … EXEC. `watched` is the outcome of WATCH {k}, or empty.
  uint64_t submit_transaction(uint32_t proxy, const std::vector<std::vector<std::string>>& commands,
                              const std::string& watched = {});
  /// Returns "ok …", "failed …" or "unknown …" with the reply, or "" while the command is running.
  std::string end_of(uint64_t id) const;
  /// Returns end_of(submit(…)), without advancing the time.
  std::string call(uint32_t proxy, const std::vector<std::string>& words);

  // ---- Links.

  void hold(uint32_t proxy, uint32_t backend);
  /// Executes requests, but queues their answers.
  void hold_answers(uint32_t proxy, uint32_t backend);
  /// Executes and answers the first request on a held link.
  void let_one(uint32_t proxy, uint32_t backend);
  /// Works like let_one(), so many times. The time advances a little before and after each request.
  void let_requests(uint32_t proxy, uint32_t backend, int count);
  bool has_requests(uint32_t proxy, uint32_t backend) {
    return !link(proxy, backend).requests.empty();
  }
  /// Delivers the queued messages in order, and lets the link flow again.
  void flow(uint32_t proxy, uint32_t backend);
  /// Drops the connection until flow() is called.
  void cut(uint32_t proxy, uint32_t backend, Fate fate = Fate::kNever);
  void execute_late(uint32_t backend);
  /// Reports the backend's release to the proxy, as a handshake would.
  void note_release(uint32_t proxy, uint32_t backend, uint32_t release);
  /// Delays all further answers that contain a value.
  void slow_values(Duration delay) { value_delay_ = delay; }

  using Lie = std::function<acceptor::Answer(const acceptor::Request&, AcceptorModel&)>;
  /// From now on this function answers in place of the backend. An empty function ends that.
  void lie(uint32_t backend, Lie answer) { backends_[backend].lie = std::move(answer); }

  /// Drops the connection from `proxy` to `other`, which then receives no forwards for a second.
  void lose_peer(uint32_t proxy, uint32_t other);

  /// Like submit(), but the command's forward arrives only in deliver_late_forwards().
  uint64_t submit_late(uint32_t proxy, const std::vector<std::string>& words);
  void deliver_late_forwards();

  /// Sets whether this proxy's connections to other proxies have room for forwards.
  void give_room(uint32_t proxy, bool room) { proxies_[proxy].has_room = room; }
  /// Replaces the replies to this proxy's forwards by an error, as at a full max_memory.
  void drop_replies(uint32_t proxy) { proxies_[proxy].drops_replies = true; }

  // ---- Time.

  void pass(Duration time);
  /// Advances the time until a sweep has begun and the flowing links have answered its first scans.
  void pass_until_sweeping(uint32_t proxy);

  // ---- The group. Proxies learn of a decision only through tell().

  void give_to(uint32_t proxy);
  /// Gives the proxy one more slot, which has no keys.
  void give_next_slot_to(uint32_t proxy);
  /// Gives the proxy all slots, each with a higher configuration, as after the loss of a server.
  void reconfigure_all_slots(uint32_t proxy);
  /// Replaces the proxy's session by a new one, which gets the slot.
  void give_to_new_session(uint32_t proxy);
  /// Records that the proxy has broken links, and may own no slots.
  void exclude(uint32_t proxy);
  void raise_configuration();
  /// A scene begins with the first cluster version.
  void raise_cluster_version();
  /// Raises the configuration, too.
  void raise_watermark(const base::Version& watermark);
  /// Starts moving the slot to these backends.
  void begin_move(const std::vector<uint32_t>& backends);
  void end_move();
  /// Restarts the backend without its data.
  void lose_memory(uint32_t backend);
  /// Restarts the backend with its synced log. Its place is reserved for it.
  void readmit(uint32_t backend);
  /// Delivers a late install from a dead session, which outbids the owner on this backend.
  void outdo(uint32_t backend);
  void tell(uint32_t proxy);
  void tell_all();
  void set_has_leader(uint32_t proxy, bool is) { proxies_[proxy].coordinator->note_has_leader(is); }
  void set_drain_stage(uint32_t proxy, quorum::DrainStage drain_stage);

  // ---- Inspection.

  bool is_quiescent(uint32_t proxy) const {
    return proxies_[proxy].coordinator->is_quiescent(quorum::OwnerWork::kSlots);
  }
  AcceptorModel& backend(uint32_t index) { return backends_[index].model; }
  /// REQUIRES: the backend has a value or a tombstone of the key.
  base::Version version_at(uint32_t index, const std::string& key) const {
    return backends_[index].model.metas().at(key).meta.version;
  }
  const quorum::Counters& counters(uint32_t proxy) const {
    return proxies_[proxy].coordinator->counters();
  }
  uint32_t owned_slots(uint32_t proxy) const { return proxies_[proxy].coordinator->owned_slots(); }
  quorum::Alarms alarms(uint32_t proxy) const { return proxies_[proxy].coordinator->alarms(); }
  quorum::CopyReport copies(uint32_t proxy) const {
    return proxies_[proxy].coordinator->sweep_progress().copies;
  }
  /// Returns the number of writes whose messages were published.
  size_t publications() const { return publications_; }
  uint16_t slot() const { return slot_; }
  /// Returns the number of slot requests of this kind so far.
  size_t slot_requests(quorum::Output::SlotRequest::Kind kind) const;
  const quorum::Output::SlotRequest& last_slot_request() const { return slot_requests_.back(); }
  bool is_sweeping(uint32_t proxy) const {
    return proxies_[proxy].coordinator->sweep_progress().is_under_way;
  }

 private:
  enum class Mode : uint8_t { kFlows, kHeld, kAnswersHeld, kCut };
  struct Message {
    quorum::RequestId id{};
    std::shared_ptr<OwnedRequest> request;
    std::shared_ptr<OwnedAnswer> answer;  ///< set once the request has been executed
  };
  struct Link {
    Mode mode = Mode::kFlows;
    std::deque<Message> requests;
    std::deque<Message> answers;
  };
  struct SlowAnswer {
    base::Instant at;
    uint32_t proxy;
    Message message;
  };
  struct Backend {
    AcceptorModel model;
    cluster::Nonce incarnation;
    std::deque<std::shared_ptr<OwnedRequest>> late;
    Lie lie;
  };
  struct Proxy {
    std::unique_ptr<quorum::Coordinator> coordinator;
    cluster::SessionId session{};
    std::map<uint64_t, std::string> ends;
    bool has_room = true;  ///< see give_room()
    bool drops_replies = false;
  };
  struct Forward {
    uint32_t from = 0;
    uint32_t to = 0;
    quorum::ForwardId id{};
    redis::QuorumCommand command;
    base::Term seen;
    quorum::WriteIdentity identity;
    Duration timeout{};
  };
  struct ForwardedCommand {
    uint32_t from = 0;
    quorum::ForwardId id{};
  };

  Link& link(uint32_t proxy, uint32_t backend) {
    return links_[proxy * backends_.size() + backend];
  }
  quorum::Now now() const;
  uint64_t submit(uint32_t proxy, const redis::QuorumCommand& command);
  void publish();
  cluster::SlotRun& run();
  uint16_t members_of(const std::vector<uint32_t>& backends);
  void carry_out(uint32_t proxy);
  /// Delivers messages until no more can be delivered.
  void deliver_all();
  bool deliver_one(uint32_t proxy, uint32_t backend);
  bool forward_one();

  std::vector<Backend> backends_;
  std::vector<Proxy> proxies_;
  std::vector<Link> links_;
  std::deque<SlowAnswer> slow_;
  Duration value_delay_{};
  std::deque<Forward> forwards_;
  std::deque<Forward> late_forwards_;
  std::map<uint64_t, ForwardedCommand> forwarded_commands_;
  std::vector<quorum::Output::SlotRequest> slot_requests_;
  bool delays_forwards_ = false;
  bool may_pass_ = false;
  uint64_t next_operation_ = 1;
  size_t publications_ = 0;
  uint64_t next_forwarded_ = 1;
  base::Instant now_{};
  uint16_t slot_ = 0;
  cluster::ClusterMap map_;
  std::shared_ptr<const cluster::ReplicaTable> table_;
};

}  // namespace quorate::test

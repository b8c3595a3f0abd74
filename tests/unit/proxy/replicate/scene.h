// Scene: proxies with the production coordinator and backends made of the acceptor's model, and a
// test that decides what becomes of each message between them. Nothing is random.
//
// Links from proxies to backends flow at first: what is asked is answered at once. A link that is
// held keeps requests, or their answers, in order. Time passes only by pass(). The group is the
// test: its decisions are made by one function each, and are heard by those who are told.
//
// One slot has the keys, those that begin with "{k}".
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_map.h"
#include "proxy/replicate/coordinator.h"
#include "tests/simulation/replicate/acceptor_model.h"
#include "tests/simulation/replicate/owned.h"

namespace quorate::test {

using base::Duration;
using replicate::End;

/// What becomes of requests that lie on a link that is cut.
enum class Fate : uint8_t {
  kNever,     ///< they are not executed
  kExecuted,  ///< they were; the answers are lost
  kLate,      ///< they are when execute_late() says so
};

class Scene {
 public:
  /// The first `replicas` backends are the slot's members; proxy 0 is its owner, and all know it.
  /// Collections go in parts from `part_size` on, and each takes kMemoryOfValue.
  explicit Scene(uint32_t proxies = 2, uint32_t backends = 3, uint32_t replicas = 3,
                 uint64_t part_size = replicate::limits::kPartSize);

  // ---- Clients.

  /// Its number; it may end at once.
  uint64_t submit(uint32_t proxy, const std::vector<std::string>& words);
  /// A client's script on this key.
  uint64_t submit_script(uint32_t proxy, const std::string& key);
  /// MULTI … EXEC. `watched`: the end of WATCH {k}, or empty.
  uint64_t submit_transaction(uint32_t proxy, const std::vector<std::vector<std::string>>& commands,
                              const std::string& watched = {});
  /// Ended: "ok …", "failed …" or "unknown …" with the reply; under way: "".
  std::string end_of(uint64_t id) const;
  /// submit(), and its end, if it comes without that time passes.
  std::string call(uint32_t proxy, const std::vector<std::string>& words);

  // ---- Links.

  void hold(uint32_t proxy, uint32_t backend);
  /// Requests are executed; what is said of them lies.
  void hold_answers(uint32_t proxy, uint32_t backend);
  /// Of a link that is held, the first request is executed and answered.
  void let_one(uint32_t proxy, uint32_t backend);
  bool has_requests(uint32_t proxy, uint32_t backend) {
    return !link(proxy, backend).requests.empty();
  }
  /// What lies is delivered, in order, and the link flows.
  void flow(uint32_t proxy, uint32_t backend);
  /// The connection is lost, and cannot be made again before flow().
  void cut(uint32_t proxy, uint32_t backend, Fate fate = Fate::kNever);
  void execute_late(uint32_t backend);
  /// As the proxy's connection to the backend tells it.
  void note_release(uint32_t proxy, uint32_t backend, uint32_t release);
  /// From now on an answer that tells a value takes so long.
  void slow_values(Duration delay) { value_delay_ = delay; }

  /// The proxy's connection to the other one is lost: it forwards nothing there for a second.
  void lose_peer(uint32_t proxy, uint32_t other);

  /// On the way from this proxy to others there is room for what it forwards, or none.
  void give_room(uint32_t proxy, bool room) { proxies_[proxy].has_room = room; }

  // ---- Time.

  void pass(Duration time);
  /// Until a sweep has begun, and what its first scans ask has been answered where links flow.
  void pass_until_sweeping(uint32_t proxy);

  // ---- The group. Nobody hears of it before tell().

  void give_to(uint32_t proxy);
  void raise_configuration();
  /// The slot is to have these backends.
  void begin_move(const std::vector<uint32_t>& backends);
  void end_move();
  /// Another process, and empty.
  void lose_memory(uint32_t backend);
  /// What a process that has ended since had asked of this backend comes now: the slot, for itself.
  void outdo(uint32_t backend);
  void tell(uint32_t proxy);
  void tell_all();
  void set_in_touch(uint32_t proxy, bool is) { proxies_[proxy].coordinator->note_in_touch(is); }

  // ---- What can be looked at.

  AcceptorModel& backend(uint32_t index) { return backends_[index].model; }
  const replicate::Counters& counters(uint32_t proxy) const {
    return proxies_[proxy].coordinator->counters();
  }
  uint32_t owned_slots(uint32_t proxy) const { return proxies_[proxy].coordinator->owned_slots(); }
  replicate::Alarms alarms(uint32_t proxy) const { return proxies_[proxy].coordinator->alarms(); }
  replicate::CopyReport copies(uint32_t proxy) const {
    return proxies_[proxy].coordinator->sweep_progress().copies;
  }
  /// How many changes have had their messages published.
  size_t publications() const { return publications_; }
  uint16_t slot() const { return slot_; }
  /// What a proxy has wished of this kind, ever.
  size_t wishes(replicate::Output::Wish::Kind kind) const;
  bool is_sweeping(uint32_t proxy) const {
    return proxies_[proxy].coordinator->sweep_progress().is_under_way;
  }

 private:
  enum class Mode : uint8_t { kFlows, kHeld, kAnswersHeld, kCut };
  struct Message {
    replicate::RequestId id{};
    std::shared_ptr<OwnedRequest> request;
    std::shared_ptr<OwnedAnswer> answer;  ///< once it has been executed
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
  };
  struct Proxy {
    std::unique_ptr<replicate::Coordinator> coordinator;
    cluster::SessionId session{};
    std::map<uint64_t, std::string> ends;
    bool has_room = true;  ///< for what it forwards
  };
  struct Forward {
    uint32_t from = 0;
    uint32_t to = 0;
    replicate::ForwardId id{};
    redis::ReplicatedCommand command;
    base::Term seen;
  };
  struct Guest {
    uint32_t from = 0;
    replicate::ForwardId id{};
  };

  Link& link(uint32_t proxy, uint32_t backend) {
    return links_[proxy * backends_.size() + backend];
  }
  replicate::Now now() const;
  uint64_t submit(uint32_t proxy, const redis::ReplicatedCommand& command);
  void publish();
  cluster::SlotRun& run();
  uint16_t members_of(const std::vector<uint32_t>& backends);
  void carry_out(uint32_t proxy);
  /// Until nothing moves.
  void settle();
  bool deliver_one(uint32_t proxy, uint32_t backend);
  bool forward_one();

  std::vector<Backend> backends_;
  std::vector<Proxy> proxies_;
  std::vector<Link> links_;
  std::deque<SlowAnswer> slow_;
  Duration value_delay_{};
  std::deque<Forward> forwards_;
  std::map<uint64_t, Guest> guests_;
  std::vector<replicate::Output::Wish> wishes_;
  uint64_t next_operation_ = 1;
  size_t publications_ = 0;
  uint64_t next_guest_ = 1;
  base::Instant now_{};
  uint16_t slot_ = 0;
  cluster::ClusterMap map_;
  std::shared_ptr<const cluster::ReplicaTable> table_;
};

}  // namespace quorate::test

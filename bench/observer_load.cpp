// observer_load: many simulated observers in one process, for real voters.
//
//   observer_load --config FILE --observers N [--seconds S] [--rate R] [--active]
//
// FILE is the configuration of a sidecar. R observers start in each second; the default is 200.
// They are idle, unless --active is given. The program ends after S seconds, or at a signal. It
// prints a line each second, and one when all observers have a change of the pools:
//
//   second=12 connected=5000 sessions=5000 lost=0 moves=0
//   change=731 observers=5000 spread_ms=41
//
// `lost` counts the sessions that have ended, and `moves` the connections after an observer's
// first. `spread_ms` begins when the first observer has the change.
//
// Each observer has the program's own PeerPort and ObserverCore, and sends stats. But thousands of
// maps with thousands of sessions do not fit into one process. So only one more observer keeps the
// real map; the cores of the others get a map with the members and their own session.
#include <uv.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/text.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/observer_core.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/load.h"
#include "proxy/control/fleet/stats_reporter.h"
#include "proxy/control/io/process_usage.h"
#include "proxy/control/plan/io/topology.h"
#include "proxy/member/keyring_of.h"
#include "proxy/member/observer.h"
#include "proxy/member/random.h"

namespace quorate::bench {
namespace {

using namespace std::chrono_literals;
using common::monotonic_now;
using group::Index;

struct Flags {
  std::string config;
  uint64_t observers = 0;
  uint64_t seconds = UINT64_MAX;
  uint64_t rate = 200;
  bool is_active = false;
};

/// What all simulated observers share.
struct Fleet {
  struct Change {
    Index index = 0;
    size_t observers = 0;
    size_t missing = 0;
  };

  Index index_of(const std::string& snapshot) {
    const auto [place, is_new] = snapshots.try_emplace(std::hash<std::string>()(snapshot));
    if (is_new) place->second = cluster::decode_map(snapshot).value().index;
    return place->second;
  }

  void on_progress(Index before, Index after) {
    if (arrivals.empty() || after > arrivals.rbegin()->first) arrivals[after] = monotonic_now();
    for (Change& change : changes) {
      if (before != 0 && before < change.index && after >= change.index) --change.missing;
    }
    while (!changes.empty() && changes.front().missing == 0) {
      const base::Duration spread =
          monotonic_now() - arrivals.lower_bound(changes.front().index)->second;
      std::printf("change=%lu observers=%zu spread_ms=%ld\n", changes.front().index,
                  changes.front().observers, spread / 1ms);
      changes.pop_front();
    }
  }

  uv_loop_t* loop = uv_default_loop();
  io::ReadBuffer buffer;
  config::ClusterSettings settings;
  peer::Keyring keyring;
  control::Topology topology;               ///< has the real map
  std::map<size_t, Index> snapshots;        ///< by their hash
  std::map<Index, base::Instant> arrivals;  ///< at the first observer
  std::deque<Change> changes;
  size_t lost = 0;
  size_t moves = 0;
};

class SimulatedObserver {
 public:
  SimulatedObserver(Fleet& fleet, size_t number, bool is_active)
      : fleet_(fleet),
        // A certificate proves only one name.
        self_{.name =
                  fleet.settings.member + (fleet.settings.tls ? "" : "-" + std::to_string(number)),
              .address = {},
              .nonce = member::random_nonce(),
              .session_ttl_ms = static_cast<uint32_t>(fleet.settings.session_expiry / 1ms),
              .program = member::own_program(fleet.settings),
              .zone = fleet.settings.zone},
        core_(self_, {}, voters(), member::random_number(), monotonic_now()),
        port_(fleet.loop, fleet.buffer, identity(), fleet.settings.tls, number, upcalls()),
        timer_(fleet.loop),
        stats_timer_(fleet.loop) {
    core_.set_idle(!is_active, monotonic_now());
    stats_timer_.repeat(1s, 1s, [this] { send_stats(); });
    pump();
  }

  Index index() const { return core_.map().index; }
  group::ObserverCoreStatus status() const { return core_.status(monotonic_now()); }

 private:
  std::vector<std::string> voters() const {
    std::vector<std::string> texts;
    for (const config::Address& address : fleet_.settings.join) texts.push_back(address.text());
    return texts;
  }

  peer::Local identity() const {
    peer::Local local = member::local_of(fleet_.settings, fleet_.keyring);
    local.hello.name = self_.name;
    return local;
  }

  member::PeerPort::Upcalls upcalls() {
    member::PeerPort::Upcalls port;
    port.on_voter_connected = [this](raft::MemberId member, const cluster::Program& program) {
      if (std::exchange(was_connected_, true)) ++fleet_.moves;
      messages_ = 0;
      core_.on_connected(member, program, monotonic_now());
    };
    port.on_voter_message = [this](std::string_view bytes) { return on_message(bytes); };
    port.on_voter_lost = [this](const std::string&) { core_.on_lost(monotonic_now()); };
    port.on_stats = [this](const member::StatsPeer&, std::string_view bytes) {
      const auto message = control::decode_stats(bytes);
      if (const auto* count = message ? std::get_if<control::ObserverCount>(&*message) : nullptr)
        reporter_.on_count(*count);
    };
    port.after = [this] { pump(); };
    return port;
  }

  bool on_message(std::string_view bytes) {
    const auto message = group::decode_voter_message(bytes);
    if (!message) return false;
    const Index before = index();
    if (const auto* piece = std::get_if<group::Piece>(&*message)) {
      on_piece(*piece);
    } else if (const auto* changes = std::get_if<group::Changes>(&*message)) {
      ++messages_;
      if (!renew_session(changes->last))
        tell_core(group::Changes{changes->previous, changes->last, {}});
    } else {
      const auto* end = std::get_if<group::ProposeEnd>(&*message);
      const auto* done = end != nullptr ? std::get_if<group::Done>(&end->outcome) : nullptr;
      if (done != nullptr && done->id != opened_.id) opened_ = *done;
      if (index() != 0) renew_session(index());
      tell_core(*message);
    }
    if (index() != before) fleet_.on_progress(before, index());
    return true;
  }

  /// Returns true if the session has begun or ended, and the core has got the map of `index`.
  bool renew_session(Index index) {
    if (session_ == session_at(index)) return false;
    give_map(index);
    return true;
  }

  void on_piece(const group::Piece& piece) {
    ++messages_;
    snapshot_.resize(piece.offset);
    snapshot_ += piece.data;
    if (snapshot_.size() < piece.size) return tell_core(group::Piece{0, 1, ""});
    give_map(fleet_.index_of(std::exchange(snapshot_, {})));
  }

  cluster::SessionId session_at(Index index) const {
    const cluster::ClusterMap& real = fleet_.topology.map();
    const auto id = static_cast<cluster::SessionId>(opened_.id);
    const bool has_ended = real.index >= opened_.index && !real.sessions.contains(id);
    return index >= opened_.index && !has_ended ? id : cluster::SessionId{};
  }

  void give_map(Index index) {
    const cluster::ClusterMap& real = fleet_.topology.map();
    cluster::ClusterMap map;
    map.index = index;
    map.cluster = real.cluster;
    map.generation = real.generation;
    map.cluster_version = real.cluster_version;
    map.members = real.members;
    map.next_member = real.next_member;
    const cluster::SessionId id = session_at(index);
    if (session_ != cluster::SessionId{} && session_ != id) ++fleet_.lost;
    session_ = id;
    if (id != cluster::SessionId{}) {
      map.sessions[id] = {
          .id = id, .nonce = self_.nonce, .name = self_.name, .address = {}, .zone = self_.zone};
      map.next_session = cluster::number(id) + 1;
    }
    const std::string bytes = cluster::encode(map);
    tell_core(group::Piece{0, bytes.size(), bytes});
  }

  void tell_core(const group::VoterMessage& message) {
    ASSERT(core_.on_message(group::encode(message), monotonic_now()));
  }

  void pump() {
    const group::ObserverOutput output = core_.take_output();
    if (output.disconnect) port_.disconnect_from_voter();
    if (output.connect) port_.connect_to_voter(*output.connect);
    for (const group::Bytes& bytes : output.send) {
      group::ObserverMessage message = *group::decode_observer_message(*bytes);
      // The core has also counted the maps of give_map().
      if (auto* confirm = std::get_if<group::Confirm>(&message)) confirm->messages = messages_;
      port_.outbox().send_to_voter(group::encode(message));
    }
    port_.flush();
    timer_.start_at(core_.next_deadline(), [this] {
      core_.on_time(monotonic_now());
      pump();
    });
  }

  void send_stats() {
    control::Traffic traffic;
    group::HealthSummary health;
    for (const auto& [serial, pool] : fleet_.topology.map().pools) {
      traffic.entries[{control::Traffic::Kind::kPool, pool.spec.name}] = {};
      health.pools.push_back(pool.spec.name);
    }
    std::ranges::sort(health.pools);
    core_.set_health(std::move(health));
    for (const member::StatsPeer& voter : port_.stats_peers()) {
      auto report = reporter_.report(voter.link, {.name = self_.name}, traffic, monotonic_now());
      if (report) port_.send_stats(voter.link, control::encode_stats(std::move(*report)));
    }
  }

  Fleet& fleet_;
  const group::ProcessInfo self_;
  group::ObserverCore core_;
  member::PeerPort port_;
  common::Timer timer_;
  common::Timer stats_timer_;
  control::StatsReporter reporter_;
  bool was_connected_ = false;
  uint64_t messages_ = 0;  ///< the voter's Pieces and Changes on this connection
  std::string snapshot_;
  cluster::SessionId session_{};  ///< in the core's map
  group::Done opened_{};          ///< the answer to the request for a session
};

class Load {
 public:
  Load(Flags flags, const config::Settings& settings) : flags_(std::move(flags)) {
    fleet_.settings = settings.cluster;
    fleet_.keyring = member::keyring_of(settings);
  }

  /// The process ends without closing its handles.
  [[noreturn]] void run() {
    config::ClusterSettings without_session = fleet_.settings;
    without_session.session = false;
    member::Upcalls upcalls;
    upcalls.on_map = [this](auto map) { on_map(std::move(map)); };
    const member::Observer real(fleet_.loop, fleet_.buffer, without_session, fleet_.keyring,
                                upcalls);
    common::Timer starts(fleet_.loop);
    common::Timer seconds(fleet_.loop);
    starts.repeat(10ms, 10ms, [this] { start_observers(); });
    seconds.repeat(1s, 1s, [this] { print_second(); });
    uv_run(fleet_.loop, UV_RUN_DEFAULT);
    std::_Exit(0);
  }

 private:
  void on_map(std::shared_ptr<const cluster::ClusterMap> map) {
    const Index index = map->index;
    if (!fleet_.topology.set_map(std::move(map))) return;
    Fleet::Change change{.index = index};
    for (const SimulatedObserver& one : observers_) {
      change.observers += one.index() != 0 ? 1 : 0;
      change.missing += one.index() != 0 && one.index() < index ? 1 : 0;
    }
    if (change.observers != 0) fleet_.changes.push_back(change);
    fleet_.on_progress(0, index);
  }

  void start_observers() {
    if (!fleet_.topology.map().cluster) return;
    const uint64_t due = std::min(flags_.observers, ++turns_ * flags_.rate / 100);
    while (observers_.size() < due)
      observers_.emplace_back(fleet_, observers_.size(), flags_.is_active);
  }

  void print_second() {
    size_t connected = 0;
    size_t sessions = 0;
    for (const SimulatedObserver& one : observers_) {
      const group::ObserverCoreStatus status = one.status();
      connected += status.connected ? 1 : 0;
      sessions += status.session != cluster::SessionId{} ? 1 : 0;
    }
    std::printf("second=%lu connected=%zu sessions=%zu lost=%zu moves=%zu\n", ++seconds_, connected,
                sessions, fleet_.lost, fleet_.moves);
    if (seconds_ >= flags_.seconds) uv_stop(fleet_.loop);
  }

  const Flags flags_;
  Fleet fleet_;
  std::deque<SimulatedObserver> observers_;
  uint64_t turns_ = 0;
  uint64_t seconds_ = 0;
};

std::optional<Flags> parse_flags(std::vector<std::string_view> words) {
  Flags flags;
  flags.is_active = std::erase(words, "--active") != 0;
  const std::map<std::string_view, uint64_t*> numbers{
      {"--observers", &flags.observers}, {"--seconds", &flags.seconds}, {"--rate", &flags.rate}};
  for (size_t i = 0; i + 1 < words.size(); i += 2) {
    const auto number = base::parse_integer<uint64_t>(words[i + 1]);
    if (words[i] == "--config") {
      flags.config = words[i + 1];
    } else if (number && numbers.contains(words[i])) {
      *numbers.at(words[i]) = *number;
    } else {
      return std::nullopt;
    }
  }
  if (words.size() % 2 != 0 || flags.config.empty() || flags.observers == 0) return std::nullopt;
  return flags;
}

}  // namespace
}  // namespace quorate::bench

int main(int argc, char** argv) {
  using namespace quorate;  // NOLINT
  const auto flags = bench::parse_flags({argv + 1, argv + argc});
  if (!flags) {
    std::fputs("observer_load --config FILE --observers N [--seconds S] [--rate R] [--active]\n",
               stderr);
    return 2;
  }
  const auto loaded = config::load_file(flags->config, config::process_environment());
  if (!loaded.ok()) {
    std::fputs(config::render(loaded.error(), config::Colour::kNever).c_str(), stderr);
    return 2;
  }
  if (!common::open_log(loaded.value().settings.log)) return 1;
  control::raise_descriptor_limit();
  std::signal(SIGPIPE, SIG_IGN);
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  bench::Load(*flags, loaded.value().settings).run();
}

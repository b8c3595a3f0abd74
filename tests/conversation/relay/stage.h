// Stage: plays one conversation line by line, and returns the output of each line.
//
//   pool redis A B C key=value …  a pool of these backends; again: a new plan. A!keep and A!rehash
//                                 are ejected. Keys a, b, c (and tags {a} …) belong to A, B, C
//   pool redis A+E B+F consistency=all    with consistency=, each word is a shard (shard_words.h)
//   pool redis A consistency=all sequence=yes    the shards have a sequence number
//   pool redis A rule=m:>CD       prefix rules (rule_words.h)
//   pool redis A compress=z: encrypt=s:@write keys=21    key policies. The stages: off, read,
//                                 write, or the last. The keys have the ids "key2" and "key1"; ? is
//                                 missing
//   pool redis A leases=u:,v: near_cache=*    lists of prefixes; * means all keys
//   pool redis A B sharded=c:     sharded_prefixes, on a real ring; B is the default shard
//   pool redis A logins=app,bank  the pool's only users; they need no password
//   pool redis A admit_after=1 max_staleness=10s    settings of the near cache
//   pool redis A B. migration=paused fence=5    a pool that can migrate; B is off the ring. The
//                                 states: copying, paused, cleaning, none
//   pool redis A rollout=3 fencing=4    the epochs of a change of the policies, and of its fencing
//   pool redis A sentinel=yes replica=E    discovery has found the replica E of A
//   pool redis A cluster_version=4    the version that the cluster uses
//   pool redis A observer=yes     the proxy is an observer; it also gets "news A down"
//   pool redis A reuses=1         the ids of the backends now stand for other servers
//   pool memcached A fence_item=yes    handshakes read the fence of rollouts
//   adopted?                      whether a rollout may go on, as far as this worker is concerned
//   forward 3                     with quorum=yes: a forward from a proxy that has adopted epoch 3
//   1> GET a | SET b 2            client 1 sends, in one read; it connects when first named
//   1/3> GET a                    client 1 sends three bytes at a time
//   1>> *1\r\n                    client 1 sends exactly these bytes, without an added line end
//   A< $1\r\nx | +OK              backend A's connection answers; A/3<, A<< likewise
//   A~< subscribe x 1             A's feed sends an array of these words; the last word of a
//   A~< message x hello           subscribe or unsubscribe message is a number
//   A< +OK | SYNC 1               with sync_markers=shown: the reply to the first one in flight
//   1 ends · breaks · takes 100 · takes nothing · takes all        A likewise
//   A refuses · hangs · accepts · is silent    the outcome of the next connections to A
//   A restarts                    the next connections to A reach another process
//   A fences 5                    the migration fence that the next connections to A read
//   news A answers · unreachable · readonly · replaced · new-address · closed · silent BackendNews
//   A holds k META VALUE          with quorum=yes: the state that replica A gives to direct reads
//   reconfigure · no leader       with quorum=yes: a slot changes its replicas; the group is lost
//   sleeper a                     with consistency=all: a BLPOP of key a sleeps at another worker
//   time 500ms
//   together … apart              the events between them happen in one turn of the loop
//   drain
//   leaves 0 5s · goes 0          the pool with this id leaves within 5s; a plan without the pool
//   max_memory 1000000 · resident 900000      the limit; one measurement of the process, in bytes
//   other 5000000                 a second worker has just found a client of this rank (shedding.h)
//   show                          counters that are not zero
//   stats · samples · record 7 · busy · 1 canary     what the meter counts (stats_words.h)
//
// Connection names: A is the main connection to backend A, A:2 the second, and A@app a user's. A3
// uses RESP3 and Ab the binary protocol. A+1, A+2 … are side links, A*1 is pinned, A~ is the feed,
// E^ is the feed for acks, A3! is the tracking link, A? the urgent link, A3% checks the keys of
// pops, and A' is replaced but still in use. The stage answers handshakes (CLIENT ID counts from
// 100) unless the backend "is silent". The stage also answers and hides sync markers, unless the
// pool has sync_markers=shown. A main link knows its run_id without INFO, unless run_ids=asked.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "tests/conversation/relay/notation.h"
#include "tests/conversation/relay/replicas.h"
#include "tests/conversation/relay/rule_words.h"
#include "tests/conversation/relay/shard_words.h"
#include "tests/conversation/relay/sync_answers.h"
#include "tests/simulation/relay/plans.h"
#include "tests/simulation/relay/relay_loop.h"

namespace quorate::conversation {

class Stage {
 public:
  Stage();
  ~Stage();

  /// Returns the output lines of performing `line`, or an error line if `line` is not understood.
  std::vector<std::string> perform(std::string_view line);

 private:
  enum class Welcome : uint8_t { kAccepts, kRefuses, kHangs, kSilent };
  struct Seen {
    std::string name;
    link::Flavor flavor{};
    bool is_told_closed = false;
  };

  bool understand(std::string_view line);
  void make_pool(std::string_view text);
  bool set_option(std::string_view name, std::string_view value);
  void set_consistency(std::string_view mode);
  void set_policies(std::string_view name, std::string_view value);
  void set_logins(std::string_view names);
  void set_reads(std::string_view from);
  void set_migration(std::string_view state);
  void set_fencing(uint64_t epoch);
  void take_forward(uint64_t adopted_epoch);
  bool speak(std::string_view who, std::string_view text, bool raw);
  bool act(std::string_view who, std::string_view what);
  bool tell_news(std::string_view text);
  void let_pass(base::Duration duration);
  void show();
  void pump();
  void answer_dials();
  void answer_greetings();
  void answer_sync_markers();
  void answer_replica_reads();
  void collect();
  void say(std::string line) { said_.push_back(std::move(line)); }
  simulation::Socket* client(uint64_t number);
  simulation::Socket* socket_named(std::string_view name);
  std::string name_for(const simulation::Socket& socket) const;

  relay::PoolPlan settings_;
  cluster::ClusterVersion cluster_version_ = cluster::kFirstClusterVersion;
  bool is_observer_ = false;
  std::string redis_version_ = "7.0.15";  // what the backends say in a handshake
  std::string busy_threshold_ = "5000";   // likewise
  std::string backend_user_;
  std::string backend_password_;
  uint16_t backend_database_ = 0;
  uint32_t backend_reuses_ = 0;
  std::string found_replicas_;  // one letter, or none
  bool has_shards_ = false;
  bool has_sequence_ = false;
  ShardWords shard_words_;
  RuleWords rule_words_;
  std::unique_ptr<Replicas> replicas_;  // with quorum=yes
  std::unique_ptr<simulation::RelayLoop> loop_;
  std::map<uint64_t, uint64_t> clients_;  // client number in the case -> socket number
  std::map<uint64_t, Seen> seen_;         // by the socket's number
  std::map<uint64_t, SyncAnswers> sync_answers_;
  std::map<char, Welcome> welcomes_;
  std::map<char, size_t> restarts_;
  std::map<char, std::string> migration_fences_;
  std::vector<simulation::Dial> waiting_;
  bool together_ = false;
  bool hides_run_ids_ = false;
  bool shows_sync_markers_ = false;
  std::vector<std::string> said_;
};

}  // namespace quorate::conversation

#include "tests/conversation/relay/replicas.h"

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_request.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/cluster_version.h"

namespace quorate::conversation {

namespace acceptor = redis::acceptor;

namespace {

constexpr std::string_view kRunId = "run";
constexpr cluster::Nonce kIncarnation{1, 1};

void change(cluster::ClusterMap& map, const cluster::Change& what) {
  const bool is_applied = cluster::apply(map, map.index + 1, what).ok();
  ASSERT(is_applied);
}

}  // namespace

Replicas::Replicas(uint32_t count) {
  map_.cluster_version = cluster::kNewestClusterVersion;
  cluster::DefinePool pool;
  pool.spec = {.name = "pool", .consistency = cluster::Consistency::kQuorum, .replicas = count};
  for (uint32_t i = 0; i < count; ++i) {
    const std::string name(1, static_cast<char>('A' + i));
    pool.backends.push_back({.name = name, .address = name + ":1"});
  }
  change(map_, pool);
  const auto backends = map_.backends;
  for (const auto& [serial, backend] : backends) {
    change(map_, cluster::NoteIdentity{serial, "", std::string(kRunId)});
    change(map_, cluster::AdmitBackend{serial, backend.incarnation, kIncarnation});
  }
}

std::shared_ptr<const relay::ServingPlan> Replicas::plan_from(
    const relay::ServingPlan& plain) const {
  auto plan = std::make_shared<relay::ServingPlan>(plain);
  auto pool = std::make_shared<relay::PoolPlan>(*plain.pools.front());
  plan->cluster_version = map_.cluster_version;
  pool->consistency = cluster::Consistency::kQuorum;
  pool->replica_table = cluster::ReplicaTable::build(map_, *map_.find_pool("pool"));
  for (auto& backend : plan->backends) {
    auto admitted = std::make_shared<relay::BackendPlan>(*backend);
    admitted->serial = pool->replica_table->backends()[backend->id].serial;
    admitted->run_id = kRunId;
    backend = std::move(admitted);
  }
  plan->pools.front() = std::move(pool);
  return plan;
}

void Replicas::reconfigure() {
  change(map_, cluster::RaiseSlotConfiguration{map_.find_pool("pool")->serial, 0, 1});
}

void Replicas::hold(uint32_t backend, std::string_view key, std::string_view meta,
                    std::string_view value) {
  strings_[{backend, std::string(acceptor::kMetaPrefix).append(key)}] = meta;
  strings_[{backend, std::string(key)}] = value;
}

std::string Replicas::greeting_replies() {
  std::string replies;
  wire::append_bulk(
      replies, "\nrun_id:" + std::string(kRunId) + "\nrole:master\nmaxmemory_policy:noeviction\n");
  for (size_t i = 0; i < acceptor::kScripts; ++i) {
    wire::append_bulk(replies, acceptor::sha1_of(static_cast<acceptor::Script>(i)));
  }
  return replies;
}

std::string Replicas::replies_to(uint32_t backend, std::string_view requests) const {
  const auto table = cluster::ReplicaTable::build(map_, *map_.find_pool("pool"));
  std::string replies;
  for (wire::Request request; !requests.empty(); requests.remove_prefix(request.size)) {
    const auto status =
        wire::frame_request(requests.data(), requests.data() + requests.size(), {}, request);
    ASSERT(status == wire::RequestStatus::kComplete);
    const auto& words = request.arguments;
    if (words[0] == "HMGET") {  // the fence: no generation, and for each slot a term and no floor
      wire::append_array(replies, words.size() - 2);
      for (size_t i = 2; i < words.size(); ++i) {
        if (words[i] == "i") {
          wire::append_bulk(replies, acceptor::to_text(kIncarnation));
        } else if (const auto slot = base::parse_integer<uint16_t>(words[i])) {
          const uint64_t configuration = table->slot(*slot).configuration;
          wire::append_bulk(replies, std::to_string(configuration << 16) + ":1|99");
        } else {
          wire::append_null(replies, true);
        }
      }
      continue;
    }
    ASSERT(words[0] == "GET" || words[0] == "MGET");
    if (words[0] == "MGET") wire::append_array(replies, words.size() - 1);
    for (size_t i = 1; i < words.size(); ++i) {
      const auto found = strings_.find({backend, std::string(words[i])});
      if (found == strings_.end()) {
        wire::append_null(replies, true);
      } else {
        wire::append_bulk(replies, found->second);
      }
    }
  }
  return replies;
}

}  // namespace quorate::conversation

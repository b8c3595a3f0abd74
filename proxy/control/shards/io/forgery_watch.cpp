#include "proxy/control/shards/io/forgery_watch.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "backends/wire/resp_tree.h"
#include "consensus/base/error.h"
#include "consensus/base/pacing.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::control {
namespace {

constexpr base::Duration kBetweenLooks = std::chrono::seconds(1);
/// Keeps the leader below 200 looks a second.
constexpr base::Duration kTimePerLook = std::chrono::milliseconds(5);
constexpr base::Duration kLookTimeout = std::chrono::seconds(5);
constexpr size_t kMaxServersInNote = 256;

bool needs_looks(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const cluster::PoolSpec& spec = map.pools.at(backend.pool).spec;
  const bool is_replica = shard_of(map, backend) != nullptr && !is_primary(map, backend);
  return spec.protocol == cluster::Protocol::kRedis && !spec.is_quorum() && !is_replica &&
         backend.state != cluster::BackendState::kRemoved;
}

}  // namespace

void ForgeryWatch::wake() {
  if (settings_.cluster.role == config::MemberRole::kObserver) return;  // it never leads
  if (!timer_.is_closed() && !timer_.is_active())
    timer_.start(std::chrono::milliseconds(1), [this] { step(); });
}

void ForgeryWatch::close() {
  timer_.close();
  async_client_.close();
  servers_.clear();
}

void ForgeryWatch::add_to(failover::ServerReport& report, cluster::BackendSerial backend) const {
  const auto found = servers_.find(backend);
  const auto named = topology_.map().backends.find(backend);
  // An adoption may just have given the backend another address.
  if (found == servers_.end() || named == topology_.map().backends.end() ||
      named->second.spec.address != found->second.address) {
    return;
  }
  const Server& server = found->second;
  if (server.changes.are_repeated(common::monotonic_now())) report.is_mark_changed = true;
  if (!server.check.unrepaired.warning.empty()) report.warning = server.check.unrepaired.warning;
  report.ignored = server.check.unrepaired.ignored;
  if (server.of_data_id.join_refusal.empty()) return;
  report.join_refusal = server.of_data_id.join_refusal;
  report.foreign = server.of_data_id.foreign;
}

redis::CommandNames ForgeryWatch::names_for(const cluster::Backend& backend) const {
  const config::PoolSettings* own =
      settings_.find_pool(topology_.map().pools.at(backend.pool).spec.name);
  return own != nullptr ? redis::CommandNames{own->rename_commands} : redis::CommandNames();
}

void ForgeryWatch::step() {
  const cluster::ClusterMap& map = topology_.map();
  const bool is_on_duty = map.cluster_version >= 4 && membership_.member_status().leads;
  std::map<cluster::BackendSerial, Server> left = std::exchange(servers_, {});
  for (const auto& plan : topology_.plan().backends) {
    if (!is_on_duty || plan == nullptr || !plan->mark_check) continue;
    const auto backend = map.backends.find(plan->serial);
    if (backend == map.backends.end() || !needs_looks(map, backend->second)) continue;
    servers_.insert(left.extract(plan->serial));
    visit(*plan, backend->second, servers_[plan->serial]);
  }
  for (const auto& [serial, gone] : left) async_client_.end(gone.connection);
  note_unmarked();
}

void ForgeryWatch::visit(const relay::BackendPlan& plan, const cluster::Backend& backend,
                         Server& server) {
  const bool is_restarted = !server.run_id.empty() && server.run_id != backend.run_id;
  if (server.address != backend.spec.address || is_restarted) {
    async_client_.end(server.connection);
    server = {.address = backend.spec.address};
  }
  if (server.next_look != base::kNever) {
    if (!server.has_data_id && backend.data_id != 0) server.next_look = {};
    server.has_data_id = backend.data_id != 0;
  }
  // A server that shows no run_id gets only its first look.
  const bool is_first = server.next_look == base::Instant();
  server.run_id = backend.run_id;
  if (const auto seen = server.check.due_repair(topology_.map()))
    return repair(backend, server, *seen);
  if (common::monotonic_now() < server.next_look || (backend.run_id.empty() && !is_first) ||
      backend.state == cluster::BackendState::kEjected) {
    return;
  }
  async_client_.renew_login(server.connection, plan);
  if (!async_client_.is_open(server.connection)) {
    server.check.on_connection();
    server.connection = async_client_.open_redis(
        plan, kLookTimeout, [this, &server](const base::Error&) { rest(server); });
  }
  look(backend, server, false);
}

void ForgeryWatch::look(const cluster::Backend& backend, Server& server, bool asks_for_claim) {
  const cluster::ClusterMap& map = topology_.map();
  const redis::Pipeline commands = ask_for_own_keys(
      cluster::fence_name_of(map, map.pools.at(backend.pool)), asks_for_claim, names_for(backend));
  server.next_look = base::kNever;
  async_client_.set_timeout(server.connection, kLookTimeout);
  async_client_.ask(server.connection, commands.bytes, commands.count(),
                    [this, &server, serial = backend.serial, asks_for_claim](const auto& replies) {
                      const auto found = topology_.map().backends.find(serial);
                      if (found == topology_.map().backends.end()) return rest(server);
                      on_look(found->second, server, read_own_keys(replies), asks_for_claim);
                    });
}

void ForgeryWatch::on_look(const cluster::Backend& backend, Server& server, const OwnKeys& seen,
                           bool asks_for_claim) {
  const cluster::ClusterMap& map = topology_.map();
  if (is_newly_unmarked(map, backend, seen)) {
    unmarked_[backend.serial] = {backend.serial, seen.data};
    note_unmarked();
  }
  const auto [next, writes_claim] = server.check.on_look(map, backend, seen, asks_for_claim);
  if (writes_claim) {
    const redis::CommandNames names = names_for(backend);
    redis::Pipeline claim{.renamed = &names};
    claim.add({"CONFIG", "SET", cluster::kClaimSetting, to_text(claim_of(map, 0))});
    async_client_.ask(server.connection, claim.bytes, 1, [](const auto&) {});
  }
  if (next == ForgeryCheck::Next::kRest) {
    rest(server);
    return keep_data_id(backend, server, seen);
  }
  if (next == ForgeryCheck::Next::kReadClaim) return look(backend, server, true);
  membership_.request(cluster::Change(cluster::NoteUnmarked{}),
                      [this, serial = backend.serial,
                       connection = server.connection](const group::Outcome& outcome) {
                        const auto found = servers_.find(serial);
                        if (found == servers_.end() || found->second.connection != connection)
                          return;
                        const auto* done = std::get_if<group::Done>(&outcome);
                        if (done == nullptr) return rest(found->second);
                        found->second.check.on_commit(done->index);
                        wake();
                      });
}

void ForgeryWatch::keep_data_id(const cluster::Backend& backend, Server& server,
                                const OwnKeys& seen) {
  const cluster::ClusterMap& map = topology_.map();
  const cluster::Pool& pool = map.pools.at(backend.pool);
  const config::PoolSettings* own = settings_.find_pool(pool.spec.name);
  // The addresses of a DNS name come and go, and none stands for certain data.
  if (has_shard_replicas(pool.spec.consistency) || pool.is_released() || own == nullptr ||
      own->resolve != config::Resolve::kOne || server.address != backend.spec.address) {
    server.of_data_id = {};
    return;
  }
  if (!seen.data.empty()) server.of_data_id = report_of_data_id(map, backend, seen);
  server.id_check.on_look(map, backend, seen, common::monotonic_now());
  const bool is_clone = std::any_of(
      servers_.begin(), servers_.lower_bound(backend.serial),
      [&](const auto& older) { return server.id_check.is_clone_of(older.second.id_check); });
  const DataIdScript script = server.id_check.script(map, backend, seen, is_clone);
  if (script.commands.count() == 0) return note_data_id(backend, seen, 0, {});
  async_client_.ask(
      server.connection, script.commands.bytes, 1,
      [this, &server, serial = backend.serial, seen, script](const auto& replies) {
        const auto found = topology_.map().backends.find(serial);
        if (found == topology_.map().backends.end() || found->second.spec.address != server.address)
          return;
        server.id_check.on_reply(replies.front());
        if (script.is_repair) count_repair(found->second, server);
        note_data_id(found->second, seen, script.id, replies.front());
      });
}

void ForgeryWatch::note_data_id(const cluster::Backend& backend, const OwnKeys& seen, uint64_t id,
                                std::string_view reply) {
  const auto note = note_of_data_id(topology_.map(), backend, seen, id, reply);
  if (note) data_ids_[backend.serial] = *note;
  note_unmarked();
}

void ForgeryWatch::count_repair(const cluster::Backend& backend, Server& server) {
  const base::Instant now = common::monotonic_now();
  if (!server.changes.are_repeated(now)) {
    common::log_warn("forged key of the cluster",
                     {{"pool", topology_.map().pools.at(backend.pool).spec.name},
                      {"backend", backend.spec.address}});
  }
  server.changes.note(now);
}

void ForgeryWatch::repair(const cluster::Backend& backend, Server& server, const OwnKeys& seen) {
  const redis::Pipeline commands = repair_of(topology_.map(), backend, seen);
  rest(server);
  if (commands.count() == 0) return;
  async_client_.ask(server.connection, commands.bytes, 1,
                    [this, &server, serial = backend.serial, seen](const auto& replies) {
                      const auto found = topology_.map().backends.find(serial);
                      if (found != topology_.map().backends.end())
                        on_repair(found->second, server, seen, replies.front());
                    });
}

void ForgeryWatch::on_repair(const cluster::Backend& backend, Server& server, const OwnKeys& seen,
                             std::string_view reply) {
  if (wire::is_error(reply)) {
    const std::string error = wire::tree_of(reply).text;
    server.check.unrepaired = unrepaired_of(topology_.map(), backend, seen, error);
    return;
  }
  // If the script has found nothing to repair, somebody has changed the key once more.
  count_repair(backend, server);
  // This note makes the workers forget the fence of a forged mark.
  unmarked_[backend.serial] = {backend.serial, backend.unmarked_data, true};
  note_unmarked();
}

void ForgeryWatch::note_unmarked() {
  if (is_noting_ || (unmarked_.empty() && data_ids_.empty())) return;
  cluster::NoteUnmarked note;
  while (!unmarked_.empty() && note.servers.size() < kMaxServersInNote) {
    note.servers.push_back(std::move(unmarked_.extract(unmarked_.begin()).mapped()));
  }
  while (!data_ids_.empty() && note.ids.size() < kMaxServersInNote)
    note.ids.push_back(std::move(data_ids_.extract(data_ids_.begin()).mapped()));
  is_noting_ = true;
  membership_.request(cluster::Change(std::move(note)), [this](const group::Outcome&) {
    is_noting_ = false;
    wake();
  });
}

void ForgeryWatch::rest(Server& server) {
  const base::Duration pause = base::paced(kBetweenLooks, servers_.size(), kTimePerLook);
  server.next_look = common::monotonic_now() + pause;
  server.check.end();
  async_client_.set_timeout(server.connection, pause + kLookTimeout);
}

}  // namespace quorate::control

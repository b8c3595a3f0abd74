#include "consensus/failover/desk.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/failover_mutation.h"

namespace quorate::failover {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kBetweenLooks{100};
/// The least time between looks at a server that fails them at once.
constexpr milliseconds kAfterMissedLook{20};
constexpr milliseconds kAfterFailedProposal{20};
constexpr milliseconds kAfterRefusedOrder{1'000};
constexpr milliseconds kRefusalIsNews{5'000};

/// Returns true if no group can have written `view`. A script could use up a shard's numbers.
bool is_absurd_view(uint32_t view, uint32_t of_map) {
  return view > cluster::kMaxShardNumber / 2 && view > uint64_t{of_map} + 1'024;
}

}  // namespace

void Desk::open(const cluster::ClusterMap& map, const cluster::Pool& pool,
                const cluster::Shard& shard, base::Instant now, Succession::Output& output) {
  map_ = &map;
  pool_ = &pool;
  shard_ = &shard;
  output_ = &output;
  now_ = now;
  if (std::exchange(matched_, map.index) != map.index) match_servers();
  for (auto& [backend, post] : posts_) {
    if (now - post.watch.refused_at >= kRefusalIsNews) post.watch.refusal.clear();
    if (post.watch.seen) judge_mark(backend, *post.watch.seen);
  }
}

void Desk::judge_mark(cluster::BackendSerial backend, Sighting& seen) const {
  const cluster::Origin& found = seen.mark.origin;
  cluster::Origin expected = mark(0, 0).origin;
  const cluster::Enlisted* known = shard_->find_enlisted(backend);
  if (known != nullptr && !known->removed_shard.empty()) expected.part = known->removed_shard;
  const auto named = map_->backends.find(backend);
  const bool is_named = named != map_->backends.end();
  const bool is_own = found && (found == expected || (is_named && found == named->second.adopted) ||
                                mutated(cluster::ShardMutation::kIgnoreOrigin));
  seen.is_foreign = found && !is_own &&
                    (!is_named || cluster::is_foreign(*map_, named->second, found, seen.keys));
  const bool is_usable = is_own && seen.mark.view <= cluster::kMaxShardNumber &&
                         !is_absurd_view(seen.mark.view, shard_->view);
  seen.view = is_usable ? seen.mark.view : 0;
}

void Desk::match_servers() {
  std::map<cluster::BackendSerial, std::string_view> wanted;
  servers_.clear();
  for (const cluster::Backend* server : cluster::servers_of(*map_, *pool_, *shard_)) {
    servers_.push_back(server->serial);
    const bool leads = server->serial == shard_->primary.backend;
    if (cluster::has_followers(pool_->rules.consistency) || (leads && shard_->is_open())) {
      wanted.emplace(server->serial, server->rules.address);
    }
  }
  for (const cluster::Enlisted& one : shard_->enlisted)
    wanted.emplace(one.server.backend, one.address);
  std::erase_if(posts_, [&](const auto& entry) {
    if (wanted.contains(entry.first)) return false;
    output_->finished.push_back(entry.first);
    return true;
  });
  for (const auto& [backend, address] : wanted) {
    Post& post = posts_[backend];
    if (post.address != address) post = {.address = std::string(address)};
  }
}

bool Desk::notice_reign() {
  if (shard_->since == since_ && shard_->primary == primary_) return false;
  since_ = shard_->since;
  primary_ = shard_->primary;
  reign_seen_ = moment();
  reign_seen_at_ = now_;
  for (auto& [backend, post] : posts_) {
    post.watch = {};
    post.look_at = now_;
  }
  return true;
}

bool Desk::may_decide() const {
  return proposal_ == 0 && shard_->index > outdated_index_ && now_ >= rest_until_;
}

base::Instant Desk::close() {
  if (proposal_ == 0 && shard_->index > outdated_index_) pinned_ = {};
  base::Instant wake = now_ + kBetweenLooks;
  if (rest_until_ > now_) wake = std::min(wake, rest_until_);
  for (auto& [backend, post] : posts_) {
    if (post.errand != 0 || backend == pinned_) continue;
    if (post.look_at <= now_) {
      look(backend, post);
    } else {
      wake = std::min(wake, post.look_at);
    }
  }
  return wake;
}

void Desk::finish(Succession::Output& output) const {
  for (const auto& [backend, post] : posts_) output.finished.push_back(backend);
}

void Desk::look(cluster::BackendSerial backend, Post& post) {
  // A primary that hands over holds PUBLISH back, and the whole look with it.
  const bool publishes = backend == shard_->primary.backend && !shard_->followers.empty() &&
                         shard_->heir == cluster::BackendSerial{} && sound_primary() != nullptr &&
                         state_of(backend) != cluster::BackendState::kEjected;
  const bool counts_writes =
      backend != shard_->primary.backend && !(post.watch.seen && post.watch.seen->is_replica);
  post.errand = moment();
  post.errand_at = now_;
  post.deed.reset();
  post.is_vouched = false;
  post.watch.silent_from = std::min(post.watch.silent_from, now_);
  output_->errands.push_back({{number_, post.errand},
                              pool_->serial,
                              backend,
                              post.address,
                              Look{publishes, std::exchange(post.prompts, false), counts_writes,
                                   std::exchange(post.fence, 0)}});
}

// ---- Answers.

std::map<cluster::BackendSerial, Desk::Post>::iterator Desk::find_errand(Moment errand) {
  const auto found = std::ranges::find_if(
      posts_, [&](const auto& entry) { return entry.second.errand == errand; });
  if (found == posts_.end()) return found;
  found->second.errand = 0;
  return errand > reign_seen_ ? found : posts_.end();
}

cluster::BackendSerial Desk::saw(Moment errand, Sighting sighting, base::Instant now) {
  const auto found = find_errand(errand);
  if (found == posts_.end()) return {};
  Post& post = found->second;
  Watch& watch = post.watch;
  if (sighting.run_id != watch.run_id) watch = {.run_id = sighting.run_id, .moved_at = now};
  if (std::exchange(watch.offset, sighting.offset) != sighting.offset) watch.moved_at = now;
  if (sighting.is_linked) watch.linked_offset = sighting.offset;
  watch.handing_from = sighting.is_handing_over ? std::min(watch.handing_from, now) : base::kNever;
  watch.silent_from = base::kNever;
  watch.seen = std::move(sighting);
  watch.miss.reset();
  watch.asked = errand;
  watch.asked_at = post.errand_at;
  watch.answered_at = now;
  post.look_at = now + kBetweenLooks;
  return found->first;
}

bool Desk::answer_same_voter(cluster::BackendSerial one, cluster::BackendSerial other) const {
  if (!answers_others(one) || !answers_others(other)) return false;
  const std::vector<raft::MemberId>& voters = answering_others_.at(one);
  return std::ranges::find_first_of(voters, answering_others_.at(other)) != voters.end();
}

void Desk::missed(Moment errand, Miss miss, std::string_view why, base::Instant now) {
  const auto found = find_errand(errand);
  if (found == posts_.end()) return;
  Post& post = found->second;
  Watch& watch = post.watch;
  // A connection that was lost says little, so the second try comes at once.
  post.look_at = watch.miss ? now + kBetweenLooks : now;
  watch.seen.reset();
  watch.miss = miss;
  watch.why_missed = why;
  watch.asked = errand;
  watch.asked_at = post.errand_at;
  watch.answered_at = now;
}

void Desk::ordered(Moment errand, OrderEnd end, std::string_view error, base::Instant now) {
  const auto found = find_errand(errand);
  if (found == posts_.end()) return;
  Post& post = found->second;
  if (!post.deed) return;
  if (end == OrderEnd::kDone) {
    post.done.at(*post.deed) = errand;
    if (post.watch.refused_deed == *post.deed) post.watch.refusal.clear();
  } else if (end == OrderEnd::kRefused) {
    post.watch.refusal = error.empty() ? "an error" : error.substr(0, 160);
    post.watch.refused_deed = *post.deed;
    post.watch.refused_at = now;
  }
}

void Desk::settled(Moment proposal, bool is_applied, base::Instant now) {
  if (proposal != proposal_) return;
  proposal_ = 0;
  if (!is_applied) {
    rest_until_ = now + kAfterFailedProposal;
    return;
  }
  outdated_index_ = proposed_index_;
  if (const auto post = posts_.find(pinned_); post != posts_.end()) post->second.is_vouched = true;
}

// ---- For the parts that decide.

cluster::BackendState Desk::state_of(cluster::BackendSerial backend) const {
  const auto found = map_->backends.find(backend);
  return found == map_->backends.end() ? cluster::BackendState::kRemoved : found->second.state;
}

const Watch& Desk::watch(cluster::BackendSerial backend) const {
  static const Watch nothing;
  const auto found = posts_.find(backend);
  return found == posts_.end() ? nothing : found->second.watch;
}

const Sighting* Desk::seen(cluster::BackendSerial backend, Moment after) const {
  const Watch& known = watch(backend);
  return known.seen && known.asked > after ? &*known.seen : nullptr;
}

const Sighting* Desk::sound_primary(Moment after) const {
  const Sighting* primary = seen(primary_.backend, after);
  const bool is_sound = primary != nullptr && primary->run_id == primary_.run_id &&
                        !primary->is_replica && !primary->is_loading && !primary->is_handing_over &&
                        !primary->is_foreign;
  return is_sound ? primary : nullptr;
}

void Desk::hurry(cluster::BackendSerial backend, base::Duration pause) {
  const auto found = posts_.find(backend);
  if (found == posts_.end() || found->second.errand != 0) return;
  Post& post = found->second;
  if (post.watch.miss) pause = std::max<base::Duration>(pause, kAfterMissedLook);
  post.look_at = std::min(post.look_at, post.watch.answered_at + pause);
}

void Desk::prompt(cluster::BackendSerial backend) {
  if (const auto found = posts_.find(backend); found != posts_.end()) found->second.prompts = true;
}

bool Desk::list_clients(cluster::BackendSerial backend, uint32_t fence) {
  const auto found = posts_.find(backend);
  if (found == posts_.end() || found->second.errand != 0) return false;
  found->second.fence = fence;
  hurry(backend);
  return true;
}

cluster::DataMark Desk::mark(uint32_t view, uint32_t fence) const {
  return {view, fence, {map_->cluster, pool_->serial, pool_->rules.name, shard_->name}};
}

bool Desk::can_order(cluster::BackendSerial backend, const Post& post) const {
  return post.errand == 0 && post.watch.seen && !post.watch.seen->is_foreign && proposal_ == 0 &&
         !cluster::has_unread_writes(*pool_, {backend, post.watch.run_id});
}

bool Desk::clear(cluster::BackendSerial backend) {
  const auto found = posts_.find(backend);
  const Sighting* sighting = seen(backend);
  if (sighting == nullptr || !can_order(backend, found->second)) return false;
  const uint32_t view = sighting->view;
  const bool is_older = view != 0 && std::max(view, sighting->mark.fence) <= shard_->view;
  if (is_older || found->second.is_vouched) return true;
  if (mutated(view == 0 ? cluster::ShardMutation::kRewriteViewAtOnce
                        : cluster::ShardMutation::kOrderWithoutCondition)) {
    return true;
  }
  // A server that refuses its orders must not fill the log.
  const Watch& known = found->second.watch;
  if (!known.refusal.empty() && now_ - known.refused_at < kAfterRefusedOrder) return false;
  cluster::Shard next = *shard_;
  if (next.is_open()) next.view = std::max(next.view, view);
  // The missing key may have held the next view, from a leader that died before its commit.
  if (view == 0 && next.is_open() && sighting == sound_primary()) ++next.view;
  propose(std::move(next));
  pinned_ = backend;
  return false;
}

bool Desk::confirm_leadership(cluster::BackendSerial backend) {
  const auto found = posts_.find(backend);
  if (found == posts_.end() || !can_order(backend, found->second)) return false;
  if (found->second.is_vouched) return true;
  const Watch& known = found->second.watch;
  if (!known.refusal.empty() && now_ - known.refused_at < kAfterRefusedOrder) return false;
  propose(*shard_);
  pinned_ = backend;
  return false;
}

Moment Desk::order(cluster::BackendSerial backend, const Deed& deed) {
  const Sighting* sighting = seen(backend);
  if (sighting == nullptr) return 0;
  Post& post = posts_.at(backend);
  Watch& known = post.watch;
  const bool rests = !known.refusal.empty() && known.refused_deed == deed.index() &&
                     now_ - known.refused_at < kAfterRefusedOrder;
  if (rests || !can_order(backend, post)) return 0;

  Order order{deed};
  if (sighting->complaint.empty() && is_conditional(deed)) {
    order.max_memory = sighting->settings.max_memory;
    if (std::holds_alternative<WriteView>(deed)) {
      order.min_replicas = sighting->settings.limits.min_replicas;
    }
  }
  known.seen.reset();
  post.errand = moment();
  post.deed = deed.index();
  post.is_vouched = false;
  post.look_at = now_;
  output_->errands.push_back({{number_, post.errand}, pool_->serial, backend, post.address, order});
  return post.errand;
}

bool Desk::is_open(cluster::BackendSerial backend, Moment order) const {
  const auto found = posts_.find(backend);
  return order != 0 && found != posts_.end() && found->second.errand == order;
}

bool Desk::is_done(cluster::BackendSerial backend, Moment order) const {
  const auto found = posts_.find(backend);
  return order != 0 && found != posts_.end() && std::ranges::count(found->second.done, order) > 0;
}

void Desk::propose(cluster::Shard next, cluster::SetShard::OutsideWrites outside) {
  if (proposal_ != 0) return;
  proposal_ = moment();
  proposed_index_ = next.index;
  pinned_ = {};
  output_->proposals.push_back(
      {{number_, proposal_}, {pool_->serial, std::move(next), std::move(outside)}});
}

}  // namespace quorate::failover

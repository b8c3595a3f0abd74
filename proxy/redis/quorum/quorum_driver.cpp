#include "proxy/redis/quorum/quorum_driver.h"

#include <functional>
#include <string>
#include <utility>

namespace quorate::redis {

QuorumDriver::QuorumDriver(Core& relay, ScriptGate& gate, KeyWaiters& key_waiters,
                           InvalidationQueue& invalidations, TrackedKeys& tracked_keys,
                           ClientOperations::OnTried on_tried,
                           ClientOperations::OnChecked on_checked)
    : Receiver(relay.receivers),
      relay_(relay),
      pools_(relay, [this](QuorumPool& pool) { carry_out(pool); }),
      requests_(relay, pools_, gate, std::bind_front(&KeyListings::on_answer, &listings_)),
      tracking_(relay, pools_, invalidations, tracked_keys, key_waiters.unchanged()),
      tracked_(relay, invalidations, tracked_keys, tracking_),
      operations_(relay, pools_, key_waiters, tracked_, std::move(on_tried), std::move(on_checked),
                  std::bind_front(&KeyListings::on_type, &listings_)) {}

void QuorumDriver::on_plan() {
  operations_.room().adopt_memory_limit();
  pools_.for_each([this](QuorumPool& pool) {
    if (!relay_.pools[pool.id].is_gone) return;
    pools_.carry_out(pool);
    requests_.forget(pool.id);
    pools_.forget(pool.id);
  });
  pools_.adopt();
  pools_.for_each([this](const QuorumPool& pool) { requests_.adopt(pool); });
}

bool QuorumDriver::needs(uint32_t pool) {
  const QuorumPool* quorum_pool = pools_.find(pool);
  return quorum_pool != nullptr &&
         (!quorum_pool->coordinator.is_idle() || operations_.has_any_in(pool) ||
          multi_key_.has_any_in(pool) || listings_.has_any_in(pool));
}

void QuorumDriver::on_rollout_missed(uint32_t pool) {
  QuorumPool* quorum_pool = pools_.find(pool);
  if (quorum_pool == nullptr) return;
  pools_.coordinator_of(*quorum_pool).end_commands(pools_.now());
  carry_out(*quorum_pool);
  requests_.send(*quorum_pool);  // so the requests of this turn end with the links
}

void QuorumDriver::on_time() {
  pools_.for_each([this](QuorumPool& pool) {
    pool.publications.send(requests_);
    pools_.give_up_ended_sessions(pool);
    if (pool.coordinator.next_deadline() <= relay_.turn.now()) {
      pool.coordinator.note_has_leader(relay_.facts.has_leader);
      pools_.coordinator_of(pool).on_time(pools_.now());
    } else {
      relay_.turn.wake_at(pool.coordinator.next_deadline());
    }
  });
}

void QuorumDriver::pump() {
  pools_.reset_any_pending();
  requests_.renew_broken_links();
  pools_.for_each([this](QuorumPool& pool) {
    if (!std::exchange(pool.is_pending, false)) return;
    if (!pool.coordinator.output().empty()) carry_out(pool);
    requests_.send(pool);
    pool.publications.send(requests_);
    relay_.turn.wake_at(pool.coordinator.next_deadline());
  });
  requests_.report_unsent();
  operations_.submit_next_steps();
  multi_key_.submit_waiting_parts();
  listings_.read_unconfirmed_keys();
  operations_.wake_waiters();
  multi_key_.wake_waiters();
}

void QuorumDriver::carry_out(QuorumPool& pool) {
  const quorum::Output& output = pool.coordinator.output();
  requests_.add(pool, output.asked);
  for (const auto& one : output.ended) {
    operations_.finish(slab_id(static_cast<uint64_t>(one.id)), one.end, one.reply, one.found);
  }
  for (const auto& one : output.forwarded) forwards_.send(pool, one);
  for (const auto& one : output.forwarded_commands_ended) {
    forwards_.answer_forwarded(slab_id(static_cast<uint64_t>(one.id)), one.end, one.reply,
                               one.owner);
  }
  for (const auto& one : output.slot_requests) {
    relay_.turn.slot_requests.push_back({.pool = pool.table->pool(), .slot_request = one});
  }
  for (const std::string& messages : output.published) pool.publications.add(messages);
  pool.coordinator.carried_out();
}

}  // namespace quorate::redis

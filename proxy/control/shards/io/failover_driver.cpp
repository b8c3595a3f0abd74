#include "proxy/control/shards/io/failover_driver.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/group_log.h"
#include "proxy/member/random.h"

namespace quorate::control {

namespace {

/// A timer of 0 ms that is started from a timer would keep libuv from reading its sockets.
constexpr base::Duration kSoonestStep = std::chrono::milliseconds(1);

}  // namespace

FailoverDriver::FailoverDriver(uv_loop_t* loop, io::ReadBuffer& buffer,
                               const config::Settings& settings, member::Membership& membership)
    : membership_(membership),
      timer_(loop),
      requests_(loop, buffer, settings, failover_, [this] { wake(); }) {}

void FailoverDriver::wake() {
  if (!timer_.is_active() || timer_.due_in() > kSoonestStep)
    timer_.start(kSoonestStep, [this] { step(); });
}

void FailoverDriver::on_tick() {
  const uint64_t before = term_;
  if (timer_.is_closed() || !follow_term()) return;
  if (term_ != before) wake();
  requests_.retry_postponed(*membership_.map());
}

void FailoverDriver::close() {
  timer_.close();
  requests_.close();
}

failover::ServerReport FailoverDriver::report_of(cluster::BackendSerial backend) const {
  return failover_ ? failover_->report_of(*membership_.map(), backend) : failover::ServerReport();
}

bool FailoverDriver::follow_term() {
  const member::MemberStatus member_status = membership_.member_status();
  const uint64_t term =
      member_status.leads && member_status.stopped.empty() ? member_status.term : 0;
  if (std::exchange(term_, term) != term) {
    requests_.begin_term(term);
    table_ = nullptr;
    failover_ = term != 0 ? std::make_unique<failover::Failover>(member::random_nonce) : nullptr;
  }
  return term != 0;
}

void FailoverDriver::step() {
  if (!follow_term()) return;
  const auto map = membership_.map();
  if (!map->cluster) return;  // the marks name the cluster
  const base::Instant now = common::monotonic_now();
  note_connectivity(*map);
  const failover::Failover::Output output = failover_->step(*map, now);
  if (output.wake != base::kNever) {
    timer_.start(std::max(output.wake - now, kSoonestStep), [this] { step(); });
  }
  for (const cluster::BackendSerial backend : output.finished) requests_.forget(backend);
  for (const failover::ServerRequest& request : output.requests) requests_.run(request, *map);
  for (const failover::ShardProposal& proposal : output.proposals) propose(proposal);
}

void FailoverDriver::note_connectivity(const cluster::ClusterMap& map) {
  const auto table = membership_.connectivity();
  if (table == table_ && map.index == table_index_) return;
  table_ = table;
  table_index_ = map.index;
  const raft::MemberId self{membership_.member_status().id};
  failover_->set_answering_others(table->answering_others(map, self));
}

void FailoverDriver::propose(const failover::ShardProposal& proposal) {
  membership_.request(
      cluster::Change(proposal.change),
      [this, term = term_, ticket = proposal.ticket](const group::Outcome& outcome) {
        if (term != term_) return;
        const bool is_applied = std::holds_alternative<group::Done>(outcome);
        if (!is_applied)
          common::log_debug("shard not changed", {{"why", member::text_of(outcome)}});
        failover_->on_proposal_end(ticket, is_applied, common::monotonic_now());
        wake();
      });
}

}  // namespace quorate::control

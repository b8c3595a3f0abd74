#include "proxy/cli/change/await_proxies.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "proxy/admin/replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/table.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

/// Returns "proxy c lacks the change", or the same for several proxies.
std::string lag_text(const std::vector<LaggingProxy>& proxies) {
  std::string text;
  for (const LaggingProxy& one : proxies) text += (text.empty() ? "" : ", ") + one.name;
  return proxies.size() == 1 ? "proxy " + text + " lacks the change"
                             : "proxies " + text + " lack the change";
}

/// Returns which shard still fences, and why; or "". A removed server matters only to a proxy that
/// lags.
std::string fencing_in(const admin::PoolReply& pool, bool has_lagging_proxy) {
  for (const admin::ShardReply& shard : pool.shards) {
    if (has_lagging_proxy && !shard.removed_unfenced.empty()) {
      return "the removed server " + shard.removed_unfenced + " has not fenced the proxies yet";
    }
    if (!shard.fencing) continue;
    std::string text = fmt::format("shard {} has not fenced the proxies yet", cell_of(shard.name));
    for (const admin::BackendReply& backend : pool.backends) {
      if (backend.address != shard.primary) continue;
      const std::string& why = backend.refusal.empty() ? backend.warning : backend.refusal;
      if (!why.empty()) text += fmt::format(" ({} {})", shard.primary, config::printable(why));
    }
    return text;
  }
  return {};
}

/// A pool that has become `none` keeps its shards, but the leader raises no fence there.
bool has_fences(const admin::PoolReply& pool) {
  return pool.protocol == cluster::Protocol::kRedis && !pool.shards.empty() &&
         pool.settings.consistency != cluster::Consistency::kNone;
}

struct ChangeProgress {
  std::string outstanding;  ///< empty if the wait is over
  std::vector<LaggingProxy> lagging{};
};

ChangeProgress ask_for_progress(const std::string& admin, const std::string& fenced_pool,
                                uint64_t& index) {
  const auto status = poll_status(admin);
  if (!status) return {admin + " does not answer"};
  const uint64_t applied = status->cluster.applied;
  if (index == 0) index = applied;  // the pool had the settings already
  if (applied < index) return {admin + " has not applied the change"};
  auto lagging = proxies_without(admin, index);
  if (!lagging) return {"no leader answers"};
  ChangeProgress found{lagging->empty() ? "" : lag_text(*lagging), *lagging};
  for (const admin::PoolReply& pool : status->pools) {
    if (pool.name != fenced_pool || !has_fences(pool)) continue;
    const std::string fencing = fencing_in(pool, !lagging->empty());
    found.outstanding =
        fencing.empty() || lagging->empty() ? fencing : found.outstanding + ", and " + fencing;
  }
  return found;
}

}  // namespace

std::optional<std::vector<LaggingProxy>> proxies_without(const std::string& admin, uint64_t index) {
  const AdminAnswer table = admin_get(admin, "/api/v1/members");
  if (!table.is_ok()) return std::nullopt;
  const std::vector<admin::MemberReply> members = reply_in<admin::MembersReply>(table).members;
  if (members.empty()) return std::nullopt;
  std::vector<LaggingProxy> lagging;
  for (const admin::MemberReply& member : members) {
    if (member.applied && *member.applied >= index) continue;
    lagging.push_back({cell_of(member.name), member.down_seconds.has_value()});
  }
  return lagging;
}

int await_proxies(const std::string& admin, const admin::ChangeReply& done, std::ostream& err) {
  using namespace std::chrono_literals;
  const std::string& fenced_pool = done.awaits->fenced_pool;
  uint64_t index = done.index.value_or(0);
  const auto poll = [&](base::Duration waited) -> JobStatus {
    const auto [outstanding, lagging] = ask_for_progress(admin, fenced_pool, index);
    if (!outstanding.empty()) {
      if (waited < 1min) return {.progress = "waiting: " + outstanding};
      return {.exit_code = kExitFailed,
              .message = "quorate: the change is made, but does not hold yet: " + outstanding +
                         "\nbring such a proxy back to the cluster, or stop it and run quorate "
                         "member remove\n"};
    }
    if (lagging.empty()) return {.exit_code = kExitOk};
    // The leader hears a little later what a healthy proxy has applied.
    if (waited < 1s && !std::ranges::all_of(lagging, &LaggingProxy::is_down)) return {};
    return {.exit_code = kExitOk,
            .message = lag_text(lagging) + ": such a proxy is fenced at the servers of pool " +
                       fenced_pool + ", until it has reached the cluster\n"};
  };
  return await_job({.poll = poll, .interval = 20ms, .first_line = 500ms}, err);
}

}  // namespace quorate::cli

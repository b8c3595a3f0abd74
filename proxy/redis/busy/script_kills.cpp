#include "proxy/redis/busy/script_kills.h"

#include <algorithm>
#include <memory>
#include <string>

#include "proxy/redis/common/errors.h"

namespace quorate::redis {

/// What a server's result says about scripts. The client gets the reply that says most.
enum class KillNews : uint8_t { kNone, kUnreachable, kNotBusy, kRefused, kSilent, kBusy, kFinal };

namespace {

KillNews news_of(const UrgentRequests::Result& result) {
  const std::string_view reply = result.reply;
  if (reply.empty()) return result.is_silent ? KillNews::kSilent : KillNews::kUnreachable;
  if (reply.starts_with('+') || reply.starts_with("-UNKILLABLE ")) return KillNews::kFinal;
  if (reply.starts_with("-BUSY ")) return KillNews::kBusy;  // it needs the other kill command
  const bool is_idle = reply.starts_with("-NOTBUSY ") || reply.starts_with("-LOADING ") ||
                       reply.starts_with("-MASTERDOWN ");
  if (!is_idle) return KillNews::kRefused;
  return reply.starts_with("-NOTBUSY ") ? KillNews::kNotBusy : KillNews::kUnreachable;
}

}  // namespace

struct ScriptKills::Kill {
  base::SlabId session;
  uint32_t slot = 0;
  bool is_silent = false;
  size_t open = 0;  ///< the servers without a result
  KillNews news = KillNews::kNone;
  std::string reply{};
};

DispatchResult ScriptKills::send(const Command& command) {
  Session& session = command.session;
  const auto kill = std::make_shared<Kill>(Kill{.session = session.id});
  kill->slot = relay_.output.open_slot(session, kill->is_silent);
  const auto& rules = relay_.pools[session.listener_pool].plan->prefixes;
  for (const auto& server : relay_.pools.plan().backends) {
    if (server == nullptr || server->is_placeholder()) continue;
    const bool is_named =
        std::ranges::contains(rules, server->pool, &relay::PrefixPlan::target_pool);
    if (server->pool != session.listener_pool && !is_named) continue;
    ++kill->open;
    urgent_.ask(relay_.backends[server->id], std::string(command.raw),
                [this, kill, id = server->id](const UrgentRequests::Result& result) {
                  on_result(*kill, relay_.backends[id], result);
                });
  }
  if (kill->open == 0) {
    kill->open = 1;
    on_result(*kill, relay_.backends[relay_.pools[session.listener_pool].plan->nodes.front()], {});
  }
  return kDone;
}

void ScriptKills::on_result(Kill& kill, const link::Backend& backend,
                            const UrgentRequests::Result& result) {
  --kill.open;
  if (kill.news == KillNews::kFinal) return;
  if (const KillNews news = news_of(result); news > kill.news) {
    kill.news = news;
    kill.reply = result.reply;
    if (result.reply.empty()) {
      append_no_reply(kill.reply, backend,
                      result.is_silent ? RequestEnd::kUnknown : RequestEnd::kNotExecuted);
    }
  }
  if (kill.news == KillNews::kFinal || kill.open == 0) {
    relay_.output.answer_slot(kill.session, kill.slot, kill.reply, kill.is_silent);
  }
}

}  // namespace quorate::redis

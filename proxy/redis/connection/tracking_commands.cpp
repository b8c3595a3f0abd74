#include "proxy/redis/connection/tracking_commands.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/errors.h"
#include "proxy/redis/connection/client_info.h"

namespace quorate::redis {

using base::equal_ignoring_case;
using session::Tracking;
using session::TrackingOptions;
using wire::RedisCommand;

namespace {

/// Returns a server's error if the options do not fit each other or the `earlier` options.
std::optional<std::string_view> conflict_of(const TrackingOptions& options, bool has_prefixes,
                                            const Tracking* earlier) {
  if (has_prefixes && !options.broadcasts) {
    return "ERR PREFIX option requires BCAST mode to be enabled";
  }
  const bool was_on = earlier != nullptr && earlier->is_on;
  if (was_on && earlier->options.broadcasts != options.broadcasts) {
    return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and "
           "then re-enabling it with a different mode.";
  }
  if (options.broadcasts && (options.opts_in || options.opts_out)) {
    return "ERR OPTIN and OPTOUT are not compatible with BCAST";
  }
  if (options.opts_in && options.opts_out)
    return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if (was_on && ((options.opts_in && earlier->options.opts_out) ||
                 (options.opts_out && earlier->options.opts_in))) {
    return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and "
           "then re-enabling it with a different mode.";
  }
  return std::nullopt;
}

}  // namespace

DispatchResult TrackingCommands::client_tracking(const Command& command) {
  Session& session = command.session;
  const Arguments arguments = command.arguments;
  TrackingOptions options;
  std::vector<std::string> prefixes;
  for (size_t i = 3; i < arguments.size(); ++i) {
    const bool has_value = i + 1 < arguments.size();
    if (has_value && equal_ignoring_case(arguments[i], "redirect")) {
      if (options.redirect != 0) {
        return replies_.refuse(session, "ERR A client can only redirect to a single other client");
      }
      const auto id = base::parse_integer<int64_t>(arguments[++i]);
      if (!id) return replies_.refuse(session, "ERR value is not an integer or out of range");
      Target& target = targets_[session];
      if (const Wait wait = search(session, target, static_cast<uint64_t>(*id));
          wait != Wait::kNone)
        return wait;
      if (!target.place) {
        return replies_.refuse(session, "ERR The client ID you want redirect to does not exist");
      }
      options.redirect = static_cast<uint64_t>(*id);
      options.target = *target.place;
    } else if (has_value && equal_ignoring_case(arguments[i], "prefix")) {
      prefixes.emplace_back(arguments[++i]);
    } else if (equal_ignoring_case(arguments[i], "bcast")) {
      options.broadcasts = true;
    } else if (equal_ignoring_case(arguments[i], "optin")) {
      options.opts_in = true;
    } else if (equal_ignoring_case(arguments[i], "optout")) {
      options.opts_out = true;
    } else if (equal_ignoring_case(arguments[i], "noloop")) {
      options.skips_own = true;
    } else {
      return replies_.refuse(session, kSyntaxError);
    }
  }
  if (equal_ignoring_case(arguments[2], "off")) {
    if (session.slots.in_flight() != 0) return Wait::kAnswered;
    invalidations_.turn_off(session);
    return replies_.ok(session);
  }
  if (!equal_ignoring_case(arguments[2], "on")) return replies_.refuse(session, kSyntaxError);
  return turn_on(session, std::move(options), prefixes);
}

DispatchResult TrackingCommands::client_caching(const Command& command) {
  Session& session = command.session;
  const std::string_view mode = command.arguments[2];
  Tracking* tracking = session.tracking.get();
  if (tracking == nullptr) {
    return replies_.refuse(
        session,
        "ERR CLIENT CACHING can be called only when the client is in tracking mode with "
        "OPTIN or OPTOUT mode enabled");
  }
  if (equal_ignoring_case(mode, "yes")) {
    if (!tracking->options.opts_in) {
      return replies_.refuse(
          session, "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
    }
  } else if (equal_ignoring_case(mode, "no")) {
    if (!tracking->options.opts_out) {
      return replies_.refuse(
          session, "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
    }
  } else {
    return replies_.refuse(session, kSyntaxError);
  }
  tracking->caching = true;
  return replies_.ok(session);
}

DispatchResult TrackingCommands::client_trackinginfo(Session& session) {
  const TrackingOptions none;
  const bool is_on = session.tracking != nullptr;
  const TrackingOptions& options = is_on ? session.tracking->options : none;
  std::vector<std::string_view> flags = {is_on ? "on" : "off"};
  if (options.broadcasts) flags.push_back("bcast");
  if (options.opts_in) flags.push_back("optin");
  if (options.opts_in && session.tracking->caching) flags.push_back("caching-yes");
  if (options.opts_out) flags.push_back("optout");
  if (options.opts_out && session.tracking->caching) flags.push_back("caching-no");
  if (options.skips_own) flags.push_back("noloop");
  if (is_on && session.tracking->lost_target) flags.push_back("broken_redirect");
  text_.clear();
  wire::append_map(text_, 3, is_resp3(session));
  wire::append_bulk(text_, "flags");
  wire::append_header(text_, is_resp3(session) ? '~' : '*', static_cast<int64_t>(flags.size()));
  for (const std::string_view flag : flags) wire::append_bulk(text_, flag);
  wire::append_pair(text_, "redirect", redirect_of(session));
  wire::append_bulk(text_, "prefixes");
  std::vector<std::string> prefixes = options.prefixes;
  std::ranges::sort(prefixes);
  wire::append_bulks(text_, prefixes);
  return replies_.send(session, text_);
}

DispatchResult TrackingCommands::monitor(const Command& command) {
  Session& session = command.session;
  PoolRuntime& pool = relay_.pools[session.pool];
  if (session.user == nullptr) return replies_.refuse_admin_command(command);
  if (pool.plan->by_slot) {
    return replies_.refuse(session,
                           "ERR MONITOR is not possible in a pool with discovery = "
                           "\"cluster\", where keys move between the nodes");
  }
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  if (session.monitor != nullptr && session.monitor->has_begun) {
    return kDone;  // a server does not reply to a second MONITOR
  }
  return monitors_.begin(session);
}

void TrackingCommands::on_located(const Session& session,
                                  const std::vector<session::ClientAnswer>& answers) {
  Target& target = targets_[session];
  target.is_answered = true;
  for (const session::ClientAnswer& answer : answers) {
    if (answer.place) target.place = answer.place;
  }
}

void TrackingCommands::end_tracked_command(Session& session, const wire::CommandSpec* spec) {
  session.tracking->refusal.clear();
  const bool is_of_client = spec != nullptr && (spec->id == RedisCommand::kClient ||
                                                spec->container == RedisCommand::kClient);
  const bool is_queued = in_multi(session);
  if (session.tracking->caching && !is_of_client && !is_queued) {
    invalidations_.end_caching(session);
  }
}

DispatchResult TrackingCommands::turn_on(Session& session, TrackingOptions options,
                                         const std::vector<std::string>& prefixes) {
  if (session.slots.in_flight() != 0) return Wait::kAnswered;
  if (session.is_quorum()) {
    const auto conflict = conflict_of(options, !prefixes.empty(), session.tracking.get());
    if (conflict) return replies_.refuse(session, *conflict);
  }
  if (session.tracking != nullptr) options.prefixes = session.tracking->options.prefixes;
  for (const std::string& prefix : prefixes) options.prefixes.push_back(prefix);
  const bool is_all = options.broadcasts && prefixes.empty();
  if (is_all && std::ranges::find(options.prefixes, "") == options.prefixes.end()) {
    options.prefixes.emplace_back();
  }
  constexpr size_t kBytesOfPrefix = 32;  // the memory of a prefix besides its text
  size_t bytes = options.prefixes.size() * kBytesOfPrefix;
  for (const std::string& prefix : options.prefixes) bytes += prefix.size();
  if (bytes > limits::kPrefixBytes) {
    return replies_.refuse(session,
                           "ERR the prefixes of CLIENT TRACKING are too long, or too many");
  }
  return invalidations_.turn_on(session, std::move(options), prefixes);
}

Wait TrackingCommands::search(Session& session, Target& target, uint64_t client_id) {
  constexpr base::Duration kTimeToArrive = std::chrono::seconds(2);
  if (!target.is_answered) {
    if (std::exchange(target.is_asked, true)) return Wait::kQuestion;
    // The last search begins after the last arrival.
    target.until = std::min(
        target.until,
        relay_.turn.now() + (relay_.facts.awaits_clients ? kTimeToArrive : base::Duration{}));
    locate(session, client_id);
    return Wait::kQuestion;
  }
  if (target.place || target.until <= relay_.turn.now()) return Wait::kNone;
  target.is_asked = target.is_answered = false;
  relay_.primaries.resume_soon();
  return Wait::kPrimary;
}

void TrackingCommands::locate(Session& session, uint64_t client_id) {
  relay_.turn.gatherings.push_back(
      {.session = session.id,
       .slot = 0,
       .question = {.kind = session::ClientQuestion::Kind::kLocate,
                    .filter = {.pool = session.pool, .ids = {client_id}}}});
  relay_.turn.attend(session);
}

}  // namespace quorate::redis

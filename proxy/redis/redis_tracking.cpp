// CLIENT TRACKING, CACHING, TRACKINGINFO, GETREDIR, and MONITOR: what a client says. What becomes
// of it is told in invalidations.h and monitors.h.
//
// Whether the options of CLIENT TRACKING ON fit together, and to what was said before, the backends
// know: what they refuse is refused, in their words.
#include <algorithm>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/redis_dialect.h"
#include "proxy/relay/process_facts.h"

namespace quorate::relay {

using base::equal_ignoring_case;
using session::Tracking;
using session::TrackingOptions;
using wire::RedisCommand;

/// A client that listens to every node of a Redis Cluster would have to move with its slots.
bool RedisDialect::refuse_in_cluster(Session& session, std::string_view what) {
  return refuse(session, std::string("ERR ").append(what).append(
                             " is not possible in a pool with discovery = \"cluster\", "
                             "where keys move between the nodes"));
}

bool RedisDialect::client_tracking(Session& session) {
  const auto& arguments = request_.arguments;
  TrackingOptions options;
  std::vector<std::string> prefixes;
  for (size_t i = 3; i < arguments.size(); ++i) {
    const bool has_value = i + 1 < arguments.size();
    if (has_value && equal_ignoring_case(arguments[i], "redirect")) {
      if (options.redirect != 0) {
        return refuse(session, "ERR A client can only redirect to a single other client");
      }
      const auto id = base::parse_integer<int64_t>(arguments[++i]);
      if (!id) return refuse(session, "ERR value is not an integer or out of range");
      Inquiry& inquiry = inquiries_[session.client_id];
      if (!inquiry.answered) {
        session.wait = Wait::kQuestion;
        if (!std::exchange(inquiry.is_asked, true)) {
          locate(session, static_cast<uint64_t>(*id));
        }
        return false;
      }
      if (!inquiry.place) {
        return refuse(session, "ERR The client ID you want redirect to does not exist");
      }
      options.redirect = static_cast<uint64_t>(*id);
      options.target = *inquiry.place;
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
      return refuse(session, kSyntaxError);
    }
  }
  if (equal_ignoring_case(arguments[2], "off")) {
    if (session.slots.in_flight() != 0) {
      session.wait = Wait::kAnswered;
      return false;
    }
    invalidations_.turn_off(session);
    return ok(session);
  }
  if (!equal_ignoring_case(arguments[2], "on")) return refuse(session, kSyntaxError);
  return track(session, std::move(options), prefixes);
}

bool RedisDialect::track(Session& session, TrackingOptions options,
                         const std::vector<std::string>& prefixes) {
  PoolRuntime& pool = relay_.pools[session.pool];
  if (pool.plan->by_slot) return refuse_in_cluster(session, "CLIENT TRACKING");
  if (session.slots.in_flight() != 0) {
    session.wait = Wait::kAnswered;
    return false;
  }
  if (session.tracking != nullptr) options.prefixes = session.tracking->options.prefixes;
  for (const std::string& prefix : prefixes) options.prefixes.push_back(prefix);
  const bool is_all = options.broadcasts && prefixes.empty();
  if (is_all && std::ranges::find(options.prefixes, "") == options.prefixes.end()) {
    options.prefixes.emplace_back();
  }
  constexpr size_t kBytesOfPrefix = 32;  // besides its text
  size_t bytes = options.prefixes.size() * kBytesOfPrefix;
  for (const std::string& prefix : options.prefixes) bytes += prefix.size();
  if (bytes > limits::kPrefixBytes) {
    return refuse(session, "ERR the prefixes of CLIENT TRACKING are too long, or too many");
  }
  Invalidations& invalidations = invalidations_;
  switch (invalidations.turn_on(session, std::move(options), prefixes)) {
    case Invalidations::Verdict::kReady: return ok(session);
    case Invalidations::Verdict::kWait: return false;
    case Invalidations::Verdict::kRefused: return refuse(session, invalidations.refusal());
    case Invalidations::Verdict::kUnavailable: break;
  }
  return refuse_pick(session, relay_.backends[pool.plan->members.front()]);
}

void RedisDialect::on_located(const Session& session,
                              const std::vector<session::ClientAnswer>& answers) {
  Inquiry& inquiry = inquiries_[session.client_id];
  inquiry.answered = true;
  for (const session::ClientAnswer& answer : answers) {
    if (answer.place) inquiry.place = answer.place;
  }
}

bool RedisDialect::client_caching(Session& session) {
  const std::string_view mode = request_.arguments[2];
  Tracking* tracking = session.tracking.get();
  if (tracking == nullptr) {
    return refuse(session,
                  "ERR CLIENT CACHING can be called only when the client is in tracking mode with "
                  "OPTIN or OPTOUT mode enabled");
  }
  if (equal_ignoring_case(mode, "yes")) {
    if (!tracking->options.opts_in) {
      return refuse(session,
                    "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.");
    }
  } else if (equal_ignoring_case(mode, "no")) {
    if (!tracking->options.opts_out) {
      return refuse(session,
                    "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.");
    }
  } else {
    return refuse(session, kSyntaxError);
  }
  tracking->caching = true;
  return ok(session);
}

/// What was asked for the sake of a command of a session that tracks counts for no other; and so
/// does CLIENT CACHING, but for other CLIENT commands, and but for those of a transaction.
void RedisDialect::end_tracked_command(Session& session, const wire::CommandSpec* spec) {
  session.tracking->refusal.clear();
  const bool is_of_client = spec != nullptr && (spec->id == RedisCommand::kClient ||
                                                spec->container == RedisCommand::kClient);
  const bool is_queued = session.transaction != nullptr && session.transaction->open;
  if (session.tracking->caching && !is_of_client && !is_queued) {
    invalidations_.end_caching(session);
  }
}

void RedisDialect::append_trackinginfo(const Session& session) {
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
  wire::append_map(text_, 3, is_resp3(session));
  wire::append_bulk(text_, "flags");
  wire::append_header(text_, is_resp3(session) ? '~' : '*', static_cast<int64_t>(flags.size()));
  for (const std::string_view flag : flags) wire::append_bulk(text_, flag);
  wire::append_bulk(text_, "redirect");
  wire::append_integer(text_, redirect_of(session));
  wire::append_bulk(text_, "prefixes");
  std::vector<std::string> prefixes = options.prefixes;
  std::ranges::sort(prefixes);
  wire::append_array(text_, prefixes.size());
  for (const std::string& prefix : prefixes) wire::append_bulk(text_, prefix);
}

int64_t RedisDialect::redirect_of(const Session& session) {
  if (session.tracking == nullptr) return -1;
  return static_cast<int64_t>(session.tracking->options.redirect);
}

// It shows what all clients say: to those only that may operate the servers.
bool RedisDialect::monitor(Session& session, const wire::CommandSpec& spec) {
  PoolRuntime& pool = relay_.pools[session.pool];
  if (session.user == nullptr) return refuse(session, no_permission(spec));
  if (pool.plan->by_slot) return refuse_in_cluster(session, "MONITOR");
  if (session.slots.in_flight() != 0) {
    session.wait = Wait::kAnswered;
    return false;
  }
  if (session.monitor != nullptr && session.monitor->has_begun) return true;  // as a server: silent
  Monitors& monitors = monitors_;
  switch (monitors.begin(session)) {
    case Monitors::Verdict::kReady: return ok(session);
    case Monitors::Verdict::kWait: return false;
    case Monitors::Verdict::kRefused: return refuse(session, monitors.refusal());
    case Monitors::Verdict::kUnavailable: break;
  }
  return refuse_pick(session, relay_.backends[pool.plan->members.front()]);
}

}  // namespace quorate::relay

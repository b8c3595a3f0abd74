// The errors with which a quorum pool refuses a command.
#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

/// Returns true for a known command with keys, of which no form works in a quorum pool.
bool is_refused_whole(const wire::CommandSpec& spec) {
  return spec.id != wire::RedisCommand::kUnknown && class_of(spec) == QuorumClass::kUnsupported &&
         wire::traits_of(spec.id).route.to == wire::RouteClass::kByKey;
}

}  // namespace

std::string refusal_text(const wire::CommandSpec& spec, QuorumClass quorum_class,
                         std::string_view pool) {
  std::string text = quorum_class == QuorumClass::kTransaction ? "CROSSSLOT '" : "ERR '";
  text.append(spec.name).append("' is not supported in ");
  text.append(cluster::describe_pool(pool, cluster::Consistency::kQuorum));
  if (moves_between_keys(spec.id)) {
    text.append(", inside MULTI: send it alone, or use a pool with consistency = \"all\"");
  } else if (quorum_class == QuorumClass::kTransaction) {
    text.append(": it needs all its keys on one server, as in a pool with consistency = \"all\"");
  } else if (is_refused_whole(spec)) {
    if (has_trait(spec.id, wire::CommandTrait::kRunsScript)) text.append(", inside MULTI");
    text.append("; a pool with consistency = \"all\" serves it");
  }
  return text;
}

std::optional<std::string> refusal_of_newer(std::string_view name, std::string_view pool) {
  static constexpr std::string_view kNewer[] = {
      "arcount",    "ardel",        "ardelrange",  "arget",  "argetrange",  "argrep",   "arinfo",
      "arinsert",   "arlastitems",  "arlen",       "armget", "armset",      "arnext",   "arop",
      "arring",     "arscan",       "arseek",      "arset",  "delex",       "digest",   "hexpire",
      "hexpireat",  "hexpiretime",  "hgetdel",     "hgetex", "hotkeys",     "hpersist", "hpexpire",
      "hpexpireat", "hpexpiretime", "hpttl",       "hsetex", "httl",        "increx",   "msetex",
      "trimslots",  "vadd",         "vcard",       "vdim",   "vemb",        "vgetattr", "vinfo",
      "vismember",  "vlinks",       "vrandmember", "vrange", "vrem",        "vsetattr", "vsim",
      "waitaof",    "xackdel",      "xcfgset",     "xdelex", "xidmprecord", "xnack"};
  for (const std::string_view newer : kNewer) {
    if (!base::equal_ignoring_case(name, newer)) continue;
    wire::CommandSpec spec{};
    spec.name = newer;
    return refusal_text(spec, QuorumClass::kUnsupported, pool) + ": it is newer than Redis 7.0";
  }
  return std::nullopt;
}

}  // namespace quorate::redis

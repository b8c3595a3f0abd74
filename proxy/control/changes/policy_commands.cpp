// Plans `quorate pool rollout`, which changes the key policies of a pool by one stage. The map
// decides which changes are safe. Pure. Called by plan_operator_command().
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/text.h"
#include "consensus/cluster/changes/prefix_lists.h"
#include "proxy/config/policies.h"
#include "proxy/config/text_of.h"
#include "proxy/control/changes/planners.h"

namespace quorate::control {

namespace {

using cluster::Feature;
using cluster::KeyPolicies;
using cluster::RolloutStage;

const char* effect_of_stage(Feature feature, std::optional<RolloutStage> stage) {
  if (feature == Feature::kCompress) {
    if (!stage) return "a value that is still compressed reaches clients as it is stored";
    return stage == RolloutStage::kRead
               ? "compressed values are read, and new values are stored unchanged; commands that "
                 "work inside a value, such as APPEND, are refused"
               : "new values of 1 KiB to 1 MiB are compressed";
  }
  if (!stage) return "a value that is still encrypted reaches clients as it is stored";
  if (stage == RolloutStage::kRead) {
    return "encrypted values are read, and new values are stored as plaintext; commands that work "
           "inside a value, such as INCR, and all types but strings and hashes are refused";
  }
  return stage == RolloutStage::kWrite
             ? "new values are encrypted, and plaintext is still read; a lost key means lost data"
             : "a stored value that is not encrypted is an error";
}

std::vector<std::string> effects_of_list(const cluster::PrefixList& list, bool is_on) {
  if (list.prefixes == &KeyPolicies::near_cache_prefixes) {
    if (!is_on) return {"each read of these keys goes to a server"};
    return {
        "a proxy may answer reads of these keys from its memory; after a write through another "
        "proxy, a reply may be up to near_cache_max_staleness old. Do not list locks"};
  }
  if (!is_on) return {"a stale fill stays until its TTL ends, and QUORATE PREPARE is refused"};
  return {
      "A SET WITHOUT A MISS BEFORE IT STORES NOTHING, and deletes the key: list only cache-aside "
      "keys, and no sessions, locks or keys that a job warms up",
      "a GET that misses may wait for up to lease_wait; locks, SET with XX or GET, INCR, scripts "
      "and all other data types are refused",
      "a value that is stale now stays until it expires or is deleted"};
}

/// Plans one command.
class RolloutPlanner {
 public:
  RolloutPlanner(const OperatorRequest& request, const cluster::Pool& pool)
      : request_(request), pool_(pool), before_(pool.spec.policies), after_(before_) {
    const auto file = request.file_policies.find(pool.spec.name);
    if (file != request.file_policies.end()) file_ = file->second;
  }

  OrMessage<OperatorCommand> plan(const cluster::ClusterMap& map) {
    command_.dry_run = request_.dry_run;
    command_.pool = pool_.spec.name;
    PlanError problem;
    for (const cluster::ExceptionList& list : cluster::kExceptionLists) {
      if (!problem) problem = set_exceptions(list);
    }
    if (!problem) problem = set_stage(Feature::kCompress);
    if (!problem) problem = set_stage(Feature::kEncrypt);
    if (!problem) problem = set_keys();
    for (const cluster::PrefixList& list : cluster::kPrefixLists) {
      if (!problem) problem = set_list(list);
    }
    if (!problem) problem = after_ == before_ ? await_or_force(map) : propose(map);
    if (problem) return base::Failure{std::move(*problem)};
    command_.text = fmt::format("pool {}: {}", pool_.spec.name, fmt::join(parts_, "; "));
    return std::move(command_);
  }

 private:
  PlanError set_exceptions(const cluster::ExceptionList& list) {
    const auto word = request_.texts.find(list.key);
    if (word == request_.texts.end()) return std::nullopt;
    if (word->second != "on" && word->second != "off")
      return fmt::format("{} is on or off", list.key);
    const std::vector<std::string>& prefixes = request_.listed_prefixes;
    if (prefixes.empty()) return "which exceptions? Name them with --prefix";
    if (prefixes.size() > 2 * cluster::kMaxListedPrefixes) return "too many prefixes";
    change_exceptions(list, prefixes, word->second == "on");
    return std::nullopt;
  }

  void change_exceptions(const cluster::ExceptionList& list,
                         const std::vector<std::string>& prefixes, bool adds) {
    std::vector<std::string> changed;
    bool is_listed = false;
    for (const std::string& prefix : prefixes) {
      if ((std::ranges::contains(list.in(after_), prefix)) == adds) continue;
      changed.push_back(config::toml_string(prefix));
      adds ? config::add_exception(after_, list, prefix)
           : config::remove_exception(after_, list, prefix);
      is_listed |= list.feature ? after_.of(prefix).stage(*list.feature).has_value()
                                : cluster::kLeaseList.covers(after_, prefix);
    }
    if (changed.empty()) return;
    parts_.push_back(fmt::format("{} {} {} {}", adds ? "add" : "remove", fmt::join(changed, ", "),
                                 adds ? "to" : "from", list.key));
    if (!is_listed) return;
    if (!list.feature) {
      for (std::string& effect : effects_of_list(cluster::kLeaseList, !adds))
        command_.consequences.push_back(std::move(effect));
    } else if (adds) {
      command_.consequences.push_back(
          fmt::format("these keys keep their stage until further steps set {} to \"off\" for them",
                      config::stage_key(*list.feature)));
    }
  }

  PlanError set_stage(Feature feature) {
    const std::string key = config::stage_key(feature);
    const auto word = request_.texts.find(key);
    if (word == request_.texts.end()) return std::nullopt;
    std::optional<RolloutStage> stage;
    for (const auto one : {RolloutStage::kRead, RolloutStage::kWrite, RolloutStage::kStrict}) {
      if (config::stage_word(feature, one) == word->second) stage = one;
    }
    if (!stage && word->second != "off") return "--" + key + " has no such stage";
    if (request_.listed_prefixes.size() > 2 * cluster::kMaxListedPrefixes)
      return "too many prefixes";
    std::set<std::string> prefixes(request_.listed_prefixes.begin(),
                                   request_.listed_prefixes.end());
    if (prefixes.empty()) {
      std::set<std::optional<RolloutStage>> stages;
      for (const KeyPolicies* in : {&before_, &std::as_const(file_)}) {
        for (const cluster::ListedPrefix& listed : in->prefixes) {
          if (listed.feature != feature) continue;
          prefixes.insert(listed.prefix);
          stages.insert(config::stage_of(before_, feature, listed.prefix));
        }
      }
      if (stages.size() != 1) {
        return fmt::format("which prefixes? Name them with --prefix: the {}_prefixes of pool {} {}",
                           key, pool_.spec.name,
                           stages.empty() ? "are empty" : "are in different stages");
      }
      if (stage && !*stages.begin()) {  // the file's list comes with its exceptions
        change_exceptions(feature == Feature::kEncrypt ? cluster::kEncryptExceptions
                                                       : cluster::kCompressExceptions,
                          file_.exceptions(feature), true);
      }
    }
    std::vector<std::string> changed;
    for (const std::string& prefix : prefixes) {
      if (config::stage_of(before_, feature, prefix) == stage) continue;
      changed.push_back(config::toml_string(prefix));
      config::set_stage(after_, feature, prefix, stage);
    }
    if (changed.empty()) return std::nullopt;
    parts_.push_back(fmt::format("set {} to \"{}\" for the keys that begin with {}", key,
                                 word->second, fmt::join(changed, ", ")));
    const bool is_overruled = std::ranges::all_of(prefixes, [&](const std::string& prefix) {
      return after_.of(prefix).stage(feature) > stage;
    });
    command_.consequences.emplace_back(is_overruled
                                           ? "a shorter prefix with a higher stage still applies"
                                           : effect_of_stage(feature, stage));
    return std::nullopt;
  }

  PlanError set_list(const cluster::PrefixList& list) {
    const auto word = request_.texts.find(list.option);
    if (word == request_.texts.end()) return std::nullopt;
    const bool is_on = word->second == "on";
    if (!is_on && word->second != "off") return fmt::format("{} is on or off", list.option);
    const std::vector<std::string>& prefixes = !request_.listed_prefixes.empty()
                                                   ? request_.listed_prefixes
                                                   : list.in(is_on ? file_ : before_);
    if (prefixes.size() > 2 * cluster::kMaxListedPrefixes) return "too many prefixes";
    if (prefixes.empty() && is_on) {
      return fmt::format("which prefixes? Name them with --prefix: the proxy's file has no {}",
                         list.key);
    }
    if (is_on && request_.listed_prefixes.empty() && list.prefixes == &KeyPolicies::lease_prefixes)
      change_exceptions(cluster::kLeaseExceptions, file_.lease_except, true);
    std::set<std::string> entries(list.in(before_).begin(), list.in(before_).end());
    std::vector<std::string> changed;
    for (const std::string& prefix : prefixes) {
      if (!is_on && !entries.contains(prefix) && list.covers(before_, prefix)) {
        return fmt::format("{} is no entry of {}, but a shorter entry covers it: name that entry",
                           config::toml_string(prefix), list.key);
      }
      if (is_on ? entries.insert(prefix).second : entries.erase(prefix) != 0)
        changed.push_back(config::toml_string(prefix));
    }
    if (changed.empty()) return std::nullopt;
    (after_.*list.prefixes).assign(entries.begin(), entries.end());
    parts_.push_back(fmt::format("{} {} {} {}", is_on ? "add" : "remove", fmt::join(changed, ", "),
                                 is_on ? "to" : "from", list.key));
    const auto is_covered = [&](const std::string& prefix) { return list.covers(after_, prefix); };
    if (!is_on && std::ranges::all_of(prefixes, is_covered)) {
      command_.consequences.emplace_back("a shorter prefix of the list still applies");
      return std::nullopt;
    }
    for (std::string& effect : effects_of_list(list, is_on))
      command_.consequences.push_back(std::move(effect));
    return std::nullopt;
  }

  PlanError set_keys() {
    std::vector<cluster::KeyId>& ids = after_.key_ids;
    if (const auto text = request_.texts.find("keys"); text != request_.texts.end()) {
      if (!after_.has(Feature::kEncrypt)) return "--keys needs a prefix that is encrypted";
      ids.clear();
      for (std::string_view rest = text->second; !rest.empty();) {
        const auto id = config::parse_key_id(base::cut_at(rest, ','));
        if (!id)
          return "--keys takes ids of eight hexadecimal digits; quorate check --print shows them";
        ids.push_back(*id);
      }
    } else if (!after_.has(Feature::kEncrypt)) {
      ids.clear();
    } else if (ids.empty()) {
      if (file_.key_ids.empty())
        return "this proxy has no encrypt_keys for the pool: put a key into each proxy's file, and "
               "reload";
      ids = {file_.key_ids.front()};
    }
    if (ids == before_.key_ids) return std::nullopt;
    parts_.push_back(ids.empty() ? "use no key" : "use the keys " + config::ids_text(ids));
    for (const cluster::KeyId id : ids) {
      if (!std::ranges::contains(before_.key_ids, id)) {
        command_.consequences.push_back("a proxy that lacks the key " + to_string(id) +
                                        " does not serve the encrypted prefixes");
      } else if (id == ids.front() && id != before_.key_ids.front()) {
        command_.consequences.push_back("the key " + to_string(id) + " encrypts new values");
      }
    }
    for (const cluster::KeyId id : before_.key_ids) {
      if (std::ranges::contains(ids, id)) continue;
      command_.consequences.push_back("a value or a backup that still has the key " +
                                      to_string(id) + " cannot be read");
    }
    return std::nullopt;
  }

  PlanError propose(const cluster::ClusterMap& map) {
    command_.stores_plaintext = config::ends_encryption(before_, after_);
    if (request_.force && !after_.has_same_codec(before_)) {
      command_.consequences.emplace_back(
          "--force: a proxy or a value that is not ready for this stage gives errors, or hands out "
          "stored bytes");
    }
    return add_step(command_, map,
                    cluster::SetPolicies{pool_.serial, before_, after_, request_.force});
  }

  PlanError await_or_force(const cluster::ClusterMap& map) {
    if (pool_.rollout.is_complete()) {
      parts_ = {"nothing changes, and the last rollout is complete"};
      return std::nullopt;
    }
    parts_ = {request_.force ? "end the rollout by force" : "wait for the rollout that runs"};
    if (!request_.force) return std::nullopt;
    command_.consequences.emplace_back(
        before_ != pool_.rollout.former && before_.has_same_codec(pool_.rollout.former)
            ? "stop the proxies that lack the change first: they keep the former lists, and a DEL "
              "without lease_prefixes revokes no lease"
            : "stop the proxies that lack the change first: after the next stage, they would store "
              "plaintext or hand out stored bytes");
    return add_step(command_, map,
                    cluster::AdvanceRollout{pool_.serial, pool_.rollout.epoch,
                                            cluster::RolloutState::kComplete, /*force=*/true});
  }

  const OperatorRequest& request_;
  const cluster::Pool& pool_;
  const KeyPolicies& before_;
  KeyPolicies after_;
  KeyPolicies file_;
  std::vector<std::string> parts_;  // of the command's text
  OperatorCommand command_;
};

}  // namespace

OrMessage<OperatorCommand> plan_rollout(const OperatorRequest& request,
                                        const cluster::ClusterMap& map) {
  const auto pool = pool_named(map, request.pool);
  if (!pool.ok()) return base::Failure{pool.error()};
  return RolloutPlanner(request, *pool.value()).plan(map);
}

}  // namespace quorate::control

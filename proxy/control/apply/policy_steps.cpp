#include "proxy/control/apply/policy_steps.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <utility>
#include <vector>

#include "consensus/cluster/changes/prefix_lists.h"
#include "consensus/cluster/changes/rollout.h"
#include "proxy/config/policies.h"
#include "proxy/control/changes/planners.h"

namespace quorate::control {

namespace {

using OptionalStage = std::optional<cluster::RolloutStage>;

/// A command, and the policies that it leaves.
struct PolicyStep {
  cluster::KeyPolicies policies;
  OperatorRequest request{.action = kRolloutAction};

  void set_keys(std::vector<cluster::KeyId> ids) {
    request.texts["keys"] = config::ids_text(ids);
    policies.key_ids = std::move(ids);
  }
};

/// Returns the step for all prefixes that are in the stage `from`, and must reach or pass `to`.
std::optional<PolicyStep> stage_step(const cluster::KeyPolicies& current,
                                     const cluster::KeyPolicies& wanted, OptionalStage from,
                                     OptionalStage to) {
  for (const auto feature : {cluster::Feature::kEncrypt, cluster::Feature::kCompress}) {
    PolicyStep step{current};
    for (const cluster::ListedPrefix& listed : (from < to ? wanted : current).prefixes) {
      const OptionalStage goal = config::stage_of(wanted, feature, listed.prefix);
      if (listed.feature == feature && config::stage_of(current, feature, listed.prefix) == from &&
          (from < to ? goal >= to : goal <= to)) {
        step.request.listed_prefixes.push_back(listed.prefix);
        config::set_stage(step.policies, feature, listed.prefix, to);
      }
    }
    if (step.policies == current) continue;
    step.request.texts[config::stage_key(feature)] = config::stage_word(feature, to);
    if (feature == cluster::Feature::kEncrypt && current.key_ids.empty())
      step.set_keys(wanted.key_ids);
    return step;
  }
  return std::nullopt;
}

std::vector<cluster::KeyId> joined_ids(std::vector<cluster::KeyId> first,
                                       const std::vector<cluster::KeyId>& others) {
  for (const cluster::KeyId id : others) {
    if (!std::ranges::contains(first, id)) first.push_back(id);
  }
  return first;
}

/// Returns the command that adds the exceptions that only `wanted` has, or removes those it lacks.
std::optional<OperatorRequest> exception_step(const cluster::ExceptionList& list,
                                              const cluster::KeyPolicies& current,
                                              const cluster::KeyPolicies& wanted, bool adds) {
  OperatorRequest request{.action = kRolloutAction};
  request.texts[list.key] = adds ? "on" : "off";
  std::ranges::set_difference(list.in(adds ? wanted : current), list.in(adds ? current : wanted),
                              std::back_inserter(request.listed_prefixes));
  return request.listed_prefixes.empty() ? std::nullopt : std::optional(request);
}

std::optional<PolicyStep> early_step(const cluster::KeyPolicies& current,
                                     const cluster::KeyPolicies& wanted) {
  using enum cluster::RolloutStage;
  for (const auto& ids :
       {joined_ids(current.key_ids, wanted.key_ids), joined_ids(wanted.key_ids, current.key_ids)}) {
    if (current.key_ids.empty() || ids == current.key_ids) continue;
    PolicyStep step{current};
    step.set_keys(ids);
    return step;
  }
  const auto step = stage_step(current, wanted, std::nullopt, kRead);
  return step ? step : stage_step(current, wanted, kRead, kWrite);
}

std::optional<PolicyStep> late_step(const cluster::KeyPolicies& current,
                                    const cluster::KeyPolicies& wanted) {
  using enum cluster::RolloutStage;
  // An exempt key may have a type that no rewrite can encrypt, so it goes back before the rewrite.
  cluster::KeyPolicies exempt = current;
  for (const std::string& prefix : wanted.encrypt_except) {
    if (!wanted.of_any_key(prefix).encrypt)
      config::set_stage(exempt, cluster::Feature::kEncrypt, prefix, std::nullopt);
  }
  if (auto lower = stage_step(current, exempt, kStrict, kWrite)) return lower;
  if (auto lower = stage_step(current, exempt, kWrite, kRead)) return lower;
  // A new prefix is strict before an old prefix that covers it is not.
  auto step = stage_step(current, wanted, kWrite, kStrict);
  if (!step) {
    if (auto lower = stage_step(current, wanted, kStrict, kWrite)) return lower;
    if (auto lower = stage_step(current, wanted, kWrite, kRead)) return lower;
    step = stage_step(current, wanted, kRead, std::nullopt);
  }
  // The old keys leave with the first of these steps, which saves one pass over all values.
  if (!wanted.key_ids.empty() && wanted.key_ids != current.key_ids) {
    if (!step) step = PolicyStep{current};
    step->set_keys(wanted.key_ids);
  }
  return step;
}

}  // namespace

std::optional<OperatorRequest> next_policy_step(const cluster::Pool& pool,
                                                const cluster::KeyPolicies& wanted,
                                                bool are_rules_set) {
  const cluster::KeyPolicies& current = pool.spec.policies;
  if (!pool.rollout.is_complete()) return OperatorRequest{.action = kRolloutAction};
  // An exception stays until its keys have reached the stage that they have without it.
  constexpr std::array kLists{cluster::kCompressExceptions, cluster::kEncryptExceptions};
  cluster::KeyPolicies goal = wanted;
  for (const cluster::ExceptionList& list : kLists) {
    if (auto request = exception_step(list, current, wanted, /*adds=*/true)) return request;
    for (const std::string& prefix : list.in(current)) config::add_exception(goal, list, prefix);
  }
  if (const auto step = early_step(current, goal)) return step->request;
  if (!are_rules_set) return std::nullopt;
  const auto step = late_step(current, goal);
  for (const cluster::ExceptionList& list : kLists) {
    if (auto request = exception_step(list, current, wanted, /*adds=*/false); request && !step)
      return request;
  }
  if (pool.rollout.state != cluster::RolloutState::kRewritten &&
      (step ? needs_rewrite(current, step->policies) : has_unfinished_rotation(pool))) {
    return OperatorRequest{.action = kReencryptAction};
  }
  return step ? std::optional(step->request) : std::nullopt;
}

std::optional<OperatorRequest> next_list_step(const cluster::PoolSpec& current,
                                              const cluster::PoolSpec& wanted, bool are_rules_set) {
  const auto change_exceptions = [&](bool adds) {
    return exception_step(cluster::kLeaseExceptions, current.policies, wanted.policies, adds);
  };
  if (auto request = change_exceptions(true)) return request;
  for (const cluster::PrefixList& list : cluster::kPrefixLists) {
    for (const bool adds : {true, false}) {
      const bool is_early =
          adds ? !list.refusal_for(current) : list.refusal_for(wanted).has_value();
      if (!is_early && !are_rules_set) continue;
      OperatorRequest request{.action = kRolloutAction};
      request.texts[list.option] = adds ? "on" : "off";
      std::ranges::set_difference(list.in((adds ? wanted : current).policies),
                                  list.in((adds ? current : wanted).policies),
                                  std::back_inserter(request.listed_prefixes));
      if (!request.listed_prefixes.empty()) return request;
    }
  }
  return are_rules_set ? change_exceptions(false) : std::nullopt;
}

bool has_unfinished_rotation(const cluster::Pool& pool) {
  return pool.spec.policies.key_ids.size() > 1 && pool.rollout.codec_epoch != 0 &&
         pool.rollout.state != cluster::RolloutState::kRewritten &&
         trusts_servers(pool.spec.consistency);  // a byzantine pool keeps its former keys
}

PolicyReplacement judge_replacement(const std::string& pool, const cluster::KeyPolicies& before,
                                    const cluster::KeyPolicies& after) {
  using enum cluster::RolloutStage;
  PolicyReplacement result{.stores_plaintext = config::ends_encryption(before, after)};
  const auto refuse = [&pool](std::string_view harm, std::string_view first,
                              std::string_view last) {
    return PolicyReplacement{fmt::format(
        "pool {0}: {1}. No cluster keeps this pool's stages, so take these steps, each at all "
        "proxies: {2}, and run quorate apply; {3}, and run quorate apply",
        pool, harm, first, last)};
  };
  for (const std::string& key : boundaries(before, after)) {
    const cluster::KeyPolicy was = before.of(key);
    const bool encrypts = was.encrypt.has_value();
    const auto feature = encrypts ? cluster::Feature::kEncrypt : cluster::Feature::kCompress;
    // Each feature also decodes compressed values.
    if (!was || (encrypts ? after.of(key).encrypt.has_value() : bool{after.of(key)})) continue;
    result.needs_rewrite = true;
    if (was.stage(feature) == kRead) continue;
    const bool is_exception = std::ranges::contains(after.exceptions(feature), key);
    return refuse(
        is_exception
            ? fmt::format("with a new entry of {}_except, clients would get stored bytes. If the "
                          "servers have no such key, restart the proxies with this file",
                          config::stage_key(feature))
            : fmt::format(
                  "without a prefix of {}_prefixes, clients would get stored bytes. If that is a "
                  "mistake, put the prefix back",
                  config::stage_key(feature)),
        encrypts ? R"(set encrypt = "read" (with several proxies, first "write"), which stores )"
                   "plaintext under all prefixes"
                 : R"(set compress = "read")",
        is_exception ? "add the exception" : "remove the prefix");
  }
  for (const std::string& key : boundaries(before, after)) {
    const cluster::KeyPolicy was = before.of(key);
    if (!after.of(key).is_strict() || was.is_strict()) continue;
    result.needs_rewrite = true;
    if (was.encrypts()) continue;
    return refuse(
        R"(with encrypt = "strict", the values that are not encrypted yet would be errors)",
        // "read" would end the encryption of the other prefixes.
        before.of_any_key("").encrypts()
            ? R"(set encrypt = "write" (before clients use the new prefix at several proxies))"
            : R"(set encrypt = "write" (with several proxies, first "read"))",
        R"(set encrypt = "strict")");
  }
  for (const cluster::KeyId id : before.key_ids) {
    if (std::ranges::contains(after.key_ids, id)) continue;
    result.needs_rewrite = true;
    if (id != before.key_ids.front() || !before.of_any_key("").encrypts()) continue;
    return refuse("without the key " + to_string(id) + ", the stored values could not be read",
                  "list the new key before the old key (with several proxies, first behind it)",
                  "remove the old key");
  }
  return result;
}

}  // namespace quorate::control

#include "proxy/control/incidents/policy_assessment.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/cluster/changes/rollout.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/causes.h"
#include "proxy/control/incidents/phrases.h"

namespace quorate::control {

namespace {

constexpr size_t kListedPrefixBytes = 64;
/// A rollout needs a few seconds, also if a proxy dies meanwhile.
constexpr uint64_t kLongRolloutMs = 10'000;

struct DecodeErrorText {
  const char* why;
  const char* advice;
};
constexpr const char* kFindDirectWriter =
    "find who writes to the servers without a proxy; then write these values again";
/// By codec::DecodeError.
constexpr std::array<DecodeErrorText, link::kDecodeErrorNames.size()> kDecodeErrorTexts = {{
    {"values have the codec's header, but are malformed", kFindDirectWriter},
    {"encrypted values were changed, or copied from other keys", kFindDirectWriter},
    {"values were encrypted with a key that the pool does not have",
     "add that key last to encrypt_keys at every proxy, reload, and in a cluster run `quorate "
     "apply`; the clients' errors name its id"},
    {"values are not encrypted, and encrypt is \"strict\"",
     "if they are older than their prefix in encrypt_prefixes, set encrypt = \"write\" until "
     "`quorate pool reencrypt` has run; if not, find who writes to the servers without a proxy"},
}};

void assess_keys(const Situation& situation, const relay::PoolPlan& pool,
                 std::vector<Finding>& findings) {
  if (pool.keyring.missing.empty()) return;
  std::vector<std::string> prefixes;
  for (const cluster::ListedPrefix& one : pool.policies.prefixes) {
    if (one.feature != cluster::Feature::kEncrypt) continue;
    prefixes.push_back("'" + base::printable(one.prefix, kListedPrefixBytes) + "'");
  }
  if (prefixes.empty()) return;
  std::vector<std::string> ids;
  ids.reserve(pool.keyring.missing.size());
  for (const cluster::KeyId id : pool.keyring.missing) ids.push_back(to_string(id));
  findings.push_back(
      {{.kind = IncidentKind::kEncryptionKeyMissing,
        .severity = Severity::kDown,
        .pool = pool.name,
        .what = prefixes.front() == "''" ? refusal_text(kAllKeys)
                                         : "refuses keys that begin with " + listed(prefixes),
        .why =
            fmt::format("encrypt_keys lacks the key{} {}", ids.size() == 1 ? "" : "s", listed(ids)),
        .advice = fmt::format("copy the encrypt_keys of another proxy to {}, then",
                              situation.config_file),
        .command = "quorate reload" + situation.admin_option},
       Certainty::kPassing});
}

void assess_decode_errors(const Situation& situation, const relay::PoolPlan& pool,
                          std::vector<Finding>& findings) {
  Finding finding{{.kind = IncidentKind::kDecodeErrors,
                   .pool = pool.name,
                   .what = "cannot decode some stored values"}};
  Incident& incident = finding.incident;
  for (size_t reason = 0; reason < kDecodeErrorTexts.size(); ++reason) {
    const uint64_t last_ms = situation.workers.last_decode_error_ms(pool.id, reason);
    if (last_ms == 0) continue;
    finding.last_sign_ms = std::max(finding.last_sign_ms, last_ms);
    const DecodeErrorText& text = kDecodeErrorTexts[reason];
    if (incident.why.empty()) {
      incident.why = text.why;
      incident.advice = text.advice;
    } else {
      incident.details.push_back(fmt::format("also, {}", text.why));
    }
  }
  if (!incident.why.empty()) findings.push_back(std::move(finding));
}

void assess_rollout(const Situation& situation, const relay::PoolPlan& pool,
                    std::vector<Finding>& findings) {
  const cluster::Pool* agreed = situation.map.find_pool(pool.name);
  if (agreed == nullptr || agreed->rollout.is_complete()) return;
  const auto seen = situation.epoch_seen_ms.find(agreed->rollout.epoch);
  if (seen == situation.epoch_seen_ms.end() ||
      elapsed_ms(seen->second, situation.now_ms) <= kLongRolloutMs) {
    return;
  }
  Incident incident{.kind = IncidentKind::kRollout,
                    .pool = pool.name,
                    .what = "has not finished a change of its compression or encryption",
                    .why = config::printable(rollout_waits_for(situation.map, *agreed)),
                    .advice = kRestoreLeader,
                    .since_ms = seen->second};
  if (situation.cluster.has_leader) {
    incident.advice = "remove the reason, and the rollout goes on; to wait for its end";
    incident.command = "quorate pool rollout -p " + pool.name + situation.admin_option;
  }
  findings.push_back({std::move(incident)});
}

}  // namespace

void assess_policies(const Situation& situation, const relay::PoolPlan& pool,
                     std::vector<Finding>& findings) {
  assess_keys(situation, pool, findings);
  assess_decode_errors(situation, pool, findings);
  assess_rollout(situation, pool, findings);
}

}  // namespace quorate::control

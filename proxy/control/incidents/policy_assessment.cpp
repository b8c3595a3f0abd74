// The incidents of key policies: a key that this proxy lacks, stored values that cannot be
// decoded, a rollout that waits, fills that are not kept, and a near cache that is off. Pure;
// assess() calls it.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <string>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/cluster/changes/rollout.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/assessments.h"
#include "proxy/control/incidents/causes.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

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
    if (one.feature == cluster::Feature::kEncrypt) prefixes.push_back(quoted_prefix(one.prefix));
  }
  if (prefixes.empty()) return;
  std::vector<std::string> ids;
  ids.reserve(pool.keyring.missing.size());
  for (const cluster::KeyId id : pool.keyring.missing) ids.push_back(to_string(id));
  findings.push_back(
      {{.kind = IncidentKind::kEncryptionKeyMissing,
        .severity = Severity::kDown,
        .pool = pool.name,
        .what = prefixes.front() == "''" ? refusal_text(kAllKeysText)
                                         : "refuses keys that begin with " + listed(prefixes),
        .why =
            fmt::format("encrypt_keys lacks the key{} {}", ids.size() == 1 ? "" : "s", listed(ids)),
        .advice = fmt::format("copy the encrypt_keys of another proxy to {}, then",
                              situation.config_file),
        .command = "quorate reload" + situation.admin_option},
       Certainty::kPassing});
}

void assess_minimum_stages(const Situation& situation, const relay::PoolPlan& pool,
                           std::vector<Finding>& findings) {
  std::vector<std::string> prefixes;
  for (const relay::UnencryptedPrefix& one : pool.unencrypted_prefixes) {
    if (one.refuses_writes) prefixes.push_back(quoted_prefix(one.prefix));
  }
  const bool refuses = !prefixes.empty();
  if (!refuses)
    std::ranges::transform(pool.kept_prefixes, std::back_inserter(prefixes), quoted_prefix);
  if (prefixes.empty()) return;
  const std::string keys =
      prefixes.front() == "''" ? kAllKeysText : "keys that begin with " + listed(prefixes);
  const bool can_convert = !pool.distrusts_backends();
  findings.push_back(
      {{.kind = IncidentKind::kEncryptionNotApplied,
        .severity = refuses ? Severity::kDown : Severity::kDegraded,
        .pool = pool.name,
        .what = (refuses ? "refuses writes of " : "keeps its stage of encryption for ") + keys,
        .why = refuses
                   ? "this proxy's file has them in encrypt_prefixes, and the cluster does not "
                     "encrypt them yet"
                   : "the cluster has lowered that stage, and this proxy's file still asks for it",
        .advice = std::string("if the file is wrong, correct it and reload; if it is right, ") +
                  (can_convert ? "give its encrypt_keys to every proxy, then"
                               : "add a pool with its settings, and copy the keys with quorate "
                                 "backup and quorate restore: a \"byzantine\" pool cannot convert "
                                 "its values"),
        .command =
            can_convert ? "quorate apply " + situation.config_file + situation.admin_option : "",
        // The proxy stays ready: other proxies would store the plaintext.
        .hits_all_proxies = true},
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
                    .what = "has not finished a change of its key policies",
                    .why = config::printable(*rollout_waits_for(situation.map, *agreed)),
                    .advice = kRestoreLeader,
                    .since_ms = seen->second};
  if (situation.cluster.has_leader) {
    incident.advice = "remove the reason, and the rollout goes on; to wait for its end";
    incident.command = "quorate pool rollout" + situation.pool_options(pool.name);
  }
  findings.push_back({std::move(incident)});
}

/// Adds the incident, with the worst prefix in `why`. `fate` says what has become of the fills.
void assess_fills(const std::vector<CacheSymptoms::Fills>& prefixes, std::string_view fate,
                  Incident incident, std::vector<Finding>& findings) {
  constexpr size_t kMaxFurtherPrefixes = 4;
  for (const CacheSymptoms::Fills& one : prefixes) {
    std::string text =
        fmt::format("in the last {} s, {} of {} under the prefix '{}' of lease_prefixes {}",
                    CacheSymptoms::kFillWindowMs / 1000, one.count, base::counted(one.all, "SET"),
                    config::printable(one.prefix), fate);
    if (incident.why.empty()) {
      incident.why = std::move(text);
    } else if (incident.details.size() < kMaxFurtherPrefixes) {
      incident.details.push_back(std::move(text));
    }
  }
  if (!prefixes.empty()) findings.push_back({std::move(incident)});
}

void assess_leases(const Situation& situation, const relay::PoolPlan& pool,
                   const CacheSymptoms& symptoms, std::vector<Finding>& findings) {
  assess_fills(
      symptoms.prefixes_with(link::FillOutcome::kUnleased), "had no miss before",
      {.kind = IncidentKind::kUnleasedFills,
       .pool = pool.name,
       .what = "stores nothing for a SET without a miss",
       .advice = "if these keys are cache-aside, let writers use DEL, and keep each fill below "
                 "lease_timeout; if not, list them in lease_except, or take the prefix out of "
                 "lease_prefixes in each proxy's "
                 "file, then",
       .command = "quorate apply " + situation.config_file + situation.admin_option},
      findings);
  assess_fills(symptoms.prefixes_with(link::FillOutcome::kShort),
               "got lease_wait as the TTL, because an older miss had no fill yet",
               {.kind = IncidentKind::kShortFills,
                .pool = pool.name,
                .what = "keeps many fills only briefly",
                .advice = "let the application fill after each miss; if it does, raise lease_wait "
                          "above the time of a fill in each proxy's file, then at each proxy",
                .command = "quorate reload" + situation.admin_option},
               findings);
}

void assess_near_cache(const Situation& situation, const relay::PoolPlan& pool,
                       const CacheSymptoms& symptoms, std::vector<Finding>& findings) {
  Finding finding{{.kind = IncidentKind::kNearCacheOff, .pool = pool.name}};
  Incident& incident = finding.incident;
  if (symptoms.tracking_client_ms() != 0) {
    incident.what = "does not use its near cache";
    incident.why = "a client has CLIENT TRACKING on, and could keep an old reply for ever";
    incident.advice =
        "turn off the client-side cache of that client, or give it a proxy of its own; or empty "
        "near_cache_prefixes";
    finding.last_sign_ms = symptoms.tracking_client_ms();
  } else if (symptoms.tracking_refused_ms() != 0) {
    incident.what = "does not use its near cache for some keys";
    incident.why = "a server refuses HELLO 3, CLIENT TRACKING or PTTL";
    incident.advice =
        "allow these commands to the proxy's user, or empty near_cache_prefixes; to find the "
        "server";
    incident.command = "quorate check --online " + situation.config_file;
    finding.last_sign_ms = symptoms.tracking_refused_ms();
  } else {
    return;
  }
  findings.push_back(std::move(finding));
}

}  // namespace

void assess_policies(const Situation& situation, const relay::PoolPlan& pool,
                     std::vector<Finding>& findings) {
  assess_keys(situation, pool, findings);
  assess_minimum_stages(situation, pool, findings);
  assess_decode_errors(situation, pool, findings);
  assess_rollout(situation, pool, findings);
  const CacheSymptoms* symptoms = situation.workers.of_caches(pool.id);
  if (symptoms == nullptr) return;
  if (pool.has_leases()) assess_leases(situation, pool, *symptoms, findings);
  if (pool.has_near_cache()) assess_near_cache(situation, pool, *symptoms, findings);
}

}  // namespace quorate::control

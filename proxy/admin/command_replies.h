// The messages of the admin port's POST routes, which the proxy and the command line share. The
// pages of the GET routes are in replies.h. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/common/json_fields.h"

namespace quorate::admin {

/// What every route answers if it fails. Some routes add fields.
struct Refusal {
  bool ok = false;
  std::string text{};

  JSON_FIELDS(ok, defaulted(text))
};

enum class CommandOutcome : uint8_t {
  kDone,
  kPlanned,  ///< of a dry run
  kInvalid,
  kRejected,
  kNoLeader,
  kBusy,
  kUnknown,
  kUnfinished,  ///< of `pool release`
  kGone,        ///< of a sweep that has been replaced by another
  kNoPool,      ///< of a sweep
};
JSON_NAMES(CommandOutcome, "done", "planned", "invalid", "rejected", "no_leader", "busy", "unknown",
           "unfinished", "gone", "no_pool")

/// What the operator waits for in a shard after the last step. Servers are named by address.
struct Awaits {
  std::vector<std::string> in_sync{};  ///< servers that are to be primary or in sync
  std::string demoted{};               ///< a primary that is to become a replica, or empty
  /// The pool in which an old map would do harm, or empty. Every proxy is to apply the change, or
  /// to be fenced at the servers of this pool.
  std::string fenced_pool{};
  bool saves = false;  ///< the servers are to finish the saves that were requested so far
  bool none = false;   ///< the pool is to release its replicas, and to become `none`

  bool any() const {
    return !in_sync.empty() || !demoted.empty() || !fenced_pool.empty() || none || saves;
  }

  JSON_FIELDS(in_sync, defaulted(demoted), defaulted(fenced_pool), omit_empty(none),
              omit_empty(saves))
};

/// The reply to POST /api/v1/change. control::OperatorCommand explains the fields of the plan.
struct ChangeReply {
  bool ok = false;
  common::OpenEnum<CommandOutcome> outcome{};
  std::string what{};
  std::vector<std::string> consequences{};
  std::vector<std::string> traffic{};  ///< what the change does to the commands of applications
  std::string pool{};
  std::string moves_slots_of{};
  std::optional<Awaits> awaits{};
  bool hides_keys = false;
  bool migrates = false;
  bool lacks_new_server = false;
  common::RawJson then{};  ///< the request to send after the wait, or empty
  std::string text{};      ///< why the command has failed
  // These three are set if the cluster has applied a step; see group::Done.
  std::optional<uint64_t> index{};
  std::optional<uint64_t> id{};
  std::optional<uint64_t> epoch{};
  bool partly_done = false;  ///< the command has failed after its first step
  std::vector<std::string> warnings{};

  JSON_FIELDS(ok, defaulted(outcome), what, consequences, omit_empty(traffic), omit_empty(pool),
              omit_empty(moves_slots_of), omit_empty(awaits), omit_empty(hides_keys),
              omit_empty(migrates), omit_empty(lacks_new_server), omit_empty(then), defaulted(text),
              omit_empty(index), omit_empty(id), omit_empty(epoch), omit_empty(partly_done),
              omit_empty(warnings))
};

inline constexpr const char* kApplyCheckPath = "/api/v1/apply/check";

/// The body of a POST to kApplyCheckPath. The reply is a ChangeReply.
struct ApplyCheckRequest {
  std::string fingerprint{};  ///< of the map before the first step
  bool reloads = false;
  bool dry_run = false;                   ///< of the `apply`; the check never changes anything
  std::vector<std::string> steps{};       ///< bodies for /api/v1/change
  std::vector<std::string> migrations{};  ///< those that migrate keys, and have had no dry run
  std::vector<std::string> reloaded_members{};  ///< see process/member_reloads.h

  JSON_FIELDS(fingerprint, reloads, dry_run, steps, migrations, omit_empty(reloaded_members))
};

// The body of a reload has one of these words for each flag.
inline constexpr const char* kAllowHiddenKeys = "allow-hidden-keys";
inline constexpr const char* kForcePolicies = "force";
inline constexpr const char* kIncludeMembers = "members";

struct ReloadRequest {
  bool is_dry_run = false;
  bool allows_hidden_keys = false;  ///< new pools start even if they hide keys
  bool force = false;               ///< see control::refusal_for_policies()
  bool includes_members = false;    ///< see process/member_reloads.h
  uint64_t file_hash = 0;           ///< unless 0, a file with another text is refused
};

/// The body of POST /api/v1/orphans. A request without `id` starts a sweep.
struct SweepRequest {
  std::string pool{};        ///< empty for the only pool
  common::RawJson change{};  ///< a body for /api/v1/change, whose ring counts; or empty
  bool deletes = false;
  common::RawJson id{};  ///< of the sweep to poll; an id of another type names none
  bool cancel = false;

  JSON_FIELDS(omit_empty(pool), omit_empty(change), omit_empty(named("delete", deletes)),
              omit_empty(id), omit_empty(cancel))
};

struct SweptServerReply {
  std::string address{};
  uint64_t keys = 0;
  uint64_t orphans = 0;
  uint64_t returning = 0;
  uint64_t leaving = 0;
  uint64_t deleted = 0;
  bool partial = false;
  std::string problem{};
  std::string databases{};  ///< a sentence, if the server has keys in further databases

  JSON_FIELDS(address, keys, orphans, returning, leaving, deleted, defaulted(partial), problem,
              omit_empty(databases))
};

struct SweepReply {
  bool ok = false;
  uint64_t id = 0;
  std::string pool{};
  bool done = false;
  std::vector<SweptServerReply> servers{};

  JSON_FIELDS(ok, id, pool, done, only_if(done, servers))
};

struct SweepRefusal {
  common::OpenEnum<CommandOutcome> outcome = CommandOutcome::kInvalid;
  std::string text{};
  bool ok = false;

  JSON_FIELDS(outcome, text, ok)
};

}  // namespace quorate::admin

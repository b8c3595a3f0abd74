// Newer forms: the calls that the command table of Redis 7.0 refuses, and that a quorum pool
// serves all the same. They only read one key, so they need nothing new on the servers. Proxies
// forward them to each other, so each form names the cluster version from which all proxies know
// it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "backends/wire/redis_commands.h"
#include "consensus/cluster/cluster_version.h"

namespace quorate::redis {

struct NewerForm {
  wire::RedisCommand id;
  size_t words;      ///< with the command's name
  uint32_t release;  ///< the first Redis with this form, as release_in() returns it
  cluster::ClusterVersion cluster_version;
};

inline constexpr NewerForm kNewerForms[] = {
    {wire::RedisCommand::kZrank, 4, 702, 2},  // WITHSCORE
    {wire::RedisCommand::kZrevrank, 4, 702, 2},
};

/// Returns nullptr if a call of `id` with so many words is no newer form.
inline const NewerForm* find_newer_form(wire::RedisCommand id, size_t words) {
  for (const NewerForm& form : kNewerForms) {
    if (form.id == id && form.words == words) return &form;
  }
  return nullptr;
}

/// Like wire::look_up_command(), but accepts the newer forms.
inline wire::CommandLookup look_up_quorum_command(std::span<const std::string_view> words) {
  const wire::CommandLookup lookup = wire::look_up_command(words);
  const bool is_newer = lookup.error == wire::CommandError::kWrongArity &&
                        find_newer_form(lookup.spec->id, words.size()) != nullptr;
  return is_newer ? wire::CommandLookup{.spec = lookup.spec} : lookup;
}

}  // namespace quorate::redis

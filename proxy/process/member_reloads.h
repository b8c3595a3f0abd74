// The reload of `quorate apply` at the other members of `bootstrap`, if the file is shared
// (config/checks/own_member.h). Each member reads its own copy of the file, and takes it only if
// that has the same text. No file travels. Called by Reloader.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "proxy/admin/replies.h"
#include "proxy/config/settings.h"
#include "proxy/member/membership.h"

namespace quorate::process {

/// Returns the value of MemberReload::file_hash for this text. Never returns 0.
uint64_t hash_of_file(std::string_view text);

/// Calls `done` with `own`, to which it has added the changes and the problems of the others.
void reload_members(member::Membership& membership, const config::ClusterSettings& cluster,
                    const member::MemberReload& request, admin::ReloadReply own,
                    std::function<void(admin::ReloadReply)> done);

}  // namespace quorate::process

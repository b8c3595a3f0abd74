// The names of release 0.2.0 that have changed since. The commands accept them for one more
// release: from an operator's script, and from a proxy that still runs that release. The
// fields of the admin port's JSON are in admin/deprecated_names.h.
#pragma once

#include <optional>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::cli {

/// Returns the command line with the current names of commands and flags. `words` begins with the
/// program. Writes a warning to `err` for each old name.
std::vector<const char*> with_current_names(std::span<char* const> words, std::ostream& err);

struct AdminRequest {
  std::string head;  ///< such as "POST /api/v1/change"
  std::string body;
};

/// Returns the request with its old names, if the reply (`status` and `text`) says that the proxy
/// does not know the current ones. Such a request has had no effect.
std::optional<AdminRequest> with_old_names(const AdminRequest& request, int status,
                                           std::string_view text);

}  // namespace quorate::cli

// How a command reaches admin ports: over TLS or not, and with which certificates. A process runs
// one command, so the answer is kept for the whole process. The first rule that applies decides:
//
//   --admin http://…       plain
//   --cacert and the like  TLS with these options (tls_flags.h)
//   a proxy on this host   as its note says (admin/tls_note.h)
//   --config FILE          as [admin] in the file says
//   https://… or --tls     TLS with $QUORATE_CACERT and the like, or with the system's CAs
#pragma once

#include <string>
#include <string_view>

#include "backends/tls/choice.h"
#include "consensus/base/result.h"
#include "proxy/config/settings.h"

namespace CLI {
class App;
}

namespace quorate::cli {

/// Adds the TLS options and --config to each command below `app` that has --admin.
void add_admin_access(CLI::App& app);

/// Returns the address in a value of --admin, without a Choice, or an error message.
base::Result<config::Address, std::string> parse_admin(std::string_view admin);
/// Like parse_admin(), with the Choice for a connection. Any thread may call it.
base::Result<config::Address, std::string> admin_endpoint(std::string_view admin);

/// Returns the Choice for a pool's TLS listener, from --cacert and the like, or an error message.
base::Result<tls::Choice, std::string> listener_choice();

}  // namespace quorate::cli

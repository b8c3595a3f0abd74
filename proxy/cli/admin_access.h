// How a command reaches admin ports: over TLS or not, and with which certificates. A process runs
// one command, so the options are kept for the whole process. Each of these sources turns TLS on,
// unless --admin begins with http://. A source overrides the values of those below it:
//
//   https://, --tls, --cacert…   with the options (tls_flags.h)
//   a proxy on this host         with its note (admin/tls_note.h)
//   --config FILE                with the profile of [admin]
//
// For a client certificate the file goes before the note, because it has the key's password.
// $QUORATE_CERT and $QUORATE_KEY count as options, and $QUORATE_CACERT comes last. They do not turn
// TLS on.
#pragma once

#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>

#include "backends/tls/choice.h"
#include "consensus/base/result.h"
#include "proxy/config/settings.h"

namespace CLI {
class App;
}

namespace quorate::cli {

/// Adds the TLS options and --config to `commands`, and to each command below it, if it has
/// --admin. Takes the parse_complete_callback() of `app`.
void add_admin_access(CLI::App& app, CLI::App& commands);

/// Returns the settings of a file, without reading its certificates. Prints the errors, if any.
std::optional<config::Settings> read_settings(const std::string& file, std::ostream& err);

/// Returns the address at which a command on the proxy's host reaches its admin port, if it is
/// fixed.
std::optional<std::string> admin_address_in(const config::Settings& settings);
/// Returns the address in a value of --admin, without a Choice, or an error message.
base::Result<config::Address, std::string> parse_admin(std::string_view admin);
/// Like parse_admin(), with the Choice for a connection. Any thread may call it.
base::Result<config::Address, std::string> admin_endpoint(std::string_view admin);

/// Returns the Choice for a pool's TLS listener, from --cacert and the like, or an error message.
base::Result<tls::Choice, std::string> listener_choice();
/// Returns true if the command line has --tls, --cacert or the like.
bool has_tls_options();

}  // namespace quorate::cli

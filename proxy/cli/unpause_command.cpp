#include "proxy/cli/unpause_command.h"

#include <ostream>

#include "proxy/cli/admin_client.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

int run_unpause(const UnpauseOptions& options, std::ostream& out, std::ostream& err) {
  const AdminAnswer answer = admin_post(options.admin, "/api/v1/unpause", options.pool, err);
  if (answer.exit_code != kExitOk) return answer.exit_code;
  if (answer.status != 200) {
    err << "quorate: " << excerpt_of(answer) << "\n";
    return kExitFailed;
  }
  out << answer.text;
  return kExitOk;
}

}  // namespace quorate::cli

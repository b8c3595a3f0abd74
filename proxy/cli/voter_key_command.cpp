#include "proxy/cli/voter_key_command.h"

#include <ostream>

#include "proxy/config/load.h"
#include "proxy/exit_code.h"
#include "proxy/peer/voter_key.h"

namespace quorate::cli {

int run_voter_key(const std::string& config_file, std::ostream& out, std::ostream& err) {
  const auto loaded = config::load_file(config_file, config::environment_without_certificates());
  if (!loaded.ok()) {
    err << config::render(loaded.error(), config::Colour::kNever);
    return kExitConfiguration;
  }
  const std::string& secret = loaded.value().settings.cluster.secret;
  if (secret.empty()) {
    err << "quorate: " << config_file << " has no cluster.secret, from which the key is made\n";
    return kExitConfiguration;
  }
  out << peer::key_text(peer::public_key_of(peer::voters_private_key(secret))) << "\n";
  return kExitOk;
}

}  // namespace quorate::cli

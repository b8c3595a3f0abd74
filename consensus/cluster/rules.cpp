#include "consensus/cluster/rules.h"

namespace quorate::cluster {

std::string to_string(const Program& program) {
  return "release " + program.release + " with rules " + std::to_string(program.rules);
}

std::string too_old(const Program& program, RulesVersion used) {
  return to_string(program) + std::string(kTooOld) + ", which uses rules " + std::to_string(used) +
         ": upgrade quorate" + (program.is_first() ? "" : ", or remove max_rules from its file");
}

}  // namespace quorate::cluster

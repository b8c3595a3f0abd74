#include "proxy/process/admin_commands.h"

#include "proxy/control/changes/io/outcome_page.h"

namespace quorate::process {

void AdminCommands::order_drill(const std::string& body, Answer answer) {
  if (const auto why = upgrader_.refusal_for_changes()) {
    return answer(409, control::invalid_json(*why));
  }
  drills_.api().take(body, std::move(answer));
}

bool AdminCommands::unpause(const std::string& name) {
  bool is_known = false;
  for (const auto& pool : topology_.plan().pools) {
    if (pool == nullptr || (!name.empty() && pool->name != name)) continue;
    is_known = true;
    queries_.unpause(pool->id);
  }
  return is_known;
}

}  // namespace quorate::process

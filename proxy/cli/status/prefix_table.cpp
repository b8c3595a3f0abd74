#include "proxy/cli/status/prefix_table.h"

#include <ostream>

#include "proxy/cli/admin_client.h"
#include "proxy/cli/table.h"

namespace quorate::cli {

void write_prefixes(const nlohmann::ordered_json& pools, OutputForm form, std::ostream& out) {
  Table table({"POOL", "PREFIX", "CONSISTENCY", "TO-POOL"});
  bool has_any = false;
  for (const auto& pool : pools) {
    for (const auto& rule : pool.value("prefixes", nlohmann::ordered_json::array())) {
      table.add({at(pool, "name"), at(rule, "prefix"), at(rule, "consistency"), at(rule, "pool")});
      has_any = true;
    }
  }
  if (!has_any || form == OutputForm::kJson) return;
  out << "\n";
  table.write(form, out);
}

}  // namespace quorate::cli

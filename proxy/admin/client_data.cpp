#include "proxy/admin/client_data.h"

#include "consensus/base/error.h"
#include "proxy/common/loose_json.h"

namespace quorate::admin {

namespace {

/// REQUIRES: `value` has few levels.
void hide_client_data(common::loose::Json& value) {
  if (!value.is_structured()) return;
  for (common::loose::Json& child : value) hide_client_data(child);
  if (!common::loose::list(value, "keys").empty()) {
    value["keys"].clear();
    value["keys_hidden"] = true;
  }
  if (!common::loose::list(value, "worst").empty()) {
    for (common::loose::Json& client : value["worst"]) {
      if (client.is_object()) client.update({{"name", ""}, {"address", "(hidden)"}});
    }
  }
  if (value.is_object() && value.erase("client") + value.erase("client_data") != 0)
    value["client_data_hidden"] = true;
  // The reports that release 0.3.0 has kept name keys and a client within their texts.
  if (common::loose::field(value, "label") == "worst hit" &&
      !value.contains("client_data_hidden")) {
    value["text"] = "`quorate drill show` names the client";
  }
  const std::string text = common::loose::text(value, "text");
  if (const auto before = base::detail_of(text, base::ErrorKind::kListsKeys)) {
    value["text"] = std::string(*before) + "; `quorate drill show` names the keys";
  }
}

}  // namespace

std::string without_client_data(std::string json) {
  const auto has = [&json](const char* start) { return json.find(start) != std::string::npos; };
  if (!has(R"("keys")") && !has(R"("worst)") && !has(R"("client)")) return json;
  common::loose::Json value = common::loose::parse(json);
  if (value.is_discarded()) return "{}\n";
  hide_client_data(value);
  return common::loose::dump(value) + "\n";
}

}  // namespace quorate::admin

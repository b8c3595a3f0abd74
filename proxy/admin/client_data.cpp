#include "proxy/admin/client_data.h"

#include "proxy/drill/witness/loose_json.h"

namespace quorate::admin {

namespace {

/// REQUIRES: `value` has few levels.
void hide_client_data(drill::loose::Json& value) {
  if (!value.is_structured()) return;
  for (drill::loose::Json& child : value) hide_client_data(child);
  if (!drill::loose::list(value, "keys").empty()) {
    value["keys"].clear();
    value["keys_hidden"] = true;
  }
  if (!drill::loose::list(value, "worst").empty()) {
    for (drill::loose::Json& client : value["worst"]) {
      if (client.is_object()) client.update({{"name", ""}, {"address", "(hidden)"}});
    }
  }
  if (drill::loose::field(value, "label") == "worst hit") {
    value["text"] = "`quorate drill show` names the client";
  }
  const std::string text = drill::loose::text(value, "text");
  if (const size_t list = text.find("; keys: "); list != std::string::npos) {
    value["text"] = text.substr(0, list) + "; `quorate drill show` names the keys";
  }
}

}  // namespace

std::string without_client_data(std::string json) {
  if (json.find(R"("keys")") == std::string::npos && json.find(R"("worst)") == std::string::npos) {
    return json;
  }
  drill::loose::Json value = drill::loose::parse(json);
  if (value.is_discarded()) return "{}\n";
  hide_client_data(value);
  return drill::loose::dump(value) + "\n";
}

}  // namespace quorate::admin

#include "proxy/admin/key_names.h"

#include "proxy/drill/witness/loose_json.h"

namespace quorate::admin {

namespace {

/// REQUIRES: `value` has few levels.
void hide_key_names(drill::loose::Json& value) {
  if (!value.is_structured()) return;
  for (drill::loose::Json& child : value) hide_key_names(child);
  if (!drill::loose::list(value, "keys").empty()) {
    value["keys"].clear();
    value["keys_hidden"] = true;
  }
  const std::string text = drill::loose::text(value, "text");
  if (const size_t list = text.find("; keys: "); list != std::string::npos) {
    value["text"] = text.substr(0, list) + "; `quorate drill show` names the keys";
  }
}

}  // namespace

std::string without_key_names(std::string json) {
  if (json.find(R"("keys")") == std::string::npos) return json;
  drill::loose::Json value = drill::loose::parse(json);
  if (value.is_discarded()) return "{}\n";
  hide_key_names(value);
  return drill::loose::dump(value) + "\n";
}

}  // namespace quorate::admin

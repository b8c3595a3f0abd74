#include "proxy/admin/client_data.h"

#include <nlohmann/json.hpp>

#include "consensus/base/error.h"
#include "proxy/common/json_fields.h"
#include "proxy/common/untrusted_json.h"

namespace quorate::admin {

namespace {

bool has_items(const nlohmann::ordered_json& object, const char* name) {
  return object.contains(name) && object[name].is_array() && !object[name].empty();
}

std::string text_or_empty(const nlohmann::ordered_json& object, const char* name) {
  return object.contains(name) && object[name].is_string() ? object[name].get<std::string>() : "";
}

/// Works on any JSON, not on a struct: a kept report may have fields of another release.
/// REQUIRES: `value` has few levels.
void hide_client_data(nlohmann::ordered_json& value) {
  if (!value.is_structured()) return;
  for (nlohmann::ordered_json& child : value) hide_client_data(child);
  if (has_items(value, "keys")) {
    value["keys"].clear();
    value["keys_hidden"] = true;
  }
  if (has_items(value, "worst")) {
    for (nlohmann::ordered_json& client : value["worst"]) {
      if (client.is_object()) client.update({{"name", ""}, {"address", "(hidden)"}});
    }
  }
  if (value.is_object() && value.erase("client") + value.erase("client_data") != 0)
    value["client_data_hidden"] = true;
  // The reports that release 0.3.0 has kept name keys and a client within their texts.
  if (text_or_empty(value, "label") == "worst hit" && !value.contains("client_data_hidden")) {
    value["text"] = "`quorate drill show` names the client";
  }
  const std::string text = text_or_empty(value, "text");
  if (const auto before = base::detail_of(text, base::ErrorKind::kListsKeys)) {
    value["text"] = std::string(*before) + "; `quorate drill show` names the keys";
  }
}

}  // namespace

std::string without_client_data(std::string json) {
  const auto has = [&json](const char* start) { return json.contains(start); };
  if (!has(R"("keys")") && !has(R"("worst)") && !has(R"("client)")) return json;
  auto value = common::parse_untrusted_json<nlohmann::ordered_json>(json, common::kMaxJsonFields);
  if (value.is_discarded()) return "{}\n";
  hide_client_data(value);
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace quorate::admin

#include "proxy/process/operator_request.h"

#include <nlohmann/json.hpp>

#include "proxy/io/untrusted_json.h"

namespace quorate::process {

namespace {

std::string string_or_empty(const nlohmann::json& value) {
  return value.is_string() ? value.get<std::string>() : "";
}

}  // namespace

uint32_t OperatorRequest::number_or(const std::string& key, uint32_t fallback) const {
  const auto found = numbers.find(key);
  return found != numbers.end() ? found->second : fallback;
}

std::optional<OperatorRequest> parse_operator_request(const std::string& json) {
  auto body = io::parse_untrusted_json<nlohmann::json>(json);
  if (!body.is_object()) return std::nullopt;
  OperatorRequest request;
  request.action = string_or_empty(body["do"]);
  request.pool = string_or_empty(body["pool"]);
  request.name = string_or_empty(body["name"]);
  request.address = string_or_empty(body["address"]);
  request.new_name = string_or_empty(body["new_name"]);
  request.zone = string_or_empty(body["zone"]);
  request.on_eject = string_or_empty(body["on_eject"]);
  const auto flag = [&](const std::string& key) {
    if (!body[key].is_null() && !body[key].is_boolean())
      request.error = key + " must be true or false";
    return body[key] == true;
  };
  request.spare = flag("spare");
  request.force = flag("force");
  request.dry_run = flag("dry_run");
  if (body["without"].is_array()) {
    for (const auto& name : body["without"]) request.without.push_back(string_or_empty(name));
  }
  for (const auto& [key, value] : body.items()) {
    if (value.is_number_unsigned() && value.get<uint64_t>() <= UINT32_MAX) {
      request.numbers[key] = value.get<uint32_t>();
    } else if (value.is_number()) {
      request.error = key + " is out of range or not a whole number";
    }
  }
  return request;
}

bool needs_cluster(const std::string& json) {
  const auto request = parse_operator_request(json);
  return request &&
         (request->action.starts_with("member ") || request->action.starts_with("pool "));
}

}  // namespace quorate::process

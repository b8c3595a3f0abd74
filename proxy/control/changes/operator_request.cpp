#include "proxy/control/changes/operator_request.h"

#include <nlohmann/json.hpp>

#include "proxy/common/untrusted_json.h"

namespace quorate::control {

namespace {

std::string string_or_empty(const nlohmann::json& value) {
  return value.is_string() ? value.get<std::string>() : "";
}

std::vector<std::string> strings_of(const nlohmann::json& list) {
  std::vector<std::string> strings;
  if (!list.is_array()) return strings;
  for (const auto& element : list) strings.push_back(string_or_empty(element));
  return strings;
}

}  // namespace

uint32_t OperatorRequest::number_or(const std::string& key, uint32_t fallback) const {
  const auto found = numbers.find(key);
  return found != numbers.end() ? found->second : fallback;
}

std::optional<OperatorRequest> parse_operator_request(const std::string& json) {
  auto body = common::parse_untrusted_json<nlohmann::json>(json);
  if (!body.is_object()) return std::nullopt;
  OperatorRequest request;
  request.action = string_or_empty(body["do"]);
  request.pool = string_or_empty(body["pool"]);
  request.name = string_or_empty(body["name"]);
  request.address = string_or_empty(body["address"]);
  request.new_name = string_or_empty(body["new_name"]);
  request.zone = string_or_empty(body["zone"]);
  request.shard = string_or_empty(body["shard"]);
  request.replicate_from = string_or_empty(body["replicate_from"]);
  request.consistency = string_or_empty(body["consistency"]);
  request.prefix = string_or_empty(body["prefix"]);
  request.to_pool = string_or_empty(body["to_pool"]);
  request.on_eject = string_or_empty(body["on_eject"]);
  const auto flag = [&](const std::string& key) {
    if (!body[key].is_null() && !body[key].is_boolean())
      request.error = key + " must be true or false";
    return body[key] == true;
  };
  request.spare = flag("spare");
  request.force = flag("force");
  request.rewrites = !flag("no_rewrite");
  request.dry_run = flag("dry_run");
  request.whole_shard = flag("whole_shard");
  request.skips_check = flag("skip_check");
  request.no_migrate = flag("no_migrate");
  request.keeps_orphans = flag("keep_orphans");
  request.deletes_orphans = flag("delete_orphans");
  if (!body["bounded_loss"].is_null()) request.bounded_loss = flag("bounded_loss");
  request.fingerprint = string_or_empty(body["fingerprint"]);
  if (body["set"].is_object()) {
    for (const auto& [key, value] : body["set"].items())
      request.texts[key] = string_or_empty(value);
  }
  request.without = strings_of(body["without"]);
  request.listed_prefixes = strings_of(body["prefixes"]);
  request.shard_replicas = strings_of(body["shard_replicas"]);
  for (const auto& [key, value] : body.items()) {
    if (value.is_number_unsigned() && value.get<uint64_t>() <= UINT32_MAX) {
      request.numbers[key] = value.get<uint32_t>();
    } else if (value.is_number()) {
      request.error = key + " is out of range or not a whole number";
    }
  }
  return request;
}

bool needs_cluster(const OperatorRequest& request) {
  return request.action.starts_with("member ") || request.action.starts_with("pool ") ||
         !request.shard.empty() || !request.shard_replicas.empty();
}

}  // namespace quorate::control

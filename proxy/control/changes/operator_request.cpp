#include "proxy/control/changes/operator_request.h"

#include <algorithm>
#include <concepts>

#include "consensus/base/text.h"

namespace quorate::control {

namespace {

// Of the agreed settings that are no numbers, these two have fields of their own in the admin API.
// The others are in `texts`.
constexpr const char* kOnEjectField = "on_eject";
constexpr const char* kBoundedLossField = "bounded_loss";

using RawFields = std::map<std::string, common::RawJson>;

/// Finds a field that the loose reader has skipped, although the request means something else
/// without it: a flag, or an item of a list.
struct SkippedField : common::json_detail::FieldVisitor<SkippedField> {
  const RawFields& given;
  std::optional<std::string> error{};

  template <class T>
  void field(const T& /*value*/, const common::JsonRules& rules) {
    const auto found = given.find(std::string(rules.name));
    if (found == given.end()) return;
    const std::string& text = found->second.text;
    if constexpr (std::same_as<T, bool> || std::same_as<T, std::optional<bool>>) {
      if (!common::read_json<std::optional<bool>>(text).ok())
        error = found->first + " must be true or false";
    } else if constexpr (!std::same_as<T, std::string>) {
      if ((text.starts_with('[') || text.starts_with('{')) && !common::read_json<T>(text).ok())
        error = found->first + " must have only texts";
    }
  }

  void flat(const auto& /*numbers*/) {}
};

}  // namespace

uint32_t OperatorRequest::number_or(const std::string& key, uint32_t fallback) const {
  const auto found = numbers.find(key);
  return found != numbers.end() ? found->second : fallback;
}

std::optional<AgreedSetting::Value> OperatorRequest::value_of(const AgreedSetting& setting) const {
  if (setting.is_number()) {
    if (numbers.contains(setting.api_name())) return numbers.at(setting.api_name());
  } else if (setting.key == kOnEjectField) {
    if (!on_eject.empty()) return on_eject;
  } else if (setting.key == kBoundedLossField) {
    if (bounded_loss) return std::string(*bounded_loss ? "true" : "false");
  } else if (texts.contains(setting.key)) {
    return texts.at(setting.key);
  }
  return std::nullopt;
}

void OperatorRequest::set(const AgreedSetting& setting, const AgreedSetting::Value& value) {
  if (setting.is_number()) {
    numbers[setting.api_name()] = std::get<uint32_t>(value);
  } else if (setting.key == kOnEjectField) {
    on_eject = plain_text(value);
  } else if (setting.key == kBoundedLossField) {
    bounded_loss = plain_text(value) == "true";
  } else {
    texts[setting.key] = plain_text(value);
  }
}

bool OperatorRequest::sets(AgreedSetting::Step step) const {
  return std::ranges::any_of(agreed_settings(), [&](const AgreedSetting& setting) {
    return setting.step == step && value_of(setting).has_value();
  });
}

const AgreedSetting* setting_of_text(const std::string& key) {
  if (key == kOnEjectField || key == kBoundedLossField) return nullptr;
  for (const AgreedSetting& setting : agreed_settings()) {
    if (setting.key == key && !setting.is_number()) return &setting;
  }
  return nullptr;
}

std::optional<OperatorRequest> parse_operator_request(const std::string& json) {
  const auto given = common::read_json<RawFields>(json);
  if (!given.ok()) return std::nullopt;
  auto request = common::read_json_loosely<OperatorRequest>(json);
  SkippedField skipped{{}, given.value()};
  request.json_fields(skipped);
  request.error = skipped.error;
  for (const auto& [key, value] : given.value()) {
    const bool is_number = value.text.find_first_of("-0123456789") == 0;
    if (is_number && !base::parse_integer<uint32_t>(value.text))
      request.error = key + " is out of range or not a whole number";
  }
  return request;
}

bool needs_cluster(const OperatorRequest& request) {
  return request.action.starts_with("member ") ||
         (request.action.starts_with("pool ") && request.action != "pool save") ||
         !request.shard.empty() || !request.shard_replicas.empty();
}

}  // namespace quorate::control

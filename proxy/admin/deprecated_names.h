// The names of release 0.2.0 that the admin port keeps for one release: metrics, JSON fields and
// one path. The port writes the old name beside the new one, and accepts both. The command line
// uses the same tables, so that it also understands a proxy of the old release. Pure.
//
// The member list needs its table for good: the members send it to each other with the old names.
#pragma once

#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

namespace quorate::admin {

inline constexpr std::string_view kDeprecatedOrphansPath = "/api/v1/strays";

/// Returns a copy of each renamed metric of `page`, under its old name.
std::string deprecated_metrics(std::string_view page);

/// Gives each renamed field of `body` its other name, too. `body` is a request or a reply of
/// `path`, and may have any shape.
void add_other_names(std::string_view path, nlohmann::ordered_json& body);
/// The same for a text. Returns `body` as it is if it is no JSON object.
std::string with_other_names(std::string_view path, std::string body);

}  // namespace quorate::admin

#include "proxy/config/load.h"

#include <utility>

#include "proxy/config/checks/cross_checks.h"
#include "proxy/config/parser/document.h"
#include "proxy/config/parser/locations.h"
#include "proxy/config/reader.h"
#include "proxy/config/tls_profiles.h"

namespace quorate::config {

LoadResult load(std::string_view text, std::string_view file_name, const Environment& environment,
                Scope scope) {
  Findings findings(text, file_name);
  const auto document = parse_document(text);
  for (const SyntaxError& error : document ? document.value().repetitions : document.error()) {
    findings.error(error.location, error.message);
  }
  if (!document) return base::Failure{findings.take()};
  Locations locations;
  Settings settings =
      read_settings(document.value().table, scope, environment, findings, locations);
  const bool is_shared = !locations.is_set("cluster.member") && settings.cluster.grouped();
  // The keys stay in memory also if the file has an error.
  if (settings.has_keys() && !settings.allow_core_dumps && environment.forbid_core_dumps)
    environment.forbid_core_dumps();
  if (const std::string path(file_name);
      environment.is_writable_by_all && environment.is_writable_by_all(path)) {
    findings.warning({}, writable_file_warning(path));
  }
  make_profiles(settings, file_name, environment, locations, findings);
  assign_profiles(settings);
  run_cross_checks(settings, scope, locations, findings);
  if (findings.has_errors()) return base::Failure{findings.take()};
  return Loaded{std::move(settings), findings.take(), is_shared};
}

LoadResult load_file(const std::string& path, const Environment& environment, Scope scope) {
  const auto text = read_file(path, kLargestDocument);
  if (text) return load(text.value(), path, environment, scope);
  return unreadable_file(path, text.error());
}

LoadResult unreadable_file(const std::string& path, const std::string& why) {
  Findings findings({}, path);
  findings.error({}, "cannot read this file: " + why);
  return base::Failure{findings.take()};
}

}  // namespace quorate::config

#include "proxy/admin/drill_routes.h"

#include <utility>

#include "consensus/base/text.h"
#include "proxy/admin/command_replies.h"
#include "proxy/admin/query.h"
#include "proxy/common/json_fields.h"

namespace quorate::admin {

namespace {

HttpResponse drill_json(int status, std::string body) {
  return {.status = status, .content_type = "application/json", .body = std::move(body)};
}

}  // namespace

std::string refusal_json(std::string_view text) {
  return common::write_json(Refusal{.text = std::string(text)}) + "\n";
}

void send_observations(Drills& drills, const HttpRequest& request, const Respond& respond) {
  const auto number =
      base::parse_integer<uint64_t>(query_value(request.query, "number").value_or(""));
  if (!number) return respond(drill_json(400, refusal_json("needs ?number=N")));
  drills.observations(
      *number, query_value(request.query, "brief") == "1",
      [respond](int status, std::string body) { respond(drill_json(status, std::move(body))); });
}

HttpResponse kept_drills(const Drills& drills, const HttpRequest&) {
  return drill_json(200, drills.list());
}

const std::string* report_named(const Drills& drills, std::string_view path,
                                std::string_view ending) {
  if (!path.ends_with(ending)) return nullptr;
  path.remove_suffix(ending.size());
  return drills.find(base::parse_integer<uint64_t>(path.substr(path.rfind('/') + 1)).value_or(0));
}

HttpResponse kept_drill(const Drills& drills, const HttpRequest& request) {
  const std::string* report = report_named(drills, request.path, "");
  if (report == nullptr) return drill_json(404, refusal_json("there is no report of that drill"));
  return drill_json(200, *report);
}

HttpResponse keep_drill(Drills& drills, const HttpRequest& request) {
  const auto refusal = drills.keep(request.body);
  if (refusal) return drill_json(400, refusal_json(*refusal));
  return drill_json(200, kOkJson);
}

}  // namespace quorate::admin

#include "proxy/process/admin_api.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/admin/audit.h"
#include "proxy/admin/client_data.h"
#include "proxy/admin/drill_routes.h"
#include "proxy/admin/page/files.h"
#include "proxy/admin/replies.h"
#include "proxy/admin/token.h"
#include "proxy/common/clock.h"
#include "proxy/common/json_fields.h"
#include "proxy/common/log.h"
#include "proxy/control/api/operator_roles.h"
#include "proxy/control/changes/io/outcome_page.h"
#include "proxy/drill/report/report.h"

namespace quorate::process {

namespace {

using admin::HttpRequest;
using admin::HttpResponse;
using admin::Respond;

constexpr std::string_view kJson = "application/json";
constexpr std::string_view kPrometheus = "text/plain; version=0.0.4; charset=utf-8";

HttpResponse text(int status, std::string body) {
  return {.status = status, .body = std::move(body)};
}

HttpResponse json(int status, std::string body) {
  return {.status = status, .content_type = std::string(kJson), .body = std::move(body)};
}

/// Returns a callback that responds with a status and JSON.
std::function<void(int, std::string)> as_json(Respond respond) {
  return [send = std::move(respond)](int status, std::string body) {
    send(json(status, std::move(body)));
  };
}

std::optional<std::string> decoded_value(std::string text) {
  std::ranges::replace(text, '+', ' ');
  std::string value = base::percent_decoded(text);
  // Each correct %XX makes the text two bytes shorter.
  const auto escapes = static_cast<size_t>(std::ranges::count(text, '%'));
  if (value.size() + 2 * escapes != text.size()) return std::nullopt;
  return value;
}

/// Returns the decoded value of the first parameter `name`, which may be any bytes. "+" is a blank.
/// Returns nullopt if the parameter is missing, or has a "%" without two hexadecimal digits.
std::optional<std::string> query_value(std::string_view query, std::string_view name) {
  while (!query.empty()) {
    const std::string_view parameter = base::cut_at(query, '&');
    if (parameter.starts_with(name) && parameter.substr(name.size()).starts_with('=')) {
      return decoded_value(std::string(parameter.substr(name.size() + 1)));
    }
  }
  return std::nullopt;
}

/// A reverse proxy may pass its own login on.
bool offers_token(const HttpRequest& request) {
  const auto header = request.headers.find("authorization");
  return header != request.headers.end() && !header->second.starts_with("Basic ");
}

struct Call : AdminParts {
  const HttpRequest& request;
  Respond respond;
  bool sees_client_data = false;  ///< the sender has the role read, or all

  /// Returns a callback that sends JSON, without the client data that the sender may not see.
  Respond guard_client_data() const {
    if (sees_client_data) return respond;
    return [send = respond](HttpResponse response) {
      response.body = admin::without_client_data(std::move(response.body));
      send(std::move(response));
    };
  }

  /// Returns a callback that sends its argument as a page of this content type.
  std::function<void(std::string)> send_as(std::string_view type) const {
    return [send = respond, type](std::string body) {
      send({.content_type = std::string(type), .body = std::move(body)});
    };
  }
};

void readyz(const Call& call) {
  const Readiness readiness = call.pages.readiness();
  std::string body;
  if (call.request.query.contains("verbose")) {
    for (const std::string& line : readiness.lines) body.append(line).append("\n");
  }
  body.append(readiness.ready ? "ready\n" : "not ready\n");
  call.respond(text(readiness.ready ? 200 : 503, std::move(body)));
}

void send_about_pool(const Call& call, std::optional<std::string> body) {
  call.respond(body ? json(200, std::move(*body)) : text(404, "there is no such pool\n"));
}

void where(const Call& call) {
  const auto pool = query_value(call.request.query, "pool");
  const auto key = query_value(call.request.query, "key");
  if (!pool || !key) return call.respond(text(400, "needs ?pool=NAME&key=KEY\n"));
  send_about_pool(call, call.pages.where(*pool, *key));
}

void shares(const Call& call) {
  const auto pool = query_value(call.request.query, "pool");
  if (!pool) return call.respond(text(400, "needs ?pool=NAME\n"));
  send_about_pool(call, call.pages.shares(*pool));
}

void timeline(const Call& call) {
  const auto since_ms =
      base::parse_integer<uint64_t>(query_value(call.request.query, "since_ms").value_or("0"));
  if (!since_ms) return call.respond(text(400, "since_ms must be a number\n"));
  call.guard_client_data()(json(200, call.pages.timeline(*since_ms)));
}

void metrics_route(const Call& call) {
  call.pages.metrics(call.request.query.contains("full"), call.send_as(kPrometheus));
}

void status_route(const Call& call) {
  call.pages.status(call.sees_client_data, call.send_as(kJson));
}

void top(const Call& call) {
  call.pages.top(call.sees_client_data, query_value(call.request.query, "scope") == "local",
                 call.send_as(kJson));
}

void server_route(const Call& call) {
  const auto pool = query_value(call.request.query, "pool");
  const auto backend = query_value(call.request.query, "backend");
  if (!pool || !backend) return call.respond(text(400, "needs ?pool=NAME&backend=ADDRESS\n"));
  call.pages.server(*pool, *backend, [send = call.respond](std::string body) {
    send(body.empty() ? text(404, "there is no such backend\n") : json(200, std::move(body)));
  });
}

void slowlog(const Call& call) {
  constexpr size_t kMaxSlowEntries = 1000;
  const auto count =
      base::parse_integer<size_t>(query_value(call.request.query, "count").value_or("128"));
  if (!count) return call.respond(text(400, "count must be a number\n"));
  const std::string pool = query_value(call.request.query, "pool").value_or("");
  send_about_pool(
      call, call.pages.slowlog(pool, std::min(*count, kMaxSlowEntries), call.sees_client_data));
}

void agreed_pools(const Call& call) {
  auto toml = call.pages.agreed_pools(query_value(call.request.query, "pool").value_or(""));
  call.respond(toml ? text(200, std::move(*toml)) : text(404, "the cluster has no such pool\n"));
}

void workload_route(const Call& call) {
  call.pages.encoded_workload(call.send_as("application/octet-stream"));
}

template <auto page>
void text_page(const Call& call) {
  call.respond(text(200, (call.pages.*page)()));
}

void change(const Call& call) { call.changes.change(call.request.body, as_json(call.respond)); }

void drill_order(const Call& call) {
  if (const auto why = call.upgrader.refusal_for_changes()) {
    return call.respond(json(409, control::invalid_json(*why)));
  }
  call.drills.api().take(call.request.body, as_json(call.respond));
}

void orphans(const Call& call) {
  const auto [status, body] = call.changes.orphans(call.request.body);
  call.respond(json(status, body));
}

void reload(const Call& call) {
  const auto has = [&](const char* word) { return call.request.body.contains(word); };
  const admin::ReloadRequest request{.is_dry_run = call.request.path.ends_with("/check"),
                                     .allows_hidden_keys = has(admin::kAllowHiddenKeys),
                                     .force = has(admin::kForcePolicies),
                                     .includes_members = has(admin::kIncludeMembers)};
  call.reloader.reload(request, [respond = call.respond](const admin::ReloadReply& reply) {
    respond(json(reply.ok ? 200 : 409, common::write_json(reply) + "\n"));
  });
}

void check_apply(const Call& call) {
  const auto read = common::read_json<admin::ApplyCheckRequest>(call.request.body);
  if (!read.ok()) return call.respond(json(409, control::invalid_json("the body is no plan")));
  const auto check = [&changes = call.changes, plan = read.value(),
                      answer = as_json(call.respond)](const config::Settings* reloaded) {
    changes.check_apply(plan, reloaded, answer);
  };
  if (!read.value().reloads) return check(nullptr);
  call.reloader.preview(check, [respond = call.respond](const admin::ReloadReply& refusal) {
    respond(json(409, control::invalid_json(refusal.diagnostics)));
  });
}

void upgrade_route(const Call& call) {
  call.upgrader.begin(call.request.body, as_json(call.respond));
}

/// An empty body means all pools.
void unpause(const Call& call) {
  const std::string& name = call.request.body;
  bool is_known = false;
  for (const auto& pool : call.topology.plan().pools) {
    if (pool == nullptr || (!name.empty() && pool->name != name)) continue;
    is_known = true;
    call.queries.unpause(pool->id);
  }
  if (!is_known) return call.respond(text(404, "there is no pool \"" + name + "\"\n"));
  call.respond(text(
      200, name.empty() ? "no pool is paused now\n" : "pool " + name + " is not paused now\n"));
}

void observations(const Call& call) {
  const std::string& query = call.request.query;
  const auto number = base::parse_integer<uint64_t>(query_value(query, "number").value_or(""));
  const auto send = as_json(call.guard_client_data());
  if (!number) return send(400, admin::refusal_json("needs ?number=N"));
  call.drills.collector().collect(*number, query_value(query, "brief") == "1", send);
}

/// Returns the report for a path that ends in "/", the drill's number and `ending`, or nullptr.
const std::string* report_named(const Call& call, std::string_view ending) {
  std::string_view path = call.request.path;
  if (!path.ends_with(ending)) return nullptr;
  path.remove_suffix(ending.size());
  return call.drills.reports().store().find(
      base::parse_integer<uint64_t>(path.substr(path.rfind('/') + 1)).value_or(0));
}

void report_as_json(const Call& call) {
  const std::string* report = report_named(call, "");
  call.guard_client_data()(
      report != nullptr ? json(200, *report)
                        : json(404, admin::refusal_json("there is no report of that drill")));
}

void report_as_page(const Call& call) {
  const std::string* report = report_named(call, ".html");
  if (report == nullptr) return call.respond(text(404, "there is no report of that drill\n"));
  call.respond(admin::report_file(
      drill::report_page(call.sees_client_data ? *report : admin::without_client_data(*report))));
}

void list_reports(const Call& call) {
  call.respond(json(200, call.drills.reports().store().list()));
}

void keep_report(const Call& call) {
  const auto refusal = call.drills.reports().publish(call.request.body, common::monotonic_now());
  call.respond(refusal ? json(400, admin::refusal_json(*refusal)) : json(200, admin::kOkJson));
}

struct Route {
  std::string_view method;
  std::string_view path;  ///< a "*" at the end stands for any rest
  void (*handle)(const Call&);
  bool has_client_data = false;  ///< true for a GET that shows more to the role read
};

constexpr bool kHasClientData = true;

/// control/api/operator_roles.h says who may use each route.
constexpr Route kRoutes[] = {
    {"GET", "/livez", [](const Call& call) { call.respond(text(200, "ok\n")); }},
    {"GET", "/readyz", readyz},
    {"GET", "/metrics", metrics_route},
    {"GET", "/api/v1/status", status_route, kHasClientData},
    {"GET", "/api/v1/members", [](const Call& call) { call.pages.members(call.send_as(kJson)); }},
    {"GET", "/api/v1/timeline", timeline, kHasClientData},
    {"GET", "/api/v1/ring", [](const Call& call) { call.respond(json(200, call.pages.ring())); }},
    {"GET", "/api/v1/where", where},
    {"GET", "/api/v1/shares", shares},
    {"GET", "/api/v1/server", server_route},
    {"GET", "/api/v1/history", [](const Call& call) { call.pages.history(call.send_as(kJson)); }},
    {"GET", "/api/v1/top", top, kHasClientData},
    {"GET", "/api/v1/drill/observations", observations, kHasClientData},
    {"GET", "/api/v1/slowlog", slowlog, kHasClientData},
    {"GET", "/api/v1/export", agreed_pools},
    {"GET", "/api/v1/config", text_page<&AdminPages::configuration>},
    {"GET", "/api/v1/limits", text_page<&AdminPages::limits>},
    {"GET", "/api/v1/map", text_page<&AdminPages::encoded_map>},
    {"GET", "/api/v1/workload", workload_route},
    {"GET", "/api/v1/drills", list_reports},
    {"GET", "/api/v1/drills/*", report_as_json, kHasClientData},
    {"GET", "/drills/*", report_as_page, kHasClientData},
    {"POST", "/api/v1/drills", keep_report},
    {"POST", "/api/v1/change", change},
    {"POST", "/api/v1/drill", drill_order},
    {"POST", "/api/v1/orphans", orphans},
    {"POST", "/api/v1/reload", reload},
    {"POST", "/api/v1/reload/check", reload},
    {"POST", admin::kApplyCheckPath, check_apply},
    {"POST", "/api/v1/upgrade", upgrade_route},
    {"POST", "/api/v1/unpause", unpause},
};

/// Returns the end of kRoutes if no route has the path. Prefers the route with the same method.
const Route* find_route(const HttpRequest& request) {
  const Route* found = std::end(kRoutes);
  for (const Route& route : kRoutes) {
    const std::string_view stem = route.path.substr(0, route.path.size() - 1);
    if (route.path.ends_with('*') ? !request.path.starts_with(stem) : request.path != route.path) {
      continue;
    }
    if (found == std::end(kRoutes) || route.method == request.method) found = &route;
  }
  return found;
}

HttpResponse unauthorized(const HttpRequest& request) {
  if (offers_token(request) && request.headers.at("authorization").starts_with(admin::kSigned))
    return text(401, "no operator has this token, or the clocks differ by over five minutes\n");
  return text(
      401, request.certificate
               ? "no token, and admin.operators does not accept this certificate\n"
               : "needs the token (Authorization: Bearer …), or the certificate of an operator\n");
}

void handle_post(const Route& route, const admin::Operator& who, const Call& call) {
  const auto begun = admin::audit_request(call.request, who.name);
  if (!begun) return route.handle(call);
  HttpRequest request = call.request;
  // The proxy may die before it knows the outcome.
  common::log_info(
      "admin request",
      {{"by", who.name},
       {"path", request.path},
       {"body", request.path == "/api/v1/drills" ? "" : admin::without_logins(request.body)}});
  if (begun->is_of_drill && who.is_named)
    request.body = admin::with_operator(request.body, who.name);
  if (who.role == config::OperatorRole::kDrain)
    request.body = control::with_drain_role(request.body);
  const auto respond = [record = *begun, &audit_log = call.audit_log,
                        send = call.respond](HttpResponse response) {
    if (const auto whole = admin::audit_response(record, response)) audit_log.add(*whole);
    send(std::move(response));
  };
  // The route's own parser may have other limits. It refuses an empty body in its own words.
  if (begun->is_unreadable) request.body.clear();
  route.handle({static_cast<const AdminParts&>(call), request, respond});
}

/// Returns true if a GET wants to be answered as that of an operator. A command with several
/// addresses asks /livez whether the proxy knows its operator.
bool asks_as_operator(const Route& route, const HttpRequest& request) {
  if (!offers_token(request)) return false;
  const std::string& authorization = request.headers.at("authorization");
  return route.has_client_data || authorization == admin::kByCertificate ||
         authorization.starts_with(admin::kSigned);
}

void handle_if_allowed(const Route& route, Call call) {
  const HttpRequest& request = call.request;
  const control::NeededRole needed =
      control::role_needed_for(route.method, route.path, request.body, call.topology.map());
  if (!needed.role && !asks_as_operator(route, request)) return route.handle(call);
  // A browser shows its certificate unasked, so a GET must ask to be an operator's.
  if (route.method == "GET" && !offers_token(request))
    return call.respond(text(401, "needs the token: Authorization: Bearer …\n"));
  const auto who = call.access.authenticate(request, call.port.token(), common::unix_seconds());
  if (!who) return call.respond(unauthorized(request));
  if (needed.role && !control::includes_role(who->role, *needed.role)) {
    return call.respond(
        text(403, call.access.refuse_role(request, *who, *needed.role, needed.what) + "\n"));
  }
  if (route.method == "POST") return handle_post(route, *who, call);
  call.sees_client_data = control::includes_role(who->role, config::OperatorRole::kRead);
  route.handle(call);
}

}  // namespace

admin::Handler make_admin_api(const AdminParts& parts) {
  return [parts](const HttpRequest& request, Respond respond) {
    if (!parts.access.accepts_host(request)) {
      return respond(
          text(403, "unknown Host: use the IP address, or add the name to admin.hosts\n"));
    }
    if (!parts.access.accepts_origin(request)) {
      return respond(text(403, "foreign Origin: only the page of this port may ask\n"));
    }
    const Route* route = find_route(request);
    const bool is_known = route != std::end(kRoutes);
    if (is_known && route->method == "POST") {
      if (request.method != "POST") return respond(text(405, "POST only\n"));
    } else if (request.method != "GET" && request.method != "HEAD") {
      return respond(text(405, "GET only\n"));
    }
    if (is_known) return handle_if_allowed(*route, {parts, request, std::move(respond)});
    if (auto file = admin::page_file(request.path)) return respond(std::move(*file));
    respond(text(404, "nothing here; try / /livez /readyz?verbose /metrics /api/v1/status\n"));
  };
}

}  // namespace quorate::process

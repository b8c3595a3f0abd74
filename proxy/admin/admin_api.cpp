#include "proxy/admin/admin_api.h"

#include <nlohmann/json.hpp>

#include "proxy/io/log.h"

namespace quorate::admin {

namespace {

constexpr std::string_view kJson = "application/json";

HttpResponse text(int status, std::string body) {
  return {.status = status, .body = std::move(body)};
}

HttpResponse readyz(Operations& operations, bool verbose) {
  const Readiness readiness = operations.readiness();
  std::string body;
  if (verbose) {
    for (const std::string& line : readiness.lines) body.append(line).append("\n");
  }
  body.append(readiness.ready ? "ready\n" : "not ready\n");
  return text(readiness.ready ? 200 : 503, std::move(body));
}

HttpResponse reload(Operations& operations) {
  const ReloadOutcome outcome = operations.reload();
  nlohmann::ordered_json body;
  body["ok"] = outcome.ok;
  body["changes"] = outcome.changes;
  body["diagnostics"] = outcome.diagnostics;
  return {.status = outcome.ok ? 200 : 409,
          .content_type = std::string(kJson),
          .body = body.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n"};
}

HttpResponse unpause(Operations& operations, const std::string& pool) {
  if (!operations.unpause(pool)) return text(404, "there is no pool \"" + pool + "\"\n");
  return text(200,
              pool.empty() ? "no pool is paused now\n" : "pool " + pool + " is not paused now\n");
}

}  // namespace

Handler make_admin_api(Operations& operations, Gate& gate, std::string token) {
  return [&operations, &gate, token = std::move(token)](const HttpRequest& request,
                                                        Respond respond) {
    if (!gate.accepts_host(request)) {
      return respond(
          text(403, "unknown Host: use the IP address, or add the name to admin.hosts\n"));
    }
    const bool reads = request.method == "GET" || request.method == "HEAD";
    if (request.path == "/api/v1/reload" || request.path == "/api/v1/change" ||
        request.path == "/api/v1/unpause" || request.path == "/api/v1/strays") {
      if (request.method != "POST") return respond(text(405, "POST only\n"));
      if (!gate.accepts_token(request, token)) {
        return respond(text(401, "needs the token: Authorization: Bearer …\n"));
      }
      if (request.path == "/api/v1/strays") {  // it is polled, and logs its deletions itself
        const auto [code, json] = operations.strays(request.body);
        return respond({.status = code, .content_type = std::string(kJson), .body = json});
      }
      io::log_info("admin request", {{"path", request.path}, {"body", request.body}});
      if (request.path == "/api/v1/reload") return respond(reload(operations));
      if (request.path == "/api/v1/unpause") return respond(unpause(operations, request.body));
      return operations.change(request.body, [respond](int status, std::string body) {
        respond({.status = status, .content_type = std::string(kJson), .body = std::move(body)});
      });
    }
    if (!reads) return respond(text(405, "GET only\n"));
    if (request.path == "/livez") return respond(text(200, "ok\n"));
    if (request.path == "/readyz") {
      return respond(readyz(operations, request.query.find("verbose") != std::string::npos));
    }
    if (request.path == "/metrics") {
      return operations.metrics([respond](std::string body) {
        respond(
            {.content_type = "text/plain; version=0.0.4; charset=utf-8", .body = std::move(body)});
      });
    }
    if (request.path == "/api/v1/members") {
      return operations.members([respond](std::string body) {
        respond({.content_type = std::string(kJson), .body = std::move(body)});
      });
    }
    if (request.path == "/api/v1/ring") {
      return respond({.content_type = std::string(kJson), .body = operations.ring()});
    }
    if (request.path == "/api/v1/status") {
      return operations.status([respond](std::string body) {
        respond({.content_type = std::string(kJson), .body = std::move(body)});
      });
    }
    respond(text(404, "nothing here; try /livez /readyz?verbose /metrics /api/v1/status\n"));
  };
}

}  // namespace quorate::admin

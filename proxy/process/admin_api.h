// The routes of the admin port. Every POST needs the token (admin/token.h), and is audited
// (admin/audit.h). A GET shows the names of keys only with the token (admin/client_data.h). An
// operator's certificate or token (admin/access_control.h) counts as the token, as far as its role
// allows (control/api/operator_roles.h). AdminPort serves the routes.
//
//   GET  /                 the page, whose other files are below /page/ (admin/page/files.h)
//   GET  /drills/N.html    the report of a drill, as a page
//   GET  /livez            200 while the process runs
//   GET  /readyz           200 if the proxy is ready, else 503; ?verbose adds the reasons
//   GET  /metrics          Prometheus text; ?full has all details also with many backends
//   GET  /api/v1/status    pools and backends, as JSON
//   GET  /api/v1/members   the group's members, as its leader sees them
//   GET  /api/v1/timeline  what this proxy has seen happen; ?since_ms=N leaves older events out
//   GET  /api/v1/ring      the nodes and the epoch of every pool's ring
//   GET  /api/v1/where     ?pool=&key=: the servers of a key, and its fate if one of them dies
//   GET  /api/v1/shares    ?pool=: the share of the keys that each node of the ring holds
//   GET  /api/v1/history   requests, errors and p99 of each pool in the last ten minutes
//   GET  /api/v1/top       stats by backend and command; with the token also hot and large keys.
//                          Stats are those of all proxies; ?scope=local has only this one
//   GET  /api/v1/server    ?pool=&backend=: a server's memory, keys, replication and history
//   GET  /api/v1/slowlog   ?pool=&count=: slow commands; with the token also their keys and clients
//   GET  /api/v1/export    the agreed pools as TOML; ?pool= selects one
//   GET  /api/v1/config    the running configuration as TOML, without secrets; needs the token
//   GET  /api/v1/map       the encoded cluster map, for `quorate apply`; needs the token
//   GET  /api/v1/workload  the encoded workload, for `quorate advise` and `apply`; likewise
//   GET  /api/v1/limits    the limits of the process and its machine, as text; needs the token
//   POST /api/v1/change    runs an operator's command (control/changes/operator_request.h);
//                          503 means no leader, 504 an unknown outcome
//   POST /api/v1/drill     begins, feeds and ends a drill (drill/api/io/drill_api.h)
//        /api/v1/drills    the reports of drills, and /api/v1/drill/observations
//                          (admin/drill_routes.h)
//   POST /api/v1/orphans   counts or deletes orphaned keys (control/api/io/orphan_job.h)
//   POST /api/v1/apply/check  checks what a plan of `quorate apply` needs of the servers
//   POST /api/v1/reload    reloads the configuration; /api/v1/reload/check changes nothing
//   POST /api/v1/upgrade   starts the new program; the body is empty, or a timeout in milliseconds
//   POST /api/v1/unpause   ends CLIENT PAUSE in the pool that the body names
#pragma once

#include "proxy/admin/access_control.h"
#include "proxy/admin/http_server.h"
#include "proxy/control/api/io/change_api.h"
#include "proxy/drill/api/io/drill_service.h"
#include "proxy/process/admin_port.h"
#include "proxy/process/audit_log.h"
#include "proxy/process/reloader.h"
#include "proxy/process/status/admin_pages.h"
#include "proxy/process/upgrade/upgrader.h"

namespace quorate::process {

/// The parts of the process that the routes call, on the control loop.
struct AdminParts {
  const AdminPort& port;  ///< has the token
  admin::AccessControl& access;
  AuditLog& audit_log;
  AdminPages& pages;
  const control::Topology& topology;
  control::WorkerQueries& queries;
  control::ChangeApi& changes;
  drill::DrillService& drills;
  Reloader& reloader;
  Upgrader& upgrader;
};

/// The parts must outlive the handler.
admin::Handler make_admin_api(const AdminParts& parts);

}  // namespace quorate::process

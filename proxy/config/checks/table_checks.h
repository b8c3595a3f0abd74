// The cross-checks that each look at one kind of table. Called by run_cross_checks().
#pragma once

#include "proxy/config/checks/table_findings.h"
#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/locations.h"
#include "proxy/config/settings.h"

namespace quorate::config {

// pool_checks.cpp
void check_pool(const PoolSettings& pool, const TableFindings& table);

/// Only for a proxy without a cluster.
void check_probe_times(const PoolSettings& pool, const TableFindings& table);
/// Checks the values of `probe_failures` that the voters would get.
void check_probe_failures(const Settings& settings, const Locations& locations, Findings& findings);

/// Reports any remaining reason why ring::Placement could not build the ring.
/// REQUIRES: no other check has found an error.
void check_ring_builds(const PoolSettings& pool, const TableFindings& table);

// consistency_checks.cpp
/// `is_alone` is true if the file shows for certain that this proxy is not a cluster member.
void check_consistency(const PoolSettings& pool, Scope scope, const TableFindings& table,
                       bool is_alone);

// policy_checks.cpp
void check_policies(const Settings& settings, Scope scope, const PoolSettings& pool,
                    const TableFindings& table);

// rule_checks.cpp
/// Checks the rules of `pool`, and that clients can reach the pool: by `listen`, or by a rule.
void check_rules(const Settings& settings, Scope scope, const PoolSettings& pool,
                 const TableFindings& table);

// cluster_checks.cpp
void check_cluster(const Settings& settings, const TableFindings& table);
void check_credentials(const Settings& settings, const Locations& locations, Findings& findings);

// tls_checks.cpp
void check_tls(const Settings& settings, const Locations& locations, Findings& findings);

}  // namespace quorate::config

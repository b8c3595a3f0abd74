#include "proxy/admin/deprecated_names.h"

#include <doctest/doctest.h>

namespace quorate::admin {

TEST_CASE("a renamed metric is repeated under its old name, with all its samples") {
  CHECK(deprecated_metrics("# HELP quorate_cluster_version_held Held.\n"
                           "# TYPE quorate_cluster_version_held gauge\n"
                           "quorate_cluster_version_held 0\n"
                           "# HELP quorate_clients Clients.\n"
                           "# TYPE quorate_clients gauge\n"
                           "quorate_clients{pool=\"a\"} 7\n"
                           "# HELP quorate_replication_term_bumps_total Bumps.\n"
                           "# TYPE quorate_replication_term_bumps_total counter\n"
                           "quorate_replication_term_bumps_total{pool=\"a\"} 1\n"
                           "quorate_replication_term_bumps_total{pool=\"b\"} 2\n") ==
        "# HELP quorate_group_rules_held Deprecated: use quorate_cluster_version_held.\n"
        "# TYPE quorate_group_rules_held gauge\n"
        "quorate_group_rules_held 0\n"
        "# HELP quorate_replication_self_bumps_total Deprecated: use "
        "quorate_replication_term_bumps_total.\n"
        "# TYPE quorate_replication_self_bumps_total counter\n"
        "quorate_replication_self_bumps_total{pool=\"a\"} 1\n"
        "quorate_replication_self_bumps_total{pool=\"b\"} 2\n");
}

TEST_CASE("a renamed field gets its other name, whichever of the two it has") {
  CHECK(with_other_names("/api/v1/status", R"({"cluster":{"in_touch":true,"is_leader":false}})") ==
        R"({"cluster":{"in_touch":true,"is_leader":false,"has_leader":true,"leads":false}})"
        "\n");
  CHECK(with_other_names("/api/v1/status", R"({"pools":[{"backends":[{},{"refusal":"x"}]}]})") ==
        R"({"pools":[{"backends":[{},{"refusal":"x","objection":"x"}]}]})"
        "\n");
  CHECK(with_other_names("/api/v1/members", R"({"rules":1,"members":[{"known_rules":2}]})") ==
        R"({"rules":1,"members":[{"known_rules":2,"known_cluster_version":2}],"cluster_version":1})"
        "\n");
  CHECK(with_other_names(kDeprecatedOrphansPath, R"({"drop":true})") ==
        R"({"drop":true,"delete":true})"
        "\n");
}

TEST_CASE("a body of another path or shape gets no other names") {
  CHECK(with_other_names("/api/v1/ring", R"({"rules":1})") == "{\"rules\":1}\n");
  CHECK(with_other_names("/api/v1/status", R"({"pools":[3]})") == "{\"pools\":[3]}\n");
  CHECK(with_other_names("/api/v1/orphans", "no JSON") == "no JSON");
}

}  // namespace quorate::admin

#include "proxy/cli/old_names.h"

#include <doctest/doctest.h>

namespace quorate::cli {
namespace {

TEST_CASE("a request is sent with its old names only if the proxy does not know the current ones") {
  const AdminRequest sweep{"POST /api/v1/orphans", R"({"delete":true})"};
  const AdminRequest old_sweep = with_old_names(sweep, 405, "").value();
  CHECK(old_sweep.head == "POST /api/v1/strays");
  CHECK(old_sweep.body == R"({"delete":true,"drop":true})");
  CHECK_FALSE(with_old_names(sweep, 504, "").has_value());

  const AdminRequest raising{"POST /api/v1/change", R"({"do":"member raise-version"})"};
  CHECK(with_old_names(raising, 400, "there is no member").value().body ==
        R"({"do":"member raise-rules"})");
  CHECK_FALSE(with_old_names(raising, 503, "no leader").has_value());
}

}  // namespace
}  // namespace quorate::cli

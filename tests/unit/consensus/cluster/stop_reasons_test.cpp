#include "consensus/cluster/stop_reasons.h"

#include <doctest/doctest.h>

namespace quorate::cluster {
namespace {

TEST_CASE("only the reasons for which a member gives up its vote tell of a stop") {
  using enum base::ErrorKind;
  for (const base::ErrorKind kind : {kDiskIsStalled, kDataDirIsEmpty, kSetBack, kStopped})
    CHECK(tells_of_stop(base::text_of(kind)));
  CHECK_FALSE(tells_of_stop(base::text_of(kSecretsDiffer)));
}

}  // namespace
}  // namespace quorate::cluster

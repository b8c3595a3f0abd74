// `quorate ring …`: shows where keys live. A running proxy gives the cluster's current ring. A file
// gives the ring with no backend ejected.
//
//   where KEY…   prints the hash and the backend of a key in each pool
//   show         prints each node of the ring, its server and its share of the keys
//   diff FILE    prints the share of the keys that the file would move
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include "proxy/cli/output_form.h"
#include "proxy/cli/pool_ring.h"

namespace quorate::cli {

struct RingOptions {
  RingSource source;
  std::vector<std::string> keys;  ///< for `where`
  std::string other_file;         ///< for `diff`
  OutputForm form = OutputForm::kLines;
};

int run_ring_where(const RingOptions& options, std::ostream& out, std::ostream& err);
int run_ring_show(const RingOptions& options, std::ostream& out, std::ostream& err);
int run_ring_diff(const RingOptions& options, std::ostream& out, std::ostream& err);

}  // namespace quorate::cli

#include "proxy/cli/change/await_job.h"

#include <doctest/doctest.h>

#include <sstream>
#include <vector>

namespace quorate::cli {

TEST_CASE("a job is polled to its end; a log gets few lines of progress, a terminal gets all") {
  const std::vector<JobStatus> statuses = {{.progress = "1"},
                                           {},
                                           {.progress = "2", .message = "note\n"},
                                           {.exit_code = 3, .progress = "3"}};
  for (const bool redraws : {false, true}) {
    size_t polls = 0;
    std::ostringstream err;
    const Job job{.poll = [&](base::Duration) { return statuses.at(polls++); },
                  .interval = {},
                  .first_line = {},
                  .redraws = redraws};
    CHECK(await_job(job, err) == 3);
    CHECK(err.str() == (redraws ? "\r1\x1b[K\r2\x1b[K\nnote\n\r3\x1b[K\n" : "1\nnote\n"));
  }
}

}  // namespace quorate::cli

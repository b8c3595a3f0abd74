#include "proxy/control/io/job.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <thread>

namespace quorate::control {

namespace {

/// Starts work that ends at its interruption, and writes the reason to `why`.
void start_endless_job(Job& job, std::string& why) {
  job.start([&job, &why] {
    while ((why = job.interruption().value_or("")).empty()) std::this_thread::yield();
  });
}

void await_end_of(const Job& job) {
  while (job.is_running()) std::this_thread::yield();
}

}  // namespace

TEST_CASE("a cancelled job learns the first reason, and the next job begins afresh") {
  std::string why;
  Job job(std::chrono::hours(1));
  CHECK(job.id() == 0);
  start_endless_job(job, why);
  job.cancel("first");
  job.cancel("second");
  await_end_of(job);
  CHECK(why == "first");
  start_endless_job(job, why);  // the destructor ends it
  CHECK(job.id() == 2);
  CHECK(!job.interruption());
  CHECK(job.is_running());
}

TEST_CASE("a job that nobody polls is interrupted") {
  std::string why;
  Job job(std::chrono::milliseconds(1));
  start_endless_job(job, why);
  await_end_of(job);
  CHECK(why == "the command was interrupted");
}

}  // namespace quorate::control

#include "proxy/control/shards/cache_order.h"

#include "proxy/memcached/shards/marks.h"

namespace quorate::control {

size_t append_data_question(std::string& out, memcached::Speech speech) {
  memcached::append_stats(out, speech);
  memcached::append_get(out, speech, memcached::kOriginMark);
  return 2;
}

CacheData read_data(std::span<const std::string> replies) {
  return {cluster::parse_mark(memcached::value_in(replies[1]).value_or(""))
              .value_or(cluster::DataMark()),
          memcached::stat_in(replies[0], "curr_items").value_or(0)};
}

size_t append_order(std::string& out, memcached::Speech speech, const CacheOrder& order) {
  memcached::append_stats(out, speech);
  if (order.flushes) memcached::append_flush(out, speech, 0);
  if (order.licence != 0) {
    memcached::append_set(out, speech, memcached::kLicenceMark, std::to_string(order.licence),
                          memcached::kMarkSeconds);
  } else {
    memcached::append_delete(out, speech, memcached::kLicenceMark);
  }
  if (order.view != 0)
    memcached::append_set(out, speech, memcached::kViewMark, std::to_string(order.view),
                          memcached::kMarkSeconds);
  if (!order.mark.empty())
    memcached::append_set(out, speech, memcached::kOriginMark, order.mark, 0);
  for (const cluster::BackendSerial follower : order.reports) {
    memcached::append_get(out, speech, memcached::report_mark(follower));
  }
  return 2 + (order.flushes ? 1 : 0) + (order.view != 0 ? 1 : 0) + (order.mark.empty() ? 0 : 1) +
         order.reports.size();
}

CacheSight read_sight(const CacheOrder& order, std::span<const std::string> replies) {
  CacheSight sight{.run_id = memcached::process_in(replies[0])};
  if (sight.run_id.empty()) return {.failure = "shows no pid, time or uptime in its stats"};
  if (order.flushes && !memcached::is_done(replies[1])) {
    return {.failure = "refuses flush_all: start it without -F"};
  }
  // A full server with -M may refuse to store a mark. That only stops the copies.
  if (order.licence == 0 && !memcached::is_done(replies[order.flushes ? 2 : 1])) {
    return {.failure = "refuses delete"};
  }
  for (const std::string& reply : replies.last(order.reports.size())) {
    sight.reports.emplace_back(memcached::value_in(reply).value_or(""));
  }
  return sight;
}

}  // namespace quorate::control

#include "proxy/memcached/copies/cache_order.h"

#include "proxy/memcached/copies/marks.h"

namespace quorate::memcached {

size_t append_data_question(std::string& out, Speech speech) {
  append_stats(out, speech);
  append_get(out, speech, kOriginMark);
  return 2;
}

CacheData read_data(std::span<const std::string> replies) {
  return {cluster::parse_mark(value_in(replies[1]).value_or("")).value_or(cluster::DataMark()),
          stat_in(replies[0], "curr_items").value_or(0)};
}

size_t append_order(std::string& out, Speech speech, const CacheOrder& order) {
  append_stats(out, speech);
  if (order.flushes) append_flush(out, speech, 0);
  if (order.licence != 0) {
    append_set(out, speech, kLicenceMark, std::to_string(order.licence), kMarkSeconds);
  } else {
    append_delete(out, speech, kLicenceMark);
  }
  if (order.view != 0) append_set(out, speech, kViewMark, std::to_string(order.view), kMarkSeconds);
  if (!order.mark.empty()) append_set(out, speech, kOriginMark, order.mark, 0);
  for (const cluster::BackendSerial follower : order.reports) {
    append_get(out, speech, report_mark(follower));
  }
  return 2 + (order.flushes ? 1 : 0) + (order.view != 0 ? 1 : 0) + (order.mark.empty() ? 0 : 1) +
         order.reports.size();
}

CacheSight read_sight(const CacheOrder& order, std::span<const std::string> replies) {
  CacheSight sight{.run_id = process_in(replies[0])};
  if (sight.run_id.empty()) return {.failure = "shows no pid, time or uptime in its stats"};
  if (order.flushes && !is_done(replies[1])) {
    return {.failure = "refuses flush_all: start it without -F"};
  }
  // A full server with -M may refuse to store a mark. That only stops the copies.
  if (order.licence == 0 && !is_done(replies[order.flushes ? 2 : 1])) {
    return {.failure = "refuses delete"};
  }
  for (const std::string& reply : replies.last(order.reports.size())) {
    sight.reports.emplace_back(value_in(reply).value_or(""));
  }
  return sight;
}

}  // namespace quorate::memcached

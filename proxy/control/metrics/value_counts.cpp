#include "proxy/control/metrics/value_counts.h"

#include <fmt/format.h>

#include <utility>

#include "proxy/control/metrics/metrics_page.h"

namespace quorate::control {

ValueCounts value_counts_of(const std::vector<relay::WorkerReport>& reports, cluster::PoolId pool) {
  ValueCounts sum;
  for (const relay::WorkerReport& report : reports) {
    for (const relay::WorkerReport::Pool& one : report.pools) {
      if (one.id != pool) continue;
      sum.compression_input_bytes += one.counters.compression_input_bytes;
      sum.compression_output_bytes += one.counters.compression_output_bytes;
      for (size_t i = 0; i < sum.decode_errors.size(); ++i) {
        sum.decode_errors[i] += one.counters.decode_errors[i];
      }
    }
  }
  return sum;
}

admin::ValuesReply reply_of(const ValueCounts& counts) {
  admin::ValuesReply reply{counts.compression_input_bytes, counts.compression_output_bytes};
  for (size_t i = 0; i < counts.decode_errors.size(); ++i)
    reply.decode_errors.emplace_back(link::kDecodeErrorNames[i], counts.decode_errors[i]);
  return reply;
}

std::string render_value_metrics(const relay::ServingPlan& plan,
                                 const std::vector<relay::WorkerReport>& reports) {
  std::vector<std::pair<std::string, ValueCounts>> pools;
  for (const auto& pool : plan.pools) {
    if (pool == nullptr || !pool->has_codec()) continue;
    pools.emplace_back(fmt::format("pool=\"{}\"", escaped(pool->name)),
                       value_counts_of(reports, pool->id));
  }
  if (pools.empty()) return {};
  MetricsPage page;
  page.family("quorate_compression_input_bytes_total", "counter",
              "Bytes of the values that clients wrote under compress_prefixes.");
  for (const auto& [labels, counts] : pools) page.sample(labels, counts.compression_input_bytes);
  page.family("quorate_compression_output_bytes_total", "counter",
              "Bytes of the same values, as they were sent to the servers.");
  for (const auto& [labels, counts] : pools) page.sample(labels, counts.compression_output_bytes);
  page.family("quorate_value_decode_errors_total", "counter",
              "Stored values that could not be decompressed or decrypted.");
  for (const auto& [labels, counts] : pools) {
    for (size_t i = 0; i < counts.decode_errors.size(); ++i) {
      page.sample(fmt::format("{},reason=\"{}\"", labels, link::kDecodeErrorNames[i]),
                  counts.decode_errors[i]);
    }
  }
  return page.take();
}

}  // namespace quorate::control

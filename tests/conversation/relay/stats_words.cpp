#include "tests/conversation/relay/stats_words.h"

#include <fmt/format.h>

#include <string_view>

#include "tests/conversation/relay/notation.h"

namespace quorate::conversation {

namespace {

std::string unless_zero(std::string_view name, uint64_t number, std::string_view unit = "") {
  return number == 0 ? "" : fmt::format(" {}={}{}", name, number, unit);
}

template <class Names, class Counts>
std::string counts_text(const Names& names, const Counts& counts) {
  std::string text;
  for (size_t i = 0; i < names.size(); ++i) text += unless_zero(names[i], counts[i]);
  return text;
}

}  // namespace

std::vector<std::string> show_stats(relay::Core& core) {
  const link::PoolCounters& pool = core.pools[0].counters;
  std::vector<std::string> lines = {
      fmt::format("commands={}{}", pool.commands, counts_text(link::kFailureNames, pool.failures))};
  core.backends.for_each([&lines](const link::Backend& backend) {
    const std::string errors = counts_text(link::kErrorCodeNames, backend.counters.error_replies);
    if (!errors.empty()) lines.push_back(backend.label() + " has said" + errors);
  });
  for (size_t i = 0; i < link::kCommandClassNames.size(); ++i) {
    const link::LatencyHistogram& latency = pool.latency_by_class[i];
    if (latency.count() == 0) continue;
    lines.push_back(fmt::format("{} count={}{}", link::kCommandClassNames[i], latency.count(),
                                unless_zero("sum", latency.sum_us / 1000, "ms")));
  }
  return lines;
}

std::vector<std::string> show_samples(const std::vector<relay::Sample>& samples) {
  std::vector<std::string> lines;
  for (const relay::Sample& sample : samples) {
    std::string line(sample.name);
    if (sample.key_count != 0) line += " key=" + escape(sample.key());
    if (sample.key_count > 1) line += fmt::format(" of={}", sample.key_count);
    line += fmt::format(" bytes={}/{}", sample.request_bytes, sample.reply_bytes);
    line += unless_zero("latency", link::whole_us(sample.latency) / 1000, "ms");
    if (sample.failure) {
      line.append(" ").append(link::kFailureNames[static_cast<size_t>(*sample.failure)]);
    }
    lines.push_back(std::move(line));
  }
  return lines;
}

std::vector<std::string> show_recorded(const relay::RecordedPools& pools) {
  std::vector<std::string> lines;
  for (const auto& [id, seen] : pools) {
    lines.push_back(fmt::format("seen commands={}{}{}{}{}", seen.commands,
                                counts_text(link::kFailureNames, seen.failures),
                                unless_zero("timed", seen.latency.count()),
                                unless_zero("longest", seen.longest_us / 1000, "ms"),
                                unless_zero("waiting", seen.waiting_us / 1000, "ms")));
    for (const relay::AffectedClient& client : seen.clients) {
      lines.push_back(fmt::format(
          "hit \"{}\"{}{}{}{}", escape(client.name), unless_zero("errors", client.errors),
          unless_zero("unknown", client.unknown), unless_zero("waited", client.waited),
          unless_zero("longest", client.longest_us / 1000, "ms")));
    }
  }
  return lines;
}

void make_busy(relay::Sampler& sampler, base::Instant now) {
  base::Random random(1);
  const auto has_long_gap = [&sampler] {
    relay::Sampler ahead = sampler;
    for (int i = 0; i < 100; ++i) {
      if (ahead.count_down()) return false;
    }
    return true;
  };
  while (!has_long_gap()) {
    if (sampler.count_down()) sampler.choose(now, random, false);
  }
}

}  // namespace quorate::conversation

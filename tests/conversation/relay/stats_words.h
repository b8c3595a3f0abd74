// The lines with which a conversation looks at what relay::Meter has counted.
//
//   stats        failed commands by kind, error replies by backend, and latencies by class
//   samples      the samples since the last such line
//   record 7     what the real clients have seen since the first line with this drill's number
//   busy         the pool has had so much load that none of the next 100 commands is a sample
//   1 canary     client 1 belongs to a drill
#pragma once

#include <string>
#include <vector>

#include "proxy/relay/core.h"

namespace quorate::conversation {

std::vector<std::string> show_stats(relay::Core& core);
std::vector<std::string> show_samples(const std::vector<relay::Sample>& samples);
std::vector<std::string> show_recorded(const relay::RecordedPools& pools);
void make_busy(relay::Sampler& sampler, base::Instant now);

}  // namespace quorate::conversation

#include "proxy/drill/plan/scenario.h"

#include <fmt/format.h>

#include <algorithm>

namespace quorate::drill {

namespace {

constexpr size_t kMaxNamedTargets = 3;

std::string shortened(std::string text) {
  size_t size = 200;
  if (text.size() <= size) return text;
  while (size > 0 && (text[size] & 0xC0) == 0x80) --size;  // inside a UTF-8 character
  text.resize(size);
  return text + "…";
}

std::string written_list(const std::vector<std::string>& texts) {
  std::string list;
  for (const std::string& text : texts) list += (list.empty() ? "" : ", ") + written_text(text);
  return "[" + list + "]";
}

void add_text(std::string& toml, std::string_view key, std::string_view text) {
  if (!text.empty()) toml += fmt::format("{} = {}\n", key, written_text(text));
}

std::string hypothesis_toml(const std::string& heading, const Hypothesis& limits) {
  std::string toml;
  if (limits.lost_writes) toml += fmt::format("lost_writes = {}\n", *limits.lost_writes);
  if (limits.longest_pause) add_text(toml, "longest_pause", written_time(*limits.longest_pause));
  if (limits.errors) add_text(toml, "errors", written_share(*limits.errors));
  if (limits.healthy_within) add_text(toml, "healthy_within", written_time(*limits.healthy_within));
  return toml.empty() ? toml : "\n[" + heading + "]\n" + toml;
}

std::string fault_toml(const Step& step) {
  const control::Fault& fault = step.fault;
  if (!fault.side_a.empty()) {
    return fmt::format("cut = [{}, {}]\n", written_list(fault.side_a), written_list(fault.side_b));
  }
  std::string toml;
  if (step.hits_leader) toml += "leader = true\n";
  if (!fault.backends.empty()) toml += "backend = " + written_list(fault.backends) + "\n";
  if (!fault.proxies.empty()) toml += "proxy = " + written_list(fault.proxies) + "\n";
  add_text(toml, "zone", fault.zone);
  if (fault.kind == control::FaultKind::kSlow) {
    add_text(toml, "slow", written_time(fault.delay));
  } else if (fault.kind == control::FaultKind::kFlaky) {
    add_text(toml, "flaky", written_share(fault.failing));
  } else {
    toml += fmt::format("{} = true\n", control::to_string(fault.kind));
  }
  if (fault.clients < 1) add_text(toml, "clients", written_share(fault.clients));
  return toml;
}

std::string step_toml(const Step& step) {
  std::string toml = "\n[[step]]\n";
  add_text(toml, step.kind == Step::Kind::kPause ? "pause" : "for",
           written_time(step.fault.length));
  if (step.has_target()) toml += fault_toml(step);
  add_text(toml, "name", step.name);
  add_text(toml, "run", step.run);
  add_text(toml, "undo", step.undo);
  if (step.kind == Step::Kind::kCommand) add_text(toml, "timeout", written_time(step.timeout));
  if (!step.waits_until_healthy) toml += "wait_until_healthy = false\n";
  return toml;
}

}  // namespace

bool Step::has_target() const {
  return hits_leader || !fault.backends.empty() || !fault.zone.empty() || !fault.proxies.empty() ||
         !fault.side_a.empty();
}

bool Scenario::has_commands() const {
  return std::ranges::find(steps, Step::Kind::kCommand, &Step::kind) != steps.end();
}

std::string describe(const Step& step) {
  if (step.kind == Step::Kind::kPause) return "pause";
  if (step.kind == Step::Kind::kCommand) {
    return step.name.empty() ? shortened("run " + written_text(step.run)) : step.name;
  }
  if (step.fault.backends.size() > kMaxNamedTargets) {
    control::Fault fewer = step.fault;
    fewer.backends = {fmt::format("{} and {} more", fewer.backends[0], fewer.backends.size() - 1)};
    return describe(fewer);
  }
  if (!step.hits_leader) return shortened(describe(step.fault));
  if (!step.fault.proxies.empty()) return "leader " + describe(step.fault);
  control::Fault nameless = step.fault;
  nameless.proxies = {"leader"};
  return describe(nameless).substr(std::string_view("proxy ").size());
}

std::string title_of(const Scenario& scenario) {
  if (!scenario.title.empty()) return scenario.title;
  if (scenario.steps.size() > 1) {
    return fmt::format("{}, {} steps", kind_of(scenario), scenario.steps.size());
  }
  const Step& step = scenario.steps.front();
  return describe(step) + " for " + written_time(step.fault.length);
}

std::string kind_of(const Scenario& scenario) {
  if (!scenario.kind.empty()) return scenario.kind;
  const Step& step = scenario.steps.front();
  if (step.kind != Step::Kind::kFault) return "commands";
  if (!step.fault.side_a.empty()) return "cut";
  return fmt::format("{} {}",
                     step.hits_leader              ? "leader"
                     : !step.fault.zone.empty()    ? "zone"
                     : !step.fault.proxies.empty() ? "proxy"
                                                   : "backend",
                     control::to_string(step.fault.kind));
}

std::string scenario_toml(const Scenario& scenario) {
  std::string toml;
  add_text(toml, "title", scenario.title);
  add_text(toml, "kind", kind_of(scenario));
  toml += hypothesis_toml("hypothesis", scenario.hypothesis);
  for (const auto& [pool, hypothesis] : scenario.pool_hypotheses) {
    toml += hypothesis_toml("hypothesis.pool." + written_text(pool), hypothesis);
  }
  toml += "\n[limits]\n";
  std::vector<std::string> conditions;
  conditions.reserve(scenario.abort_if.size());
  for (const AbortCondition& one : scenario.abort_if) conditions.push_back(written(one));
  if (!conditions.empty()) toml += "abort_if = " + written_list(conditions) + "\n";
  add_text(toml, "warm_up", written_time(scenario.warm_up));
  if (scenario.recovery) add_text(toml, "recovery", written_time(*scenario.recovery));
  toml += fmt::format("rate = {}\n", scenario.rate);
  for (const Step& step : scenario.steps) toml += step_toml(step);
  return toml;
}

Hypothesis overridden(Hypothesis base, const Hypothesis& overrides) {
  if (overrides.lost_writes) base.lost_writes = overrides.lost_writes;
  if (overrides.longest_pause) base.longest_pause = overrides.longest_pause;
  if (overrides.errors) base.errors = overrides.errors;
  if (overrides.healthy_within) base.healthy_within = overrides.healthy_within;
  return base;
}

std::string written_time(base::Duration time) {
  const int64_t micros = time / std::chrono::microseconds(1);
  if (micros % 1000 != 0) return fmt::format("{}us", micros);
  if (micros % 1'000'000 != 0) return fmt::format("{}ms", micros / 1000);
  const int64_t seconds = micros / 1'000'000;
  return seconds > 60 && seconds % 60 == 0 ? fmt::format("{}m", seconds / 60)
                                           : fmt::format("{}s", seconds);
}

std::string written_share(double share) { return fmt::format("{:g}%", share * 100); }

std::string written_text(std::string_view text) {
  std::string quoted = "\"";
  for (size_t at = 0; at < text.size(); ++at) {
    const auto byte = [&](size_t offset) -> unsigned {
      return at + offset < text.size() ? static_cast<unsigned char>(text[at + offset]) : 0;
    };
    if (byte(0) == '"' || byte(0) == '\\') {
      quoted += {'\\', text[at]};
    } else if (byte(0) == '\n') {
      quoted += "\\n";
    } else if (byte(0) < 0x20 || byte(0) == 0x7F) {
      quoted += fmt::format("\\u{:04X}", byte(0));
    } else if (byte(0) == 0xC2 && byte(1) >= 0x80 && byte(1) < 0xA0) {  // C1 controls
      quoted += fmt::format("\\u{:04X}", byte(1));
      at += 1;
    } else if (byte(0) == 0xE2 && (byte(1) == 0x80 || byte(1) == 0x81) && byte(2) >= 0x80) {
      // This block has the characters without width, and those that turn the direction of text.
      quoted += fmt::format("\\u{:04X}", 0x2000 | (byte(1) & 1) << 6 | (byte(2) & 0x3F));
      at += 2;
    } else {
      quoted += text[at];
    }
  }
  return quoted + "\"";
}

}  // namespace quorate::drill

#include "proxy/cli/drill/scenario_file.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <utility>

#include "proxy/cli/drill/drill_values.h"
#include "proxy/config/parser/document.h"
#include "proxy/config/parser/nearest.h"

namespace quorate::cli {

namespace {

constexpr size_t kMaxSteps = 100;
constexpr size_t kLongestName = 200;

/// The keys of one table. Each key that is never asked for is reported as unknown at the end.
class FileTable {
 public:
  FileTable(const config::Table& table, std::string where, config::Findings& findings)
      : table_(table), where_(std::move(where)), findings_(findings) {}
  FileTable(const FileTable&) = delete;
  FileTable& operator=(const FileTable&) = delete;

  ~FileTable() {
    for (const config::Entry& entry : table_.entries) {
      if (std::ranges::find(known_, entry.key) != known_.end()) continue;
      const std::string_view near = config::nearest(entry.key, known_);
      findings_.error(entry.key_location,
                      fmt::format(R"(unknown key "{}"{}; {})", entry.key, where_,
                                  near.empty() ? fmt::format("use {}", fmt::join(known_, ", "))
                                               : fmt::format(R"(did you mean "{}"?)", near)));
    }
  }

  const config::Value* find(std::string_view key) {
    known_.push_back(key);
    const config::Entry* entry = table_.find(key);
    return entry != nullptr ? &entry->value : nullptr;
  }

  /// Returns the value's content, or null after an error.
  template <typename T>
  const T* as(const config::Value* value, std::string_view wanted) {
    if (value == nullptr) return nullptr;
    const T* content = std::get_if<T>(&value->content);
    if (content == nullptr) {
      findings_.error(value->location, fmt::format("expected {}, not {}", wanted, value->kind()));
    }
    return content;
  }

  const config::Table* table(std::string_view key) {
    return as<config::Table>(find(key), "a table");
  }

  bool flag(std::string_view key, bool otherwise = false) {
    const bool* given = as<bool>(find(key), "true or false");
    return given != nullptr ? *given : otherwise;
  }

  std::string text(const config::Value* value, size_t longest) {
    const auto* given = as<std::string>(value, "a string");
    if (given == nullptr) return {};
    if (given->empty() || given->size() > longest || given->find('\0') != std::string::npos) {
      findings_.error(value->location,
                      fmt::format("expected 1 to {} characters, without NUL", longest));
    }
    return *given;
  }

  /// Returns the elements of a list; any other value counts as a list of one.
  static std::vector<const config::Value*> elements(const config::Value* value) {
    if (value == nullptr) return {};
    if (value->array() == nullptr) return {value};
    std::vector<const config::Value*> all;
    for (const config::Value& element : *value->array()) all.push_back(&element);
    return all;
  }

  std::vector<std::string> names(const config::Value* value) {
    std::vector<std::string> all;
    for (const config::Value* one : elements(value)) all.push_back(text(one, kLongestName));
    if (value != nullptr && all.empty()) findings_.error(value->location, "the list is empty");
    return all;
  }

  /// Returns true if `into` was set. `example` is a valid value as the file has it.
  template <typename T, typename Into>
  bool parse(const config::Value* value, Parsed<T> (*parser)(std::string_view),
             std::string_view example, Into& into) {
    std::string given;
    if (example.starts_with('"')) {
      const auto* string = as<std::string>(value, fmt::format("a string such as {}", example));
      if (string == nullptr) return false;
      given = *string;
    } else {
      const auto* number = as<int64_t>(value, "a whole number");
      if (number == nullptr) return false;
      given = std::to_string(*number);
    }
    const Parsed<T> parsed = parser(given);
    if (!parsed.ok()) {
      findings_.error(value->location, parsed.error());
      return false;
    }
    into = parsed.value();
    return true;
  }

  config::Findings& findings() { return findings_; }

 private:
  const config::Table& table_;
  std::string where_;
  config::Findings& findings_;
  std::vector<std::string_view> known_;
};

drill::Hypothesis read_hypothesis(FileTable& keys) {
  drill::Hypothesis limits;
  keys.parse(keys.find("lost_writes"), parse_drill_count, "0", limits.lost_writes);
  keys.parse(keys.find("longest_pause"), parse_drill_time, R"("500ms")", limits.longest_pause);
  keys.parse(keys.find("errors"), parse_percentage, R"("0.1%")", limits.errors);
  keys.parse(keys.find("healthy_within"), parse_drill_length, R"("60s")", limits.healthy_within);
  return limits;
}

void read_hypotheses(FileTable&& keys, drill::Scenario& scenario) {
  scenario.hypothesis = read_hypothesis(keys);
  const config::Table* pools = keys.table("pool");
  if (pools == nullptr) return;
  for (const config::Entry& pool : pools->entries) {
    const auto* table = keys.as<config::Table>(&pool.value, "a table, [hypothesis.pool.NAME]");
    if (table == nullptr) continue;
    FileTable own(*table, fmt::format(" in [hypothesis.pool.{}]", pool.key), keys.findings());
    scenario.pool_hypotheses[pool.key] = read_hypothesis(own);
  }
}

void read_limits(FileTable&& keys, drill::Scenario& scenario) {
  for (const config::Value* value : FileTable::elements(keys.find("abort_if"))) {
    keys.parse(value, parse_abort_condition, R"("errors > 1%")", scenario.abort_if.emplace_back());
  }
  keys.parse(keys.find("warm_up"), parse_drill_time, R"("3s")", scenario.warm_up);
  keys.parse(keys.find("recovery"), parse_drill_length, R"("2m")", scenario.recovery);
  keys.parse(keys.find("rate"), parse_canary_rate, "200", scenario.rate);
}

/// Returns the number of targets that the step names.
int read_targets(FileTable& keys, drill::Step& step) {
  control::Fault& fault = step.fault;
  fault.backends = keys.names(keys.find("backend"));
  fault.zone = keys.text(keys.find("zone"), kLongestName);
  fault.proxies = keys.names(keys.find("proxy"));
  step.hits_leader = keys.flag("leader");
  const config::Value* cut = keys.find("cut");
  if (const auto sides = FileTable::elements(cut); sides.size() == 2) {
    fault.side_a = keys.names(sides[0]);
    fault.side_b = keys.names(sides[1]);
  } else if (cut != nullptr) {
    keys.findings().error(cut->location, R"(expected two sides, as in [["a", "b"], ["c"]])");
  }
  return !fault.backends.empty() + !fault.zone.empty() + !fault.proxies.empty() + step.hits_leader +
         (cut != nullptr);
}

/// Returns the number of kinds that the step names.
int read_fault_kind(FileTable& keys, control::Fault& fault) {
  const bool dead = keys.flag("dead");
  const bool frozen = keys.flag("frozen");
  const bool corrupt = keys.flag("corrupt");
  const bool rollback = keys.flag("rollback");
  const bool slow = keys.parse(keys.find("slow"), parse_drill_length, R"("200ms")", fault.delay);
  const bool flaky =
      keys.parse(keys.find("flaky"), parse_some_percentage, R"("10%")", fault.failing);
  keys.parse(keys.find("clients"), parse_some_percentage, R"("5%")", fault.clients);
  fault.kind = frozen     ? control::FaultKind::kFrozen
               : slow     ? control::FaultKind::kSlow
               : flaky    ? control::FaultKind::kFlaky
               : corrupt  ? control::FaultKind::kCorrupt
               : rollback ? control::FaultKind::kRollback
                          : control::FaultKind::kDead;
  return dead + frozen + slow + flaky + corrupt + rollback;
}

/// Returns what is wrong with the step as a whole, or an empty string.
std::string read_step(FileTable&& keys, drill::Step& step) {
  constexpr size_t kLongestCommand = 4096;
  const int targets = read_targets(keys, step);
  const int kinds = read_fault_kind(keys, step.fault);
  const config::Value* length = keys.find("for");
  const config::Value* pause = keys.find("pause");
  const config::Value* timeout = keys.find("timeout");
  step.fault.length = drill::kDefaultFaultLength;
  keys.parse(length, parse_drill_length, R"("60s")", step.fault.length);
  keys.parse(pause, parse_drill_length, R"("10s")", step.fault.length);
  keys.parse(timeout, parse_drill_length, R"("30s")", step.timeout);
  step.name = keys.text(keys.find("name"), kLongestName);
  step.run = keys.text(keys.find("run"), kLongestCommand);
  step.undo = keys.text(keys.find("undo"), kLongestCommand);
  step.waits_until_healthy = keys.flag("wait_until_healthy", true);
  step.kind = pause != nullptr   ? drill::Step::Kind::kPause
              : step.run.empty() ? drill::Step::Kind::kFault
                                 : drill::Step::Kind::kCommand;

  if (step.run.empty() && (!step.undo.empty() || !step.name.empty() || timeout != nullptr)) {
    return "undo, name and timeout need run";
  }
  if (pause != nullptr) {
    const bool has_more = targets + kinds > 0 || length != nullptr || !step.run.empty();
    return has_more ? "a pause is a step of its own" : "";
  }
  if (targets > 1) return "a step has only one of backend, zone, proxy, leader and cut";
  if (targets == 0 && (step.run.empty() || kinds > 0)) {
    return "this step needs one of backend, zone, proxy, leader and cut; or only run, or pause";
  }
  if (kinds > 1) return "a step has only one of dead, frozen, slow, flaky, corrupt and rollback";
  if (kinds > 0 && !step.fault.side_a.empty()) return "a cut is not dead, frozen, slow or flaky";
  return step_problem(step).value_or("");
}

void read_steps(FileTable& keys, drill::Scenario& scenario) {
  for (const config::Value* value : FileTable::elements(keys.find("step"))) {
    const auto* table = keys.as<config::Table>(value, "a table, [[step]]");
    if (table == nullptr) continue;
    const std::string problem =
        read_step({*table, " in [[step]]", keys.findings()}, scenario.steps.emplace_back());
    if (!problem.empty()) keys.findings().error(value->location, problem);
    if (scenario.steps.size() == kMaxSteps + 1) {
      keys.findings().error(value->location,
                            fmt::format("a drill has at most {} steps", kMaxSteps));
    }
  }
  const auto pauses =
      std::ranges::count(scenario.steps, drill::Step::Kind::kPause, &drill::Step::kind);
  if (static_cast<size_t>(pauses) == scenario.steps.size()) {
    keys.findings().error({}, "the file has no [[step]] with a fault or a command");
  }
}

}  // namespace

base::Result<drill::Scenario, std::vector<config::Diagnostic>> read_scenario(
    std::string_view text, std::string_view file_name) {
  config::Findings findings(text, file_name);
  const auto document = config::parse_document(text);
  for (const auto& error : document ? document.value().repetitions : document.error()) {
    findings.error(error.location, error.message);
  }
  drill::Scenario scenario;
  if (document) {
    FileTable keys(document.value().table, "", findings);
    scenario.title = keys.text(keys.find("title"), kLongestName);
    scenario.kind = keys.text(keys.find("kind"), kLongestName);
    if (const config::Table* table = keys.table("hypothesis")) {
      read_hypotheses({*table, " in [hypothesis]", findings}, scenario);
    }
    if (const config::Table* table = keys.table("limits")) {
      read_limits({*table, " in [limits]", findings}, scenario);
    }
    read_steps(keys, scenario);
  }
  if (findings.has_errors()) return base::Failure{findings.take()};
  return scenario;
}

}  // namespace quorate::cli

// Table: prints rows aligned under a heading, or separated by tabs without a heading.
#pragma once

#include <iosfwd>
#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "proxy/cli/output_form.h"

namespace quorate::cli {

class Table {
 public:
  explicit Table(std::vector<std::string> heading) : heading_(std::move(heading)) {}
  void add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
  /// REQUIRES: not kJson.
  void write(OutputForm form, std::ostream& out) const;

 private:
  std::vector<std::string> heading_;
  std::vector<std::vector<std::string>> rows_;
};

/// Prints `json` for kJson, and otherwise `table`. Both hold the same data.
void write(const Table& table, const nlohmann::ordered_json& json, OutputForm form,
           std::ostream& out);

}  // namespace quorate::cli

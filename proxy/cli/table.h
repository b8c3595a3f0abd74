// Table: prints rows aligned under a heading, or separated by tabs without a heading.
#pragma once

#include <cstdint>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "proxy/cli/output_form.h"
#include "proxy/common/json_fields.h"

namespace quorate::cli {

struct Table {
  using Row = std::vector<std::string>;

  explicit Table(Row titles) : heading(std::move(titles)) {}
  void add(Row row) { rows.push_back(std::move(row)); }
  /// REQUIRES: not kJson.
  void write(OutputForm form, std::ostream& out) const;
  /// Prints an empty line and then the table, or nothing if it has no rows.
  void write_section(std::ostream& out, OutputForm form = OutputForm::kTable) const;

  Row heading;
  std::vector<Row> rows;
};

/// Prints `rows` for kJson, and otherwise `table`. Both hold the same data.
template <class Row>
void write(const Table& table, const std::vector<Row>& rows, OutputForm form, std::ostream& out) {
  if (form != OutputForm::kJson) return table.write(form, out);
  out << common::write_json(rows, 2) << "\n";
}

/// These two return the text of a cell: "-" for a value that is empty or missing.
inline std::string cell_of(const std::string& text) { return text.empty() ? "-" : text; }
inline std::string cell_of(std::optional<uint64_t> number) {
  return number ? std::to_string(*number) : "-";
}

}  // namespace quorate::cli

#include "proxy/cli/table.h"

#include <algorithm>
#include <ostream>

namespace quorate::cli {

void Table::write(OutputForm form, std::ostream& out) const {
  std::vector<size_t> widths(heading.size(), 0);
  const auto measure = [&widths](const Row& row) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  };
  measure(heading);
  for (const auto& row : rows) measure(row);
  const auto write_row = [&](const Row& row) {
    for (size_t i = 0; i < row.size(); ++i) {
      out << row[i];
      if (i + 1 == row.size()) break;
      if (form == OutputForm::kLines) {
        out << '\t';
      } else {
        out << std::string(widths[i] - row[i].size() + 2, ' ');
      }
    }
    out << '\n';
  };
  if (form == OutputForm::kTable) write_row(heading);
  for (const auto& row : rows) write_row(row);
}

void Table::write_section(std::ostream& out, OutputForm form) const {
  if (rows.empty()) return;
  out << "\n";
  write(form, out);
}

}  // namespace quorate::cli

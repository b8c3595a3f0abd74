#include "proxy/cli/drill/report_output.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <ostream>
#include <set>

#include "consensus/base/limits.h"
#include "proxy/cli/output_form.h"
#include "proxy/config/substitution.h"
#include "proxy/drill/report/report.h"

namespace quorate::cli {

namespace {

std::string report_stem(const std::string& folder, uint64_t number) {
  return (std::filesystem::path(folder) / fmt::format("drill-{}", number)).lexically_normal();
}

/// The folder may have a report with this number from another fleet, or from an endpoint.
std::string unused_stem(const std::string& wanted) {
  std::string stem = wanted;
  for (int copy = 2; ::access((stem + ".json").c_str(), F_OK) == 0; ++copy) {
    stem = fmt::format("{}-{}", wanted, copy);
  }
  return stem;
}

/// Returns the numbers of the reports in `folder`, highest first.
std::set<uint32_t, std::greater<>> report_numbers(const std::string& folder) {
  constexpr std::string_view kStem = "drill-";
  std::set<uint32_t, std::greater<>> numbers;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (!name.starts_with(kStem)) continue;
    uint32_t number = 0;
    const auto read = std::from_chars(&name[kStem.size()], name.data() + name.size(), number);
    if (read.ec == std::errc() && std::string_view(read.ptr) == ".json") numbers.insert(number);
  }
  return numbers;
}

bool names_file(const std::string& option) { return !option.empty() && option != kStandardStream; }

std::string write_problem(const std::string& path) {
  return fmt::format("cannot write to {}: {}", path, std::strerror(errno));
}

}  // namespace

std::optional<std::string> prepare_report_files(const DrillOptions& options) {
  if (options.folder != kStandardStream) {
    std::error_code error;
    std::filesystem::create_directories(options.folder, error);
    if (error) return fmt::format("--out {}: {}", options.folder, error.message());
    if (::access(options.folder.c_str(), W_OK) != 0) {
      return write_problem(options.folder) + "; name another folder with --out, or use --out -";
    }
  }
  for (const std::string& file : {options.junit_file, options.markdown_file}) {
    if (!names_file(file) || ::access(file.c_str(), W_OK) == 0) continue;
    const std::filesystem::path folder = std::filesystem::path(file).parent_path() / ".";
    if (errno != ENOENT || ::access(folder.c_str(), W_OK) != 0) return write_problem(file);
  }
  return std::nullopt;
}

bool write_report_files(const DrillOptions& options, uint64_t number, const std::string& report,
                        std::vector<std::string>& written, std::ostream& err) {
  bool succeeded = true;
  const auto write = [&](const std::string& path, const std::string& text) {
    std::ofstream file(path, std::ios::binary);
    file << text;
    file.close();
    if (file) return written.push_back(path);
    err << "quorate: " << write_problem(path) << "\n";
    succeeded = false;
  };
  if (options.folder != kStandardStream) {
    const std::string stem = unused_stem(report_stem(options.folder, number));
    write(stem + ".html", drill::report_page(report));
    write(stem + ".json", report);
  }
  if (names_file(options.junit_file)) write(options.junit_file, drill::render_junit(report));
  if (names_file(options.markdown_file))
    write(options.markdown_file, drill::render_markdown(report));
  return succeeded;
}

bool prints_report(const DrillOptions& options) {
  return options.folder == kStandardStream || options.junit_file == kStandardStream ||
         options.markdown_file == kStandardStream;
}

std::string printed_report(const DrillOptions& options, const std::string& report) {
  if (options.junit_file == kStandardStream) return drill::render_junit(report);
  if (options.markdown_file == kStandardStream) return drill::render_markdown(report);
  return report + "\n";
}

uint64_t highest_report_in(const std::string& folder) {
  const auto numbers = report_numbers(folder);
  return numbers.empty() ? 0 : *numbers.begin();
}

std::string last_report_in(const std::string& folder, const std::string& kind) {
  for (const uint32_t number : report_numbers(folder)) {
    const auto text =
        config::read_file(report_stem(folder, number) + ".json", limits::kMaxReportBytes);
    const auto heading = text.ok() ? drill::read_summary(text.value()) : std::nullopt;
    if (heading && heading->kind == kind && heading->is_judged()) {
      return text.value();
    }
  }
  return {};
}

}  // namespace quorate::cli

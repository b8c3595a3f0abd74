#include "proxy/config/sources.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "backends/tls/profile.h"
#include "proxy/config/parser/document.h"

namespace quorate::config {

namespace {

base::Result<PemFile, std::string> read_source(const std::string& path, bool is_pem,
                                               const Environment& environment) {
  if (is_pem) return environment.pem_file(path);
  auto content = environment.file(path);
  if (!content) return base::Failure{content.error()};
  return PemFile{std::move(content).value()};
}

}  // namespace

LoadResult load_and_record(const std::string& path, Sources& sources) {
  auto text = read_file(path, kLargestDocument);
  if (!text) return unreadable_file(path, text.error());
  sources = {.file_name = path, .text = std::move(text).value()};
  return load_sources(sources, process_environment());
}

LoadResult load_sources(Sources& sources, const Environment& environment) {
  SourceFiles used;
  const auto read = [&](const std::string& path,
                        bool is_pem) -> base::Result<PemFile, std::string> {
    if (const auto known = sources.files.find(path); known != sources.files.end()) {
      if (!known->second.error.empty()) return base::Failure{known->second.error};
      return PemFile{used.insert(*known).first->second.content};
    }
    auto file = read_source(path, is_pem, environment);
    // If the file changes between two reads, the older content makes a renewal follow.
    if (file) used.emplace(path, SourceFile{.content = file.value().content, .is_pem = is_pem});
    return file;
  };
  Environment recording = environment;
  recording.pem_file = [&](const std::string& path) { return read(path, true); };
  recording.file = [&](const std::string& path) -> base::Result<std::string, std::string> {
    const auto file = read(path, false);
    if (!file) return base::Failure{file.error()};
    return file.value().content;
  };
  for (const TlsSettings& profile : sources.settings.tls) {
    recording.running_profiles.insert(profile.loaded.profile->fingerprint());
  }
  LoadResult loaded = load(sources.text, sources.file_name, recording);
  if (loaded) {
    sources.files = std::move(used);
    sources.settings = loaded.value().settings;
  }
  return loaded;
}

SourceFiles read_again(SourceFiles files) {
  const Environment environment = process_environment();
  for (auto& [path, file] : files) {
    std::error_code ignored;
    if (std::filesystem::is_other(path, ignored)) continue;
    const auto fresh = read_source(path, file.is_pem, environment);
    if (!fresh) {
      file.error = fresh.error();
    } else if (fresh.value().content != file.content) {
      file.content = fresh.value().content;
      if (file.content.find_first_not_of(" \t\r\n") == std::string::npos)
        file.error = "it is empty";
    }
  }
  return files;
}

}  // namespace quorate::config

#include "proxy/process/renewal/sources.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "backends/tls/profile.h"
#include "proxy/config/parser/document.h"

namespace quorate::process {

namespace {

base::Result<config::PemFile, std::string> read_source(const std::string& path, bool is_pem,
                                                       const config::Environment& environment) {
  if (is_pem) return environment.pem_file(path);
  auto content = environment.file(path);
  if (!content) return base::Failure{content.error()};
  return config::PemFile{std::move(content).value()};
}

}  // namespace

config::LoadResult load_and_record(const std::string& path, ConfigSources& sources) {
  auto text = config::read_file(path, config::kLargestDocument);
  if (!text) return config::unreadable_file(path, text.error());
  sources = {.file_name = path, .text = std::move(text).value()};
  return load_sources(sources, config::process_environment());
}

config::LoadResult load_sources(ConfigSources& sources, const config::Environment& environment) {
  SourceFiles used;
  const auto read = [&](const std::string& path,
                        bool is_pem) -> base::Result<config::PemFile, std::string> {
    if (const auto known = sources.files.find(path); known != sources.files.end()) {
      if (!known->second.error.empty()) return base::Failure{known->second.error};
      return config::PemFile{used.insert(*known).first->second.content};
    }
    auto file = read_source(path, is_pem, environment);
    // If the file changes between two reads, the older content makes a renewal follow.
    if (file) used.emplace(path, SourceFile{.content = file.value().content, .is_pem = is_pem});
    return file;
  };
  config::Environment recording = environment;
  recording.pem_file = [&](const std::string& path) { return read(path, true); };
  recording.file = [&](const std::string& path) -> base::Result<std::string, std::string> {
    const auto file = read(path, false);
    if (!file) return base::Failure{file.error()};
    return file.value().content;
  };
  for (const config::TlsSettings& profile : sources.settings.tls) {
    recording.running_profiles.insert(profile.loaded.profile->fingerprint());
  }
  config::LoadResult loaded = config::load(sources.text, sources.file_name, recording);
  if (loaded) {
    sources.files = std::move(used);
    sources.settings = loaded.value().settings;
  }
  return loaded;
}

SourceFiles read_again(SourceFiles files) {
  const config::Environment environment = config::process_environment();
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

}  // namespace quorate::process

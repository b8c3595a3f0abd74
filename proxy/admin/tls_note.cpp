#include "proxy/admin/tls_note.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <filesystem>
#include <memory>
#include <sstream>
#include <system_error>

#include "backends/tls/profile.h"
#include "consensus/base/assert.h"
#include "proxy/admin/token.h"
#include "proxy/config/tls_profiles.h"

namespace quorate::admin {

namespace {

std::string own_certificate_as_pem(const tls::Profile& profile) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  ASSERT(out && PEM_write_bio_X509(out.get(), SSL_CTX_get0_certificate(profile.context())) == 1);
  char* bytes = nullptr;
  const long size = BIO_get_mem_data(out.get(), &bytes);
  return {bytes, static_cast<size_t>(size)};
}

}  // namespace

config::TlsSettings tls_of_admin(const config::Settings& settings, const std::string& config_file) {
  const config::TlsSettings* found = config::find_profile(settings, settings.admin.tls.name);
  ASSERT(found != nullptr);
  config::TlsSettings profile = *found;
  if (profile.key.empty()) profile.key = profile.certificate;
  std::error_code ignored;
  const std::filesystem::path folder =
      std::filesystem::absolute(config_file, ignored).parent_path();
  for (std::string* path : {&profile.certificate, &profile.key, &profile.ca}) {
    if (!path->empty()) *path = folder / *path;
  }
  return profile;
}

std::optional<std::string> leave_tls_note(uint16_t port, const config::Settings& settings,
                                          const std::string& config_file) {
  if (!settings.admin.tls) return write_note(port, {});
  const config::TlsSettings files = tls_of_admin(settings, config_file);
  const bool needs_client = files.clients == tls::Clients::kRequired;
  return write_note(port, settings.admin.listen->host + "\n" +
                              (needs_client ? files.certificate + "\n" + files.key : "\n") + "\n" +
                              own_certificate_as_pem(*settings.admin.tls.profile));
}

std::optional<TlsNote> find_tls_note(uint16_t port) {
  std::istringstream text(read_note(port));
  TlsNote note;
  for (std::string* line : {&note.host, &note.certificate, &note.key}) std::getline(text, *line);
  if (!std::getline(text, note.served, '\0')) return std::nullopt;
  return note;
}

}  // namespace quorate::admin

#include "backends/tls/profile.h"

#include <glob.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "backends/tls/chain.h"
#include "backends/tls/ciphers.h"
#include "backends/tls/handshake.h"
#include "backends/tls/owned.h"
#include "backends/tls/self_test.h"
#include "backends/tls/tickets.h"
#include "consensus/base/format.h"
#include "consensus/base/hex.h"

namespace quorate::tls {

namespace {

using OwnedX509 = Owned<X509, X509_free>;

constexpr int kLongestChain = 8;
/// A listener names its CAs to the clients, unless they would make each handshake large.
constexpr size_t kMaxNamedAuthorities = 16;

Owned<BIO, BIO_free> reader_of(const std::string& text) {
  return Owned<BIO, BIO_free>(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string openssl_says() {
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason != nullptr ? reason : "unknown error";
}

/// Gives OpenSSL the password, so that it never asks at the terminal.
int give_password(char* out, int room, int, void* password) {
  const auto* text = static_cast<const std::string*>(password);
  if (text == nullptr || text->empty() || text->size() > static_cast<size_t>(room)) return -1;
  std::ranges::copy(*text, out);
  return static_cast<int>(text->size());
}

/// Returns no certificate if it adds a mistake.
std::vector<OwnedX509> read_certificates(const std::string& pem, std::string_view key,
                                         std::vector<Mistake>& mistakes) {
  std::vector<OwnedX509> found;
  const auto reader = reader_of(pem);
  ERR_clear_error();
  while (X509* one = PEM_read_bio_X509(reader.get(), nullptr, &give_password, nullptr)) {
    found.emplace_back(one);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
    mistakes.push_back({key, "certificate " + std::to_string(found.size() + 1) +
                                 " of this file is damaged (" + openssl_says() + ")"});
    return {};
  }
  if (found.empty()) {
    mistakes.push_back({key, "this file has no certificate in PEM format (BEGIN CERTIFICATE)"});
  }
  return found;
}

Mistake unreadable_key(const Material& material) {
  if (!material.key.contains("ENCRYPTED")) {
    return {"key", "this file has no private key in PEM format (BEGIN PRIVATE KEY)"};
  }
  if (material.key_password.empty()) return {"key", "this key is encrypted: set key_password"};
  return {"key_password", "this password does not open the key"};
}

/// Debian has such a folder. Red Hat has only the file.
bool has_folder_of_cas() {
  glob_t found{};
  const std::string pattern = std::string(X509_get_default_cert_dir()) + "/*.0";
  const bool has_any = ::glob(pattern.c_str(), GLOB_NOSORT, nullptr, &found) == 0;
  ::globfree(&found);
  return has_any;
}

std::string sha256_text(const std::string& bytes) {
  uint8_t digest[32];
  EVP_Digest(bytes.data(), bytes.size(), digest, nullptr, EVP_sha256(), nullptr);
  return base::hex_of(digest);
}

/// Returns an empty string for a certificate that is valid at `now`.
std::string why_out_of_date(const Certificate& certificate, std::chrono::sys_seconds now) {
  const std::string named = "the certificate \"" + certificate.subject + '"';
  if (now > certificate.not_after)
    return named + " expired on " + base::format_date(certificate.not_after);
  if (now >= certificate.not_before) return {};
  return named + " is not valid before " + base::format_date(certificate.not_before);
}

}  // namespace

base::Result<std::shared_ptr<const Profile>, std::vector<Mistake>> Profile::make(
    const Material& material) {
  static const auto failure = self_test([](const Material& tested) {
    auto made = make_untested(tested);
    return made ? std::move(made).value() : nullptr;
  });
  if (!failure) return make_untested(material);
  return base::Failure{std::vector<Mistake>{
      {"ciphers", std::string("TLS is refused, because quorate's self-test fails with ") +
                      OpenSSL_version(OPENSSL_VERSION) + ": " + *failure +
                      ". Use another release of OpenSSL or of quorate"}}};
}

base::Result<std::shared_ptr<const Profile>, std::vector<Mistake>> Profile::make_untested(
    const Material& material) {
  const std::shared_ptr<Profile> profile(new Profile);
  SSL_CTX* const context = profile->context_ = SSL_CTX_new(TLS_method());
  ASSERT(context != nullptr);
  SSL_CTX_set_min_proto_version(
      context, material.min_version == Version::k13 ? TLS1_3_VERSION : TLS1_2_VERSION);
  SSL_CTX_set_max_proto_version(context, TLS1_3_VERSION);
  SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                   SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_verify_depth(context, kLongestChain);
  refuse_slow_groups(context);
  use_tickets(context);
  Handshake::observe(context);

  std::vector<Mistake> mistakes;
  if (auto why = choose_ciphers(context, material.ciphers)) {
    mistakes.push_back({"ciphers", std::move(*why)});
  }
  profile->use_certificate(material, mistakes);
  profile->use_authorities(material, mistakes);
  ERR_clear_error();
  if (!mistakes.empty()) return base::Failure{std::move(mistakes)};

  profile->fingerprint_ = sha256_text(material.certificate + '\0' + material.ca);
  // A ticket counts only where the client would be accepted again.
  profile->ticket_scope_ =
      sha256_text(material.name + '\0' + static_cast<char>(material.clients) + material.ca)
          .substr(0, SSL_MAX_SID_CTX_LENGTH - 1);
  profile->options_ = {.name = material.name,
                       .clients = material.clients,
                       .min_version = material.min_version,
                       .ciphers = material.ciphers,
                       .server_name = material.server_name,
                       .verify = material.verify,
                       .user_from = material.user_from};
  return std::shared_ptr<const Profile>(profile);
}

Profile::~Profile() { SSL_CTX_free(context_); }

void Profile::use_certificate(const Material& material, std::vector<Mistake>& mistakes) {
  if (material.certificate.empty() && material.key.empty()) return;
  const auto chain = read_certificates(material.certificate, "certificate", mistakes);
  const Owned<EVP_PKEY, EVP_PKEY_free> key(
      PEM_read_bio_PrivateKey(reader_of(material.key).get(), nullptr, &give_password,
                              const_cast<std::string*>(&material.key_password)));
  if (key == nullptr) mistakes.push_back(unreadable_key(material));
  if (key == nullptr || chain.empty()) return;
  for (const OwnedX509& one : chain) chain_.push_back(Certificate::of(*one));
  if (X509_check_private_key(chain.front().get(), key.get()) != 1) {
    mistakes.push_back({"key", "this key does not fit the certificate \"" + chain_.front().subject +
                                   (chain.size() > 1 ? "\", the first of its file" : "\"")});
    return;
  }
  bool is_usable = SSL_CTX_use_certificate(context_, chain.front().get()) == 1 &&
                   SSL_CTX_use_PrivateKey(context_, key.get()) == 1;
  for (size_t i = 1; i < chain.size() && is_usable; ++i) {
    is_usable = SSL_CTX_add1_chain_cert(context_, chain[i].get()) == 1;
  }
  if (!is_usable) {
    mistakes.push_back({"certificate", "OpenSSL refuses this certificate: " + openssl_says()});
  }
}

void Profile::use_authorities(const Material& material, std::vector<Mistake>& mistakes) {
  if (material.ca.empty()) {
    // OpenSSL reads a CA from the folder when it is needed. The file of all CAs takes megabytes.
    SSL_CTX_set_default_verify_dir(context_);
    if (std::getenv(X509_get_default_cert_file_env()) != nullptr || !has_folder_of_cas()) {
      SSL_CTX_set_default_verify_file(context_);
    }
    return;
  }
  X509_STORE* const store = SSL_CTX_get_cert_store(context_);
  // An intermediate in `ca` is trusted without its root.
  X509_STORE_set_flags(
      store, X509_V_FLAG_PARTIAL_CHAIN | (material.is_pinned ? X509_V_FLAG_NO_CHECK_TIME : 0));
  const auto trusted = read_certificates(material.ca, "ca", mistakes);
  for (const OwnedX509& one : trusted) {
    X509_STORE_add_cert(store, one.get());
    if (trusted.size() <= kMaxNamedAuthorities) SSL_CTX_add_client_CA(context_, one.get());
    authorities_.push_back(Certificate::of(*one));
  }
}

std::vector<Mistake> Profile::mistakes_at(std::chrono::sys_seconds now) const {
  std::vector<Mistake> mistakes;
  for (const Certificate& one : certification_path(chain_, authorities_, now)) {
    if (std::string why = why_out_of_date(one, now); !why.empty()) {
      mistakes.push_back({"certificate", std::move(why)});
    }
  }
  const auto is_valid = [now](const Certificate& one) { return why_out_of_date(one, now).empty(); };
  if (!authorities_.empty() && std::ranges::none_of(authorities_, is_valid)) {
    mistakes.push_back({"ca", why_out_of_date(authorities_.front(), now)});
  }
  return mistakes;
}

bool Profile::covers(const std::string& host) const {
  X509* const own = SSL_CTX_get0_certificate(context_);
  if (own == nullptr) return false;
  constexpr int kNoAddress = -2;
  const int as_address = X509_check_ip_asc(own, host.c_str(), 0);
  if (as_address != kNoAddress) return as_address == 1;
  return X509_check_host(own, host.data(), host.size(), X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS,
                         nullptr) == 1;
}

std::optional<std::string> Profile::why_untrusted(bool as_server) const {
  X509* const own = SSL_CTX_get0_certificate(context_);
  if (own == nullptr) return "the profile has no certificate";
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context_, &intermediates);
  const Owned<X509_STORE_CTX, X509_STORE_CTX_free> check(X509_STORE_CTX_new());
  X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context_), own, intermediates);
  X509_STORE_CTX_set_default(check.get(), as_server ? "ssl_server" : "ssl_client");
  if (X509_cmp_current_time(X509_get0_notAfter(own)) < 0) {  // mistakes_at() reports that
    X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  }
  const bool is_trusted = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  if (is_trusted) return std::nullopt;
  return X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get()));
}

}  // namespace quorate::tls

#include "backends/tls/tickets.h"

#include <openssl/core_names.h>
#include <openssl/params.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>
#include <span>

#include "backends/tls/certificate.h"
#include "consensus/base/assert.h"

namespace quorate::tls {

namespace {

void fill_randomly(std::span<uint8_t> bytes) {
  ASSERT(RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) == 1);
}

/// See SSL_CTX_set_tlsext_ticket_key_evp_cb(3).
int prepare_ticket(SSL* ssl, uint8_t* name, uint8_t* iv, EVP_CIPHER_CTX* cipher, EVP_MAC_CTX* mac,
                   int seals) {
  static auto* const keys = new TicketKeys;  // never destroyed: a thread may outlive main()
  static const EVP_CIPHER* const algorithm = EVP_CIPHER_fetch(nullptr, "AES-256-CBC", nullptr);
  const auto now = std::chrono::steady_clock::now();
  TicketKeys::Name wanted{};
  if (seals == 0) std::memcpy(wanted.data(), name, wanted.size());
  const auto key = seals != 0 ? keys->current(now) : keys->find(wanted, now);
  if (!key) return 0;
  if (seals != 0) {
    std::ranges::copy(key->name, name);
    fill_randomly({iv, 16});
  }
  char digest[] = "SHA256";
  const OSSL_PARAM options[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
                                OSSL_PARAM_END};
  if (EVP_CipherInit_ex2(cipher, algorithm, key->cipher_key.data(), iv, seals, nullptr) != 1 ||
      EVP_MAC_init(mac, key->mac_key.data(), key->mac_key.size(), options) != 1) {
    return -1;
  }
  // A client of TLS 1.3 uses a ticket only once, so it needs the next one.
  const bool renews =
      SSL_version(ssl) == TLS1_3_VERSION || now - key->made >= TicketKeys::kRotation;
  return seals == 0 && renews ? 2 : 1;
}

/// A resumed handshake verifies no certificate. So a ticket says when the first certificate of the
/// client's chain ends. The later tickets of the client inherit that time.
int note_end_of_chain(SSL* ssl, void*) {
  const STACK_OF(X509)* chain = SSL_get0_verified_chain(ssl);
  if (SSL_session_reused(ssl) == 1 || SSL_get0_peer_certificate(ssl) == nullptr) return 1;
  auto end = std::chrono::sys_seconds::max();
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    end = std::min(end, end_of(*sk_X509_value(chain, i)));
  }
  return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &end, sizeof end);
}

bool has_valid_chain(SSL_SESSION* session) {
  void* noted = nullptr;
  size_t size = 0;
  std::chrono::sys_seconds end;
  if (SSL_SESSION_get0_ticket_appdata(session, &noted, &size) != 1 || size != sizeof end) {
    return false;
  }
  std::memcpy(&end, noted, sizeof end);
  return std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()) < end;
}

SSL_TICKET_RETURN judge_ticket(SSL*, SSL_SESSION* session, const uint8_t*, size_t,
                               SSL_TICKET_STATUS status, void*) {
  if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) {
    return SSL_TICKET_RETURN_IGNORE_RENEW;
  }
  if (SSL_SESSION_get0_peer(session) != nullptr && !has_valid_chain(session)) {
    return SSL_TICKET_RETURN_IGNORE_RENEW;
  }
  return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

}  // namespace

TicketKeys::Key::~Key() {
  OPENSSL_cleanse(cipher_key.data(), cipher_key.size());
  OPENSSL_cleanse(mac_key.data(), mac_key.size());
}

TicketKeys::Key TicketKeys::current(Time now) {
  const std::lock_guard lock(mutex_);
  forget_old(now);
  if (keys_.empty() || now - keys_.back().made >= kRotation) {
    Key& key = keys_.emplace_back();
    fill_randomly(key.name);
    fill_randomly(key.cipher_key);
    fill_randomly(key.mac_key);
    key.made = now;
  }
  return keys_.back();
}

std::optional<TicketKeys::Key> TicketKeys::find(const Name& name, Time now) {
  const std::lock_guard lock(mutex_);
  forget_old(now);
  const auto found = std::ranges::find(keys_, name, &Key::name);
  if (found == keys_.end()) return std::nullopt;
  return *found;
}

void TicketKeys::forget_old(Time now) {
  while (!keys_.empty() && now - keys_.front().made >= kRotation + kTicketLife) keys_.pop_front();
}

void use_tickets(SSL_CTX* context) {
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 1);
  SSL_CTX_set_timeout(context, std::chrono::seconds(TicketKeys::kTicketLife).count());
  SSL_CTX_set_tlsext_ticket_key_evp_cb(context, &prepare_ticket);
  SSL_CTX_set_session_ticket_cb(context, &note_end_of_chain, &judge_ticket, nullptr);
}

}  // namespace quorate::tls

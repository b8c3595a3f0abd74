#include "backends/tls/handshake.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/kdf.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "backends/tls/ciphers.h"
#include "backends/tls/profile.h"
#include "consensus/base/assert.h"
#include "consensus/base/error.h"
#include "consensus/base/release.h"

namespace quorate::tls {

namespace {

/// OpenSSL reserves the memory that a message announces. This bounds a client's hello and chain.
constexpr size_t kLongestClientMessage = 32768;

Handshake& handshake_of(const SSL* ssl) { return *static_cast<Handshake*>(SSL_get_app_data(ssl)); }

/// Makes the keys of TLS 1.2 from the master secret (RFC 5246, 6.3).
bool expand_master_secret(const SSL* ssl, Suite suite, KeyState& client, KeyState& server) {
  constexpr std::string_view kLabel = "key expansion";
  constexpr size_t kRandom = SSL3_RANDOM_SIZE;
  std::array<uint8_t, kLabel.size() + 2 * kRandom> seed;
  std::ranges::copy(kLabel, seed.begin());
  SSL_get_server_random(ssl, &seed[kLabel.size()], kRandom);
  SSL_get_client_random(ssl, &seed[kLabel.size() + kRandom], kRandom);
  uint8_t master[SSL_MAX_MASTER_KEY_LENGTH];
  const size_t master_size =
      SSL_SESSION_get_master_key(SSL_get_session(ssl), master, sizeof master);
  const OSSL_PARAM inputs[] = {
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, const_cast<char*>(suite.hash_name()),
                                       0),
      OSSL_PARAM_octet_string(OSSL_KDF_PARAM_SECRET, master, master_size),
      OSSL_PARAM_octet_string(OSSL_KDF_PARAM_SEED, seed.data(), seed.size()), OSSL_PARAM_END};
  static EVP_KDF* const function = EVP_KDF_fetch(nullptr, OSSL_KDF_NAME_TLS1_PRF, nullptr);
  const Owned<EVP_KDF_CTX, EVP_KDF_CTX_free> context(EVP_KDF_CTX_new(function));
  uint8_t block[2 * (32 + kNonceBytes)] = {};
  const bool is_made = master_size == sizeof master &&
                       EVP_KDF_derive(context.get(), block, sizeof block, inputs) == 1;
  const size_t key = suite.key_bytes();
  const size_t iv = kNonceBytes - suite.sent_nonce_bytes();
  std::memcpy(client.secret.data(), block, key);
  std::memcpy(server.secret.data(), block + key, key);
  std::memcpy(&client.secret[KeyState::kIvOffset], block + 2 * key, iv);
  std::memcpy(&server.secret[KeyState::kIvOffset], block + 2 * key + iv, iv);
  OPENSSL_cleanse(block, sizeof block);
  OPENSSL_cleanse(master, sizeof master);
  return is_made;
}

Failure failure_of_verification(long result, const std::string& server_name) {
  switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return {Reason::kExpired, "the certificate of the other end has expired"};
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return {Reason::kExpired, "the certificate of the other end is not valid yet"};
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return {Reason::kWrongName, "the certificate of the other end lacks the name " + server_name};
    default:
      return {Reason::kUntrusted,
              base::text_of(base::ErrorKind::kUntrusted, {X509_verify_cert_error_string(result)})};
  }
}

}  // namespace

Handshake::Handshake(const Choice& choice, Party party) : profile_(choice.profile), party_(party) {
  ASSERT(profile_ != nullptr);
  keys_.is_server = true;
}

Handshake::Handshake(const Choice& choice, Party party, std::string_view host)
    : profile_(choice.profile), party_(party) {
  ASSERT(profile_ != nullptr);
  server_name_ = profile_->options().server_name;
  if (server_name_.empty()) server_name_ = choice.resolved_from;
  if (server_name_.empty()) server_name_ = host;
  if (server_name_.ends_with('.')) server_name_.pop_back();
  if (server_name_.empty()) server_name_ = "localhost";
}

bool Handshake::can_step() const {
  return record_size(input_) <= input_.size() || (!keys_.is_server && !has_begun());
}

Handshake::Outcome Handshake::step() {
  ERR_clear_error();
  if (!admit_records() || (!has_begun() && !begin())) return Outcome::kFailed;
  const int result = SSL_do_handshake(ssl_.get());
  input_.erase(0, read_);
  if (input_.empty()) base::release(input_);
  admitted_ = read_ = 0;
  if (result == 1) return collect_keys() ? Outcome::kDone : Outcome::kFailed;
  if (SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ) return Outcome::kGoesOn;
  failure_ = openssl_failure();
  ERR_clear_error();
  return Outcome::kFailed;
}

bool Handshake::admit_records() {
  if (record_size(input_) == 0) {
    return has_begun() && SSL_get_state(ssl_.get()) != TLS_ST_CW_CLNT_HELLO
               ? fail(Reason::kBadRecord, "a record has an invalid header")
               : fail(Reason::kNotTls, "the other end does not speak TLS");
  }
  // Unless TLS 1.2 was chosen, each unencrypted handshake record of a client is a part of a hello.
  const bool expects_hello =
      keys_.is_server && (!has_begun() || SSL_version(ssl_.get()) == TLS1_3_VERSION);
  std::string_view rest = input_;
  for (size_t size; (size = record_size(rest)) != 0 && size <= rest.size();
       rest.remove_prefix(size)) {
    if (expects_hello && static_cast<RecordType>(rest.front()) == RecordType::kHandshake &&
        !admit_hello(rest.substr(kHeaderBytes, size - kHeaderBytes))) {
      return fail(Reason::kProtocol, "the client's hello has a wrong size");
    }
  }
  admitted_ = input_.size() - rest.size();
  return true;
}

bool Handshake::admit_hello(std::string_view body) {
  if (hello_left_ == 0 && body.size() >= 4) {
    hello_left_ = 4 + message_length(reinterpret_cast<const uint8_t*>(body.data()));
  }
  if (body.size() > hello_left_ || hello_left_ > kLongestClientMessage) return false;
  hello_left_ -= body.size();
  return true;
}

bool Handshake::begin() {
  const Material& options = profile_->options();
  const bool is_mutual = party_ == Party::kMember;
  const Clients clients = is_mutual ? Clients::kRequired : options.clients;
  // Everybody can get a certificate from one of the system's CAs.
  if ((is_mutual || (keys_.is_server && clients != Clients::kNone)) &&
      profile_->authorities().empty()) {
    return fail(Reason::kUntrusted, "the profile has no ca");
  }
  ssl_.reset(SSL_new(profile_->context()));
  SSL* const ssl = ssl_.get();
  BIO* const bio = BIO_new(transport());
  ASSERT(ssl != nullptr && bio != nullptr);
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  SSL_set_app_data(ssl, this);
  if (is_mutual || !keys_.is_server) {
    SSL_set_options(ssl, SSL_OP_NO_TICKET);
    SSL_set_num_tickets(ssl, 0);
  }
  if (keys_.is_server) {
    SSL_set_accept_state(ssl);
    SSL_set_max_cert_list(ssl, kLongestClientMessage);
    const int required = clients == Clients::kRequired ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0;
    SSL_set_verify(ssl, clients == Clients::kNone ? SSL_VERIFY_NONE : SSL_VERIFY_PEER | required,
                   nullptr);
    const std::string scope = profile_->ticket_scope() + static_cast<char>(party_);
    ASSERT(SSL_set_session_id_context(ssl, reinterpret_cast<const uint8_t*>(scope.data()),
                                      static_cast<unsigned>(scope.size())) == 1);
    return true;
  }
  SSL_set_connect_state(ssl);
  const Verify verify = is_mutual ? Verify::kCa : options.verify;
  SSL_set_verify(ssl, verify == Verify::kNone ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  const Owned<ASN1_OCTET_STRING, ASN1_OCTET_STRING_free> address(
      a2i_IPADDRESS(server_name_.c_str()));
  const bool is_named =
      !server_name_.contains('\0') && !server_name_.starts_with('.') &&
      (address != nullptr || SSL_set_tlsext_host_name(ssl, server_name_.c_str()) == 1) &&
      (verify != Verify::kFull || SSL_set1_host(ssl, server_name_.c_str()) == 1);
  ERR_clear_error();
  return is_named || fail(Reason::kWrongName, "the name of the server is invalid");
}

bool Handshake::collect_keys() {
  const SSL* const ssl = ssl_.get();
  const auto cipher = cipher_of(SSL_get_current_cipher(ssl));
  if (!cipher) return fail(Reason::kCipher, "OpenSSL has chosen an unknown cipher");
  const bool is_13 = SSL_version(ssl) == TLS1_3_VERSION;
  keys_.suite = {is_13 ? Version::k13 : Version::k12, *cipher};
  const uint8_t fragments = SSL_SESSION_get_max_fragment_length(SSL_get_session(ssl));
  if (fragments >= TLSEXT_max_fragment_length_512 && fragments <= TLSEXT_max_fragment_length_4096) {
    keys_.max_plain_bytes = static_cast<uint16_t>(256 << fragments);
  }
  const bool has_keys =
      is_13 ? secrets_ == 2 : expand_master_secret(ssl, keys_.suite, key_of(false), key_of(true));
  return has_keys || fail(Reason::kProtocol, "OpenSSL has not told the keys");
}

Peer Handshake::peer() const {
  const SSL* const ssl = ssl_.get();
  Peer peer{.version = SSL_get_version(ssl),
            .cipher = SSL_get_cipher_name(ssl),
            .is_resumed = SSL_session_reused(ssl) == 1};
  const X509* const certificate = SSL_get0_peer_certificate(ssl);
  if (certificate != nullptr && SSL_get_verify_mode(ssl) != SSL_VERIFY_NONE &&
      SSL_get_verify_result(ssl) == X509_V_OK) {
    peer.certificate = Certificate::of(*certificate);
  }
  return peer;
}

bool Handshake::fail(Reason reason, std::string why) {
  failure_ = {reason, std::move(why)};
  return false;
}

Failure Handshake::openssl_failure() const {
  const long verified = SSL_get_verify_result(ssl_.get());
  if (verified != X509_V_OK && SSL_get_verify_mode(ssl_.get()) != SSL_VERIFY_NONE) {
    return failure_of_verification(verified, server_name_);
  }
  const unsigned long error = ERR_peek_last_error();
  const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
  if (reason >= SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX) {
    return failure_of_alert(static_cast<uint8_t>(reason - SSL_AD_REASON_OFFSET));
  }
  if ((SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0) {
    return failure_of_alert(SSL_AD_CLOSE_NOTIFY);
  }
  switch (reason) {
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
    case SSL_R_WRONG_VERSION_NUMBER:
      return {Reason::kVersion, "the version of TLS of the other end is below min_version"};
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_SHARED_SIGNATURE_ALGORITHMS:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
    case SSL_R_NO_SUITABLE_KEY_SHARE:
      return {Reason::kCipher, "the two ends have no cipher in common"};
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return {Reason::kNoCertificate, "the other end has shown no certificate"};
    default:
      const char* text = ERR_reason_error_string(error);
      return {Reason::kProtocol, std::string("the handshake failed: ") +
                                     (text != nullptr ? text : "OpenSSL gives no reason")};
  }
}

// --- OpenSSL's callbacks ---

const BIO_METHOD* Handshake::transport() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "handshake");
    BIO_meth_set_read_ex(made, [](BIO* bio, char* out, size_t room, size_t* count) {
      auto& self = *static_cast<Handshake*>(BIO_get_data(bio));
      *count = self.input_.copy(out, std::min(room, self.admitted_ - self.read_), self.read_);
      self.read_ += *count;
      BIO_clear_retry_flags(bio);
      if (*count == 0) BIO_set_retry_read(bio);
      return *count > 0 ? 1 : 0;
    });
    BIO_meth_set_write_ex(made, [](BIO* bio, const char* bytes, size_t size, size_t* count) {
      static_cast<Handshake*>(BIO_get_data(bio))->output_.append(bytes, size);
      *count = size;
      return 1;
    });
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long {
      return command == BIO_CTRL_FLUSH ? 1 : 0;
    });
    return made;
  }();
  return method;
}

void Handshake::observe(SSL_CTX* context) {
  SSL_CTX_set_keylog_callback(context, &on_secret);
  SSL_CTX_set_msg_callback(context, &on_message);
}

/// OpenSSL tells the secrets of TLS 1.3 only as lines of a key log: "LABEL random secret".
void Handshake::on_secret(const SSL* ssl, const char* line) {
  const std::string_view text = line;
  const bool of_server = text.starts_with("SERVER_TRAFFIC_SECRET_0 ");
  if (!of_server && !text.starts_with("CLIENT_TRAFFIC_SECRET_0 ")) return;
  Handshake& self = handshake_of(ssl);
  auto& secret = self.key_of(of_server).secret;
  size_t size = 0;
  if (OPENSSL_hexstr2buf_ex(secret.data(), secret.size(), &size, line + text.rfind(' ') + 1,
                            '\0') == 1) {
    ++self.secrets_;
  }
}

/// Counts the records that OpenSSL has protected with the final keys, such as a ticket. Those keys
/// begin after ChangeCipherSpec in TLS 1.2, and after Finished in TLS 1.3. self_test.h checks the
/// count.
void Handshake::on_message(int is_written, int, int type, const void* bytes, size_t size, SSL* ssl,
                           void*) {
  if (size == 0) return;
  Keys& keys = handshake_of(ssl).keys_;
  uint64_t& sequence = (is_written != 0 ? keys.writing : keys.reading).sequence;
  const uint8_t first = *static_cast<const uint8_t*>(bytes);
  if (type == SSL3_RT_HEADER) {
    sequence = first == SSL3_RT_CHANGE_CIPHER_SPEC ? 0 : sequence + 1;
  } else if (type == SSL3_RT_HANDSHAKE && first == SSL3_MT_FINISHED &&
             SSL_version(ssl) == TLS1_3_VERSION) {
    sequence = 0;
  }
}

}  // namespace quorate::tls

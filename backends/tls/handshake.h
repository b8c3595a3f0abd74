// Handshake: one end of one TLS handshake, which OpenSSL makes. Bytes go in and come out; there is
// no socket. The result is the keys for Records, and then OpenSSL's state can be freed.
//
// OpenSSL gets whole records, and none that follows the handshake. Its state is made at the first
// step(), so a silent client costs almost nothing.
#pragma once

#include <openssl/ssl.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "backends/tls/choice.h"
#include "backends/tls/failure.h"
#include "backends/tls/owned.h"
#include "backends/tls/peer.h"
#include "backends/tls/records.h"

namespace quorate::tls {

class Handshake {
 public:
  enum class Outcome : uint8_t { kGoesOn, kDone, kFailed };

  /// The end that listens. REQUIRES for both constructors: `choice` has a profile.
  Handshake(const Choice& choice, Party party);
  /// The end that connects to `host`, a name or an IP address; empty for a unix socket.
  Handshake(const Choice& choice, Party party, std::string_view host);
  Handshake(const Handshake&) = delete;
  Handshake& operator=(const Handshake&) = delete;

  /// Prepares a context, so that its handshakes can tell their keys.
  static void observe(SSL_CTX* context);

  void add_input(std::string_view bytes) { input_ += bytes; }
  /// Returns true if step() has work. The caller bounds the input by reading nothing more then.
  bool can_step() const;
  Outcome step();
  /// Returns the bytes to send. After a failure, they are an alert, or empty.
  std::string take_output() { return std::exchange(output_, {}); }

  Party party() const { return party_; }
  bool has_begun() const { return ssl_ != nullptr; }
  /// Returns the bytes that step() has not used. After kDone they belong to Records.
  const std::string& input() const { return input_; }

  // After kDone.
  const Keys& keys() const { return keys_; }
  Peer peer() const;
  // After kFailed.
  const Failure& failure() const { return failure_; }

 private:
  bool begin();
  bool admit_records();
  bool admit_hello(std::string_view body);
  bool collect_keys();
  bool fail(Reason reason, std::string why);
  Failure openssl_failure() const;
  KeyState& key_of(bool of_server) {
    return of_server == keys_.is_server ? keys_.writing : keys_.reading;
  }

  static const BIO_METHOD* transport();
  static void on_secret(const SSL* ssl, const char* line);
  static void on_message(int is_written, int version, int type, const void* bytes, size_t size,
                         SSL* ssl, void*);

  const std::shared_ptr<const Profile> profile_;
  const Party party_;
  std::string server_name_;  // the name or address that the certificate must have
  Owned<SSL, SSL_free> ssl_;
  std::string input_;
  size_t admitted_ = 0;    // OpenSSL may read input_ up to here
  size_t read_ = 0;        // and has read it up to here
  size_t hello_left_ = 0;  // bytes of a ClientHello in later records
  std::string output_;
  Keys keys_;
  uint8_t secrets_ = 0;  // the traffic secrets that OpenSSL has told
  Failure failure_;
};

}  // namespace quorate::tls

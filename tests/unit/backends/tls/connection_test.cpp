// Handshake and Records against a connection that OpenSSL makes alone, on both sides.
#include <doctest/doctest.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "backends/tls/handshake.h"
#include "backends/tls/profile.h"
#include "backends/tls/records.h"
#include "consensus/base/random.h"

namespace quorate::tls {
namespace {

std::string all_of(BIO* bio) {
  std::string bytes(BIO_ctrl_pending(bio), '\0');
  BIO_read(bio, bytes.data(), static_cast<int>(bytes.size()));
  return bytes;
}

/// A certificate for "localhost" that is its own CA.
Material self_signed() {
  const Owned<EVP_PKEY, EVP_PKEY_free> key(EVP_EC_gen("P-256"));
  const Owned<X509, X509_free> x509(X509_new());
  X509_NAME* name = X509_get_subject_name(x509.get());
  X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
                             reinterpret_cast<const uint8_t*>("localhost"), -1, -1, 0);
  X509_set_issuer_name(x509.get(), name);
  X509_gmtime_adj(X509_getm_notBefore(x509.get()), -3600);
  X509_gmtime_adj(X509_getm_notAfter(x509.get()), 86400);
  X509_set_pubkey(x509.get(), key.get());
  X509_sign(x509.get(), key.get(), EVP_sha256());
  const Owned<BIO, BIO_free> pem(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(pem.get(), x509.get());
  Material material{.name = "test", .certificate = all_of(pem.get())};
  PEM_write_bio_PrivateKey(pem.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  material.key = all_of(pem.get());
  material.ca = material.certificate;
  return material;
}

Choice choice_from(const Material& material) { return {"test", Profile::make(material).value()}; }

/// Our end, and OpenSSL's end with its own record layer. The bytes arrive in random pieces.
class Ends {
 public:
  Ends(bool we_listen, int version, const char* cipher, uint64_t seed) : random_(seed) {
    static const Material material = self_signed();
    Material mutual = material;
    mutual.clients = Clients::kRequired;
    const Choice choice = choice_from(mutual);
    ours_ = we_listen ? std::make_unique<Handshake>(choice, Party::kClient)
                      : std::make_unique<Handshake>(choice, Party::kBackend, "localhost");
    const Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_method()));
    SSL_CTX_use_certificate(context.get(), SSL_CTX_get0_certificate(choice.profile->context()));
    SSL_CTX_use_PrivateKey(context.get(), SSL_CTX_get0_privatekey(choice.profile->context()));
    SSL_CTX_set_max_proto_version(context.get(), version);
    REQUIRE((version == TLS1_3_VERSION ? SSL_CTX_set_ciphersuites : SSL_CTX_set_cipher_list)(
                context.get(), cipher) == 1);
    theirs_.reset(SSL_new(context.get()));
    SSL_set_bio(theirs(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    we_listen ? SSL_set_connect_state(theirs()) : SSL_set_accept_state(theirs());
  }

  SSL* theirs() { return theirs_.get(); }
  Records& records() { return *records_; }
  Handshake& handshake() { return *ours_; }

  void shake_hands() {
    for (int round = 0; round < 5; ++round) {
      SSL_do_handshake(theirs());
      receive();
    }
    REQUIRE(records_ != nullptr);
    REQUIRE(SSL_is_init_finished(theirs()));
  }

  /// Returns all plain bytes that our end has got since the last call.
  std::string receive() {
    std::string plain;
    step(plain);
    const std::string bytes = all_of(SSL_get_wbio(theirs()));
    for (std::string_view rest = bytes; !rest.empty();) {
      const std::string_view piece = rest.substr(0, random_size());
      rest.remove_prefix(piece.size());
      if (records_ != nullptr) {
        open(piece, plain);
      } else {
        ours_->add_input(piece);
        step(plain);
      }
    }
    return plain;
  }

  /// Returns what OpenSSL has read after our end has sent `plain`.
  std::string send(const std::string& plain) {
    std::vector<iovec> pieces;
    for (std::string_view rest = plain; !rest.empty(); rest.remove_prefix(pieces.back().iov_len)) {
      pieces.push_back({const_cast<char*>(rest.data()), std::min(rest.size(), random_size() - 1)});
    }
    std::vector<char> out(Records::kSealedBytes);
    for (size_t done = 0; done < plain.size();) {
      const auto [taken, size] = records_->seal(pieces, done, out.data());
      give({out.data(), size});
      done += taken;
    }
    std::string read;
    for (int size; (size = SSL_read(theirs(), out.data(), 20000)) > 0;) {
      read.append(out.data(), static_cast<size_t>(size));
    }
    return read;
  }

  void give(std::string_view bytes) {
    BIO_write(SSL_get_rbio(theirs()), bytes.data(), static_cast<int>(bytes.size()));
  }

  void exchange(size_t size) {
    std::string text(size, '\0');
    for (size_t i = 0; i < size; i += 7) text[i] = static_cast<char>(random_.next());
    REQUIRE(SSL_write(theirs(), text.data(), static_cast<int>(size)) == static_cast<int>(size));
    REQUIRE((receive() == text));
    REQUIRE((send(text) == text));
  }

 private:
  size_t random_size() { return 1 + random_.next() % (size_t{2} << random_.next() % 16); }

  void step(std::string& plain) {
    while (records_ == nullptr && ours_->can_step()) {
      const Handshake::Outcome outcome = ours_->step();
      REQUIRE_MESSAGE(outcome != Handshake::Outcome::kFailed, ours_->failure().why);
      give(ours_->take_output());
      if (outcome == Handshake::Outcome::kGoesOn) continue;
      records_ = std::make_unique<Records>(ours_->keys());
      open(ours_->input(), plain);
    }
  }

  void open(std::string_view bytes, std::string& plain) {
    std::vector<char> out(bytes.size() + kMaxRecordBytes);
    plain.append(out.data(), records_->open(bytes, out.data()));
    if (!records_->has_ended() && random_.next() % 4 == 0) {
      records_ = Records::restore(records_->save());  // as in an upgrade
    }
  }

  base::Random random_;
  std::unique_ptr<Handshake> ours_;
  std::unique_ptr<Records> records_;
  Owned<SSL, SSL_free> theirs_;
};

constexpr const char* kCipher13 = "TLS_AES_128_GCM_SHA256";
constexpr const char* kCipher12 = "ECDHE-ECDSA-AES128-GCM-SHA256";

TEST_CASE("each cipher carries data to and from OpenSSL, however the bytes are cut") {
  uint64_t seed = 0;
  for (const std::string cipher :
       {kCipher13, "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256", kCipher12,
        "ECDHE-ECDSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305"}) {
    for (const bool we_listen : {true, false, true, false}) {
      CAPTURE(cipher);
      CAPTURE(we_listen);
      Ends ends(we_listen, cipher.starts_with("TLS_") ? TLS1_3_VERSION : TLS1_2_VERSION,
                cipher.c_str(), ++seed);
      ends.shake_hands();
      const Peer peer = ends.handshake().peer();
      CHECK(peer.cipher == cipher);
      CHECK(peer.certificate.value_or(Certificate{}).common_name == "localhost");
      for (const size_t size : {1U, 100U, 16383U, 16384U, 16385U, 65537U, 200000U}) {
        ends.exchange(size);
      }
      SSL_shutdown(ends.theirs());
      ends.receive();
      CHECK(ends.records().has_ended());
      CHECK(ends.records().failure() == nullptr);
      char alert[Records::kCloseNotifyBytes];
      ends.give({alert, ends.records().seal_close_notify(alert)});
      CHECK(SSL_shutdown(ends.theirs()) == 1);
    }
  }
}

TEST_CASE("key updates and padding of TLS 1.3 are followed") {
  for (const bool we_listen : {true, false}) {
    Ends ends(we_listen, TLS1_3_VERSION, kCipher13, 1);
    ends.shake_hands();
    SSL_set_block_padding(ends.theirs(), 4096);
    for (int round = 0; round < 200; ++round) {
      REQUIRE(SSL_key_update(ends.theirs(), round % 2) == 1);
      ends.exchange(10);
    }
  }
}

TEST_CASE("a client that asks for small records gets them") {
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    Ends ends(true, version, version == TLS1_3_VERSION ? kCipher13 : kCipher12, 2);
    SSL_set_tlsext_max_fragment_length(ends.theirs(), TLSEXT_max_fragment_length_512);
    ends.shake_hands();
    CHECK(ends.handshake().keys().max_plain_bytes == 512);
    ends.exchange(200000);
  }
}

TEST_CASE("a renegotiation ends the connection") {
  for (const bool we_listen : {true, false}) {
    Ends ends(we_listen, TLS1_2_VERSION, kCipher12, 3);
    ends.shake_hands();
    REQUIRE(SSL_renegotiate(ends.theirs()) == 1);
    SSL_do_handshake(ends.theirs());
    CHECK(ends.receive().empty());
    REQUIRE(ends.records().failure() != nullptr);
    CHECK(ends.records().failure()->why == "the other end wants a renegotiation");
  }
}

TEST_CASE("a stranger makes OpenSSL allocate nothing before a whole, small hello") {
  using namespace std::string_view_literals;
  const Choice choice = choice_from(self_signed());
  const auto reason_for = [&choice](std::string_view bytes) {
    Handshake handshake(choice, Party::kClient);
    handshake.add_input(bytes);
    REQUIRE(handshake.can_step());
    REQUIRE(handshake.step() == Handshake::Outcome::kFailed);
    CHECK(!handshake.has_begun());
    return handshake.failure().reason;
  };
  CHECK(reason_for("*") == Reason::kNotTls);
  CHECK(reason_for("\x16\x03\x01\xff\xff"sv) == Reason::kNotTls);
  CHECK(reason_for("\x16\x03\x01\x00\x04\x01\x02\x00\x00"sv) == Reason::kProtocol);
  CHECK(reason_for("\x16\x03\x01\x00\x01\x01"sv) == Reason::kProtocol);
  Handshake slow(choice, Party::kClient);
  slow.add_input("\x16\x03\x01\x00\x04\x01"sv);
  CHECK(!slow.can_step());
}

TEST_CASE("a client cannot choose a finite-field group, even if the system allows it") {
  const Choice choice = choice_from(self_signed());
  SSL_CTX_set1_groups_list(choice.profile->context(), "ffdhe2048:P-256");
  const auto outcome_for = [&choice](const char* group) {
    const Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_method()));
    SSL_CTX_set_min_proto_version(context.get(), TLS1_3_VERSION);
    REQUIRE(SSL_CTX_set1_groups_list(context.get(), group) == 1);
    const Owned<SSL, SSL_free> client(SSL_new(context.get()));
    SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_connect(client.get());
    Handshake server(choice, Party::kClient);
    server.add_input(all_of(SSL_get_wbio(client.get())));
    return server.step();
  };
  CHECK(outcome_for("P-256") == Handshake::Outcome::kGoesOn);
  CHECK(outcome_for("ffdhe2048") == Handshake::Outcome::kFailed);
}

TEST_CASE("members never trust the system's CAs") {
  Material material = self_signed();
  material.ca.clear();
  Handshake handshake(choice_from(material), Party::kMember, "localhost");
  CHECK(handshake.step() == Handshake::Outcome::kFailed);
  CHECK(handshake.take_output().empty());
}

TEST_CASE("a list of ciphers may name only what quorate has") {
  const auto is_accepted = [](const std::string& ciphers) {
    return Profile::make({.name = "test", .ciphers = ciphers}).ok();
  };
  for (const std::string good :
       {"HIGH:!aNULL", "TLS_AES_256_GCM_SHA384", "ECDHE+AESGCM:ECDHE+CHACHA20",
        "TLS_CHACHA20_POLY1305_SHA256:ECDHE-RSA-AES128-GCM-SHA256"}) {
    CHECK_MESSAGE(is_accepted(good), good);
  }
  for (const std::string bad :
       {"AES128-GCM-SHA256", "ECDHE-RSA-AES128-SHA", "HIGH:TYPO", "aNULL", "TLS_AES_128_CCM_SHA256",
        "HIGH:@SECLEVEL=0", "HIGH:!ALL", "TLS_X"}) {
    CHECK_MESSAGE(!is_accepted(bad), bad);
  }
}

}  // namespace
}  // namespace quorate::tls

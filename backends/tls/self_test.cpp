#include "backends/tls/self_test.h"

#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <array>
#include <cstdint>
#include <string_view>

#include "backends/tls/handshake.h"
#include "backends/tls/owned.h"
#include "backends/tls/records.h"

namespace quorate::tls {

namespace {

enum class TestRole : uint8_t { kServer, kResumingServer, kClient };
struct TestCase {
  const char* suite;
  TestRole role;
};
/// The count of records depends on the version and the role, and not on the cipher.
constexpr auto kTestCases = std::to_array<TestCase>({
    {"TLS_AES_128_GCM_SHA256", TestRole::kResumingServer},
    {"TLS_AES_256_GCM_SHA384", TestRole::kClient},
    {"TLS_CHACHA20_POLY1305_SHA256", TestRole::kServer},
    {"ECDHE-ECDSA-AES128-GCM-SHA256", TestRole::kResumingServer},
    {"ECDHE-ECDSA-AES256-GCM-SHA384", TestRole::kClient},
    {"ECDHE-ECDSA-CHACHA20-POLY1305", TestRole::kServer},
});

std::string take_all(BIO* memory) {
  std::string bytes(BIO_ctrl_pending(memory), '\0');
  BIO_read(memory, bytes.data(), static_cast<int>(bytes.size()));
  return bytes;
}

/// A key with a certificate that it has signed itself.
struct TestIdentity {
  Owned<EVP_PKEY, EVP_PKEY_free> key{EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")};
  Owned<X509, X509_free> certificate{X509_new()};
  std::string pem;  ///< both

  TestIdentity() {
    const Owned<BIO, BIO_free> out(BIO_new(BIO_s_mem()));
    X509_gmtime_adj(X509_getm_notBefore(certificate.get()), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate.get()), 0);
    if (key == nullptr || X509_set_pubkey(certificate.get(), key.get()) != 1 ||
        X509_sign(certificate.get(), key.get(), EVP_sha256()) == 0) {
      return;
    }
    PEM_write_bio_X509(out.get(), certificate.get());
    PEM_write_bio_PrivateKey(out.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    pem = take_all(out.get());
  }
};

enum class TestResult : uint8_t { kAgree, kDiffer, kNoHandshake };

/// Connects `own` with `other`, an end of OpenSSL whose role is set.
TestResult converse(Handshake& own, SSL* other) {
  constexpr int kMaxFlights = 4;
  BIO* const to_other = BIO_new(BIO_s_mem());
  BIO* const from_other = BIO_new(BIO_s_mem());
  SSL_set_bio(other, to_other, from_other);
  const auto send = [to_other](std::string_view bytes) {
    BIO_write(to_other, bytes.data(), static_cast<int>(bytes.size()));
  };
  Handshake::Outcome outcome = Handshake::Outcome::kGoesOn;
  for (int flight = 0; flight < kMaxFlights && outcome == Handshake::Outcome::kGoesOn; ++flight) {
    SSL_do_handshake(other);
    own.add_input(take_all(from_other));
    if (own.can_step()) outcome = own.step();
    send(own.take_output());
  }
  if (outcome != Handshake::Outcome::kDone) return TestResult::kNoHandshake;

  constexpr std::string_view kText = "records";
  Records records(own.keys());
  std::string buffer(Records::kSealedBytes, '\0');
  const iovec piece{const_cast<char*>(kText.data()), kText.size()};
  send({buffer.data(), records.seal({&piece, 1}, 0, buffer.data()).size});
  size_t size = 0;
  if (SSL_read_ex(other, buffer.data(), buffer.size(), &size) != 1 ||
      std::string_view(buffer.data(), size) != kText ||
      SSL_write_ex(other, kText.data(), kText.size(), &size) != 1) {
    return TestResult::kDiffer;
  }
  size = records.open(own.input() + take_all(from_other), buffer.data());
  return std::string_view(buffer.data(), size) == kText ? TestResult::kAgree : TestResult::kDiffer;
}

TestResult test_role(const Choice& choice, SSL_CTX* plain, TestRole role) {
  const Owned<SSL, SSL_free> other(SSL_new(plain));
  if (role == TestRole::kClient) {
    Handshake connecting(choice, Party::kBackend, "localhost");
    SSL_set_accept_state(other.get());
    return converse(connecting, other.get());
  }
  Handshake accepting(choice, Party::kClient);
  SSL_set_connect_state(other.get());
  const TestResult first = converse(accepting, other.get());
  if (role == TestRole::kServer || first != TestResult::kAgree) return first;
  const Owned<SSL, SSL_free> again(SSL_new(plain));
  Handshake resuming(choice, Party::kClient);
  SSL_set_connect_state(again.get());
  SSL_set_session(again.get(), SSL_get_session(other.get()));
  return converse(resuming, again.get());
}

}  // namespace

std::optional<std::string> self_test(const MakeProfile& make) {
  const TestIdentity identity;
  const Owned<SSL_CTX, SSL_CTX_free> plain(SSL_CTX_new(TLS_method()));
  SSL_CTX_use_certificate(plain.get(), identity.certificate.get());
  SSL_CTX_use_PrivateKey(plain.get(), identity.key.get());
  const std::string& pem = identity.pem;
  const auto profile = make({.certificate = pem, .key = pem, .ca = pem, .verify = Verify::kNone});
  if (profile == nullptr) return "no certificate can be made";
  std::optional<std::string> failure = "no handshake has succeeded";
  // The system's groups may be slow, or may lack the curve of the certificate.
  for (SSL_CTX* context : {plain.get(), profile->context()})
    SSL_CTX_set1_groups_list(context, "P-256");
  SSL_CTX_set_min_proto_version(plain.get(), TLS1_2_VERSION);
  for (const auto& [suite, role] : kTestCases) {
    const bool is_13 = std::string_view(suite).starts_with("TLS_");
    SSL_CTX_set_max_proto_version(plain.get(), is_13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    const auto choose = is_13 ? SSL_CTX_set_ciphersuites : SSL_CTX_set_cipher_list;
    if (choose(plain.get(), suite) != 1) continue;
    const TestResult result = test_role({.name = suite, .profile = profile}, plain.get(), role);
    if (result == TestResult::kDiffer) return std::string("the records of ") + suite + " differ";
    if (result == TestResult::kAgree) failure.reset();
  }
  return failure;
}

}  // namespace quorate::tls

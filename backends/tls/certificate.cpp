#include "backends/tls/certificate.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>

#include <ctime>

#include "backends/tls/owned.h"

namespace quorate::tls {

namespace {

std::string bytes_of(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
          static_cast<size_t>(ASN1_STRING_length(text))};
}

std::chrono::sys_seconds time_of(const ASN1_TIME* time) {
  std::tm parts{};
  if (ASN1_TIME_to_tm(time, &parts) != 1) return {};
  return std::chrono::sys_seconds(std::chrono::seconds(::timegm(&parts)));
}

std::string subject_text(const X509_NAME* name) {
  const Owned<BIO, BIO_free> text(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(text.get(), name, 0, XN_FLAG_RFC2253);
  char* bytes = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(text.get(), &bytes));
  return {bytes, bytes + size};
}

std::string only_common_name(const X509_NAME* name) {
  const int index = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
  if (index < 0 || X509_NAME_get_index_by_NID(name, NID_commonName, index) >= 0) return {};
  uint8_t* bytes = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&bytes, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, index)));
  if (size < 0) return {};
  std::string text(bytes, bytes + size);
  OPENSSL_free(bytes);
  return text;
}

void add_name(const GENERAL_NAME* name, Certificate& certificate) {
  int type = 0;
  const auto* value = static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(name, &type));
  if (type == GEN_DNS) {
    certificate.dns_names.push_back(bytes_of(value));
  } else if (type == GEN_URI || type == GEN_EMAIL) {
    certificate.other_names.push_back(bytes_of(value));
  } else if (type == GEN_IPADD) {
    const std::string ip = bytes_of(value);
    if (ip.size() != 4 && ip.size() != 16) return;
    char text[INET6_ADDRSTRLEN] = {};
    ::inet_ntop(ip.size() == 4 ? AF_INET : AF_INET6, ip.data(), text, sizeof text);
    certificate.other_names.emplace_back(text);
  }
}

}  // namespace

std::chrono::sys_seconds end_of(const X509& x509) { return time_of(X509_get0_notAfter(&x509)); }

Certificate Certificate::of(const X509& x509) {
  Certificate certificate{.subject = subject_text(X509_get_subject_name(&x509)),
                          .common_name = only_common_name(X509_get_subject_name(&x509)),
                          .not_before = time_of(X509_get0_notBefore(&x509)),
                          .not_after = end_of(x509),
                          .issuer = subject_text(X509_get_issuer_name(&x509))};
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(&x509, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    add_name(sk_GENERAL_NAME_value(names.get(), i), certificate);
  }
  return certificate;
}

}  // namespace quorate::tls

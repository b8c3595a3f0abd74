// tls_load: the clients of the TLS benchmark (bench/tls), on one thread:
//
//   tls_load MODE port=P pid=PROXY tls=0|1 connections=N keys=N size=BYTES pipeline=N ms=N crowd=N
//
//   get                  a closed loop of GETs for `ms`
//   waves                all connections send at once, and decrypt when all replies have begun
//   silent, stall, shake `get` beside `crowd` other connections. These send nothing; or a
//                        ClientHello and no more; or a ClientHello, and begin again at the answer
//   full, resumed        connections that shake hands, send one GET and close, for `ms`
//   hold                 opens connections, sends one GET on each, and waits for the end of stdin
//
// The output is one JSON object. The proxy's CPU time is taken over the measured time only. A wrong
// reply, or a ticket that is not accepted, ends the program with code 1.
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"

namespace quorate::bench {
namespace {

using Options = std::map<std::string, size_t, std::less<>>;
using Ticket = std::unique_ptr<SSL_SESSION, decltype(&SSL_SESSION_free)>;

constexpr int kTimeoutMs = 30'000;
constexpr size_t kBatch = 50;

void require(bool holds, const char* problem) {
  if (!holds) fail(problem);
}

/// Where the proxy is, and what to ask it.
struct Target {
  explicit Target(const Options& given)
      : options(given),
        address("127.0.0.1:" + std::to_string(given.at("port"))),
        reply_head("$" + std::to_string(given.at("size")) + "\r\n"),
        reply_bytes(reply_head.size() + given.at("size") + 2) {
    require(::clock_getcpuclockid(static_cast<pid_t>(given.at("pid")), &cpu_clock) == 0, "no pid");
    if (given.at("tls") == 0) return;
    context = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set1_groups_list(context, "X25519");
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_default_read_buffer_len(context, std::min<size_t>(reply_bytes, 128 << 10));
  }

  double cpu_us() const {
    timespec time{};
    ::clock_gettime(cpu_clock, &time);
    return static_cast<double>(time.tv_sec) * 1e6 + static_cast<double>(time.tv_nsec) / 1e3;
  }

  int dial() const { return bench::dial(address); }

  /// Returns a pipeline of GETs, with the keys of bench/side_by_side/loads.py.
  std::string requests(size_t number) const {
    std::string text;
    for (size_t i = 0; i < options.at("pipeline"); ++i) {
      text += "*2\r\n$3\r\nGET\r\n$16\r\n";
      append_key(text, (number * 7919 + i) % options.at("keys"));
      text += "\r\n";
    }
    return text;
  }

  const Options& options;
  const std::string address;
  const std::string reply_head;
  const size_t reply_bytes;
  SSL_CTX* context = nullptr;
  clockid_t cpu_clock{};
};

/// A connection. TLS writes to memory, so its work is apart from the waits for the proxy.
class Client {
 public:
  Client(const Target& target, SSL_SESSION* ticket) : target_(target) {
    if (target.context == nullptr) return;
    ssl_ = SSL_new(target.context);
    SSL_set_bio(ssl_, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_session(ssl_, ticket);
    SSL_connect(ssl_);
  }
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  ~Client() {
    if (ssl_ != nullptr && SSL_shutdown(ssl_) >= 0) flush();
    SSL_free(ssl_);
    ::close(descriptor_);
  }

  /// Returns the bytes that wait for flush().
  std::string_view output() const {
    if (ssl_ == nullptr) return plain_output_;
    char* bytes = nullptr;
    const long count = BIO_get_mem_data(SSL_get_wbio(ssl_), &bytes);
    return {bytes, static_cast<size_t>(count)};
  }
  void dial() {
    descriptor_ = target_.dial();
    flush();
  }
  void flush() {
    const std::string_view bytes = output();
    require(::send(descriptor_, bytes.data(), bytes.size(), 0) == std::ssize(bytes), "cannot send");
    if (ssl_ != nullptr) BIO_ctrl(SSL_get_wbio(ssl_), BIO_CTRL_RESET, 0, nullptr);
    plain_output_.clear();
  }
  void wait_for_input() const {
    pollfd wanted{.fd = descriptor_, .events = POLLIN, .revents = 0};
    require(::poll(&wanted, 1, kTimeoutMs) == 1, "the proxy does not answer");
  }
  void finish_handshake() {
    if (ssl_ == nullptr) return;
    // The socket blocks, so this waits for the rest of the server's flight.
    BIO* socket = BIO_new_socket(descriptor_, BIO_NOCLOSE);
    SSL_set0_rbio(ssl_, socket);
    require(SSL_connect(ssl_) == 1, "the handshake has failed");
    SSL_clear_mode(ssl_, SSL_MODE_AUTO_RETRY);
  }
  void ask(std::string_view requests) {
    if (ssl_ == nullptr) plain_output_ = requests;
    if (ssl_ != nullptr) SSL_write(ssl_, requests.data(), static_cast<int>(requests.size()));
    missing_ = target_.reply_bytes * target_.options.at("pipeline");
  }
  /// Returns true if all replies have arrived. Waits for a whole record.
  bool read() {
    static std::array<char, 256 << 10> buffer;
    do {
      const ssize_t count = ssl_ != nullptr ? SSL_read(ssl_, buffer.data(), buffer.size())
                                            : ::recv(descriptor_, buffer.data(), buffer.size(), 0);
      if (count < 0 && ssl_ != nullptr && SSL_want_read(ssl_)) continue;  // it was a ticket
      require(count > 0 && static_cast<size_t>(count) <= missing_, "a reply is missing or wrong");
      const std::string_view got(buffer.data(), static_cast<size_t>(count));
      require(missing_ % target_.reply_bytes != 0 || got.starts_with(target_.reply_head) ||
                  target_.reply_head.starts_with(got),
              "a reply is wrong");
      missing_ -= got.size();
    } while (missing_ != 0 && ssl_ != nullptr && SSL_has_pending(ssl_) == 1);
    return missing_ == 0;
  }

  int descriptor() const { return descriptor_; }
  bool is_resumed() const { return SSL_session_reused(ssl_) == 1; }
  Ticket ticket() const { return {SSL_get1_session(ssl_), SSL_SESSION_free}; }

 private:
  const Target& target_;
  SSL* ssl_ = nullptr;
  int descriptor_ = -1;
  std::string plain_output_;
  size_t missing_ = 0;
};

/// Adds `count` clients that have had one reply. Returns the time of the waits for the proxy. A
/// client's handshake costs more than a server's, so the clients compute while the clock stands.
Clock::duration open(const Target& target, std::deque<Client>& clients, size_t count,
                     const std::vector<Ticket>& tickets = {}) {
  std::vector<Client*> batch(count);
  for (size_t i = 0; i < count; ++i) {
    batch[i] = &clients.emplace_back(target, tickets.empty() ? nullptr : tickets[i].get());
  }
  Clock::time_point began = Clock::now();
  for (Client* client : batch) client->dial();
  if (target.context != nullptr) {
    for (const Client* client : batch) client->wait_for_input();
  }
  const Clock::duration first_flight = Clock::now() - began;
  for (Client* client : batch) {
    client->finish_handshake();
    client->ask(target.requests(0));
  }
  began = Clock::now();
  for (Client* client : batch) client->flush();
  for (Client* client : batch) {
    while (!client->read()) client->wait_for_input();
  }
  return first_flight + (Clock::now() - began);
}

void reconnect(const Target& target, bool resumes) {
  std::vector<Ticket> tickets;
  const auto lap = [&] {
    std::deque<Client> clients;
    const Clock::duration waited = open(target, clients, kBatch, tickets);
    for (const Client& client : clients) {
      require(client.is_resumed() == !tickets.empty(), "a ticket was not accepted");
    }
    tickets.clear();
    for (const Client& client : clients) {
      if (resumes) tickets.push_back(client.ticket());
    }
    return waited;
  };
  lap();
  const auto end = Clock::now() + std::chrono::milliseconds(target.options.at("ms"));
  const double cpu_before = target.cpu_us();
  Clock::duration waited{};
  double count = 0;
  for (; Clock::now() < end; count += kBatch) waited += lap();
  std::printf("{\"per_second\": %f, \"proxy_us\": %f}\n", count * 1e6 / microseconds(waited),
              (target.cpu_us() - cpu_before) / count);
}

/// The clients compute while the proxy rests. So the requests arrive in the same way with and
/// without TLS, and the proxy wakes up equally often.
void send_waves(const Target& target) {
  std::deque<Client> clients;
  open(target, clients, target.options.at("connections"));
  const std::string requests = target.requests(0);
  const auto end = Clock::now() + std::chrono::milliseconds(target.options.at("ms"));
  const double cpu_before = target.cpu_us();
  size_t count = 0;
  for (; Clock::now() < end; count += clients.size() * target.options.at("pipeline")) {
    for (Client& client : clients) client.ask(requests);
    for (Client& client : clients) client.flush();
    for (const Client& client : clients) client.wait_for_input();
    for (Client& client : clients) {
      while (!client.read()) client.wait_for_input();
    }
  }
  std::printf("{\"proxy_us\": %f}\n", (target.cpu_us() - cpu_before) / static_cast<double>(count));
}

void hold(const Target& target) {
  std::deque<Client> clients;
  while (clients.size() < target.options.at("connections")) open(target, clients, kBatch);
  std::puts("{}");
  std::fflush(stdout);
  std::getchar();
}

/// The closed loop, and the crowd beside it.
class Load final : public ClosedLoop {
 public:
  explicit Load(const Target& target)
      : ClosedLoop(kTimeoutMs, 64), target_(target), length_(target.options.at("ms")) {
    open(target, clients_, target.options.at("connections"));
    for (size_t i = 0; i < clients_.size(); ++i) watch(i, clients_[i].descriptor());
    for (size_t i = 0; i < 256; ++i) requests_.push_back(target.requests(i));
  }

  void gather_crowd(std::string_view kind) {
    std::vector<int> crowd(target_.options.at("crowd"));
    for (int& descriptor : crowd) descriptor = target_.dial();
    // The crowd has arrived when the proxy rests.
    for (double before = -1e9; target_.cpu_us() - before > 1000; ::usleep(20'000)) {
      before = target_.cpu_us();
    }
    if (kind == "silent") return;
    hello_ = Client(target_, nullptr).output();
    for (const int descriptor : crowd) greet(descriptor);
    is_shaking_ = kind == "shake";
  }

  void measure() {
    const double cpu_before = target_.cpu_us();
    run();
    const double cpu_us = target_.cpu_us() - cpu_before;
    const auto requests = static_cast<double>(answered() * target_.options.at("pipeline"));
    std::printf("{\"per_second\": %f, \"proxy_us\": %f, \"p50_us\": %f, \"p99_us\": %f, ",
                requests * 1e6 / microseconds(took()), cpu_us / requests,
                latency_us(answered() / 2), latency_us(answered() * 99 / 100));
    std::printf("\"max_us\": %f}\n", latency_us(answered() - 1));
  }

 private:
  bool prepare(size_t /*client*/) override { return elapsed() < length_; }

  /// The latency includes the encryption.
  void send(size_t client) override {
    clients_[client].ask(requests_[next_request_++ % requests_.size()]);
    clients_[client].flush();
  }

  bool receive(size_t client, size_t /*connection*/) override { return clients_[client].read(); }

  void greet(int descriptor) {
    ::send(descriptor, hello_.data(), hello_.size(), 0);  // the proxy may have closed it
    crowd_.watch(descriptor, static_cast<size_t>(descriptor));
  }

  /// Replaces a few answered connections. More would delay the served clients in this program.
  void after_wait() override {
    if (!is_shaking_) return;
    crowd_.wait(0, [this](size_t descriptor) {
      ::close(static_cast<int>(descriptor));
      greet(target_.dial());
    });
  }

  const Target& target_;
  const std::chrono::milliseconds length_;
  Poller crowd_{4};
  std::deque<Client> clients_;
  std::vector<std::string> requests_;
  size_t next_request_ = 0;
  std::string hello_;
  bool is_shaking_ = false;
};

void run_mode(int count, char** words) {
  require(count > 1, "the first lines of tls_load.cpp explain the arguments");
  std::signal(SIGPIPE, SIG_IGN);
  const std::string_view mode = words[1];
  Options options;
  for (int i = 2; i < count; ++i) {
    const std::string word = words[i];
    options[word.substr(0, word.find('='))] = std::stoul(word.substr(word.find('=') + 1));
  }
  const Target target(options);
  if (mode == "hold") {
    hold(target);
  } else if (mode == "waves") {
    send_waves(target);
  } else if (mode == "full" || mode == "resumed") {
    reconnect(target, mode == "resumed");
  } else {
    Load load(target);
    if (mode != "get") load.gather_crowd(mode);
    load.measure();
  }
}

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) { quorate::bench::run_mode(count, words); }

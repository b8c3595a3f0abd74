// commands_load: the same closed loop of one command for Redis, Redis Cluster and etcd, for
// bench/shards:
//
//   commands_load PROTOCOL COMMAND CLIENTS PIPELINE KEYS SECONDS HOST:PORT…
//
// PROTOCOL is one of these:
//   redis     The clients are spread over the addresses.
//   wait      The same, with one WAIT 2 behind each pipeline of writes.
//   cluster   The addresses are primaries with equal ranges of slots, in the order of the slots.
//   etcd      gRPC. A pipeline is that many concurrent calls on one connection.
// COMMAND is GET, SET, "SET EX", INCR, HSET or MSET. GET reads the keys of SET.
//
// Each client sends a pipeline, and waits for all replies. With 0 SECONDS, the clients stop when
// they have used every key. The output is "commands seconds". The program has one thread, and exits
// with code 1 at the first reply that is not a success.
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"

namespace quorate::bench {
namespace {

constexpr size_t kValueSize = 100;
constexpr size_t kMsetKeys = 10;
constexpr uint64_t kTtlSeconds = 3600;
constexpr int kReplyTimeoutMs = 30'000;

enum class Protocol { kRedis, kWait, kCluster, kEtcd };
enum class Command { kGet, kSet, kSetEx, kIncr, kHset, kMset };

template <typename Enum>
Enum named(const std::string& name, const std::vector<std::string>& names) {
  const auto found = std::find(names.begin(), names.end(), name);
  if (found == names.end()) fail(name + " is not known");
  return static_cast<Enum>(found - names.begin());
}

/// What all clients send. They take the keys in turn, so commands in flight rarely share a key.
class Workload {
 public:
  explicit Workload(const std::vector<std::string>& words)
      : protocol(named<Protocol>(words[0], {"redis", "wait", "cluster", "etcd"})),
        command(named<Command>(words[1], {"GET", "SET", "SET EX", "INCR", "HSET", "MSET"})),
        pipeline(std::stoul(words[3])),
        choices_(std::stoul(words[4]) / (command == Command::kMset ? kMsetKeys : 1)) {}

  /// Returns a key of 16 bytes. For MSET it returns 15, and the caller adds a digit.
  std::string next_key() {
    constexpr size_t kPrime = 7919;  // sorted keys would be an easy case for etcd's B-tree
    constexpr const char* kPrefixes[] = {"key:", "key:", "ttl:", "sum:", "map:"};
    const std::string number = std::to_string(commands_++ * kPrime % choices_);
    const std::string digits = std::string(12 - number.size(), '0') + number;
    if (command != Command::kMset) return kPrefixes[static_cast<size_t>(command)] + digits;
    return protocol == Protocol::kCluster ? "{" + digits + "}:" : "m:" + digits + ":";
  }

  size_t commands() const { return commands_; }
  bool has_used_every_key() const { return commands_ >= choices_; }

  const Protocol protocol;
  const Command command;
  const size_t pipeline;
  const std::string value = std::string(kValueSize, 'x');

 private:
  const size_t choices_;
  size_t commands_ = 0;
};

class Client {
 public:
  Client(Workload& workload, const std::vector<std::string>& addresses)
      : connections(addresses.begin(), addresses.end()), workload_(workload) {}
  virtual ~Client() = default;

  /// Adds one pipeline to the output of the connections.
  virtual void ask() = 0;
  /// Removes the first reply or frame from `input`. Returns false if it is not complete.
  virtual bool take(std::string_view& input) = 0;
  virtual bool is_waiting() const = 0;

  std::vector<Connection> connections;

 protected:
  Workload& workload_;
};

class RedisClient : public Client {
 public:
  using Client::Client;

  void ask() override {
    for (size_t i = 0; i < workload_.pipeline; ++i) add_command(workload_.next_key());
    if (workload_.protocol == Protocol::kWait && workload_.command != Command::kGet) {
      add(connections[0], {"WAIT", "2", "0"});  // without a timeout, it ends only with both acks
    }
  }

  bool take(std::string_view& input) override {
    const size_t line = input.find("\r\n");
    if (line == std::string_view::npos) return false;
    const bool is_get = workload_.command == Command::kGet;
    if (is_get ? !input.starts_with("$100\r") : input[0] != '+' && input[0] != ':') {
      fail("unexpected reply: " + std::string(input.substr(0, line)));
    }
    const size_t size = line + 2 + (is_get ? kValueSize + 2 : 0);
    if (input.size() < size) return false;
    input.remove_prefix(size);
    --replies_due_;
    return true;
  }

  bool is_waiting() const override { return replies_due_ > 0; }

 private:
  void add_command(const std::string& key) {
    Connection& to = connection_of(key);
    const std::string& value = workload_.value;
    switch (workload_.command) {
      case Command::kGet: return add(to, {"GET", key});
      case Command::kSet: return add(to, {"SET", key, value});
      case Command::kSetEx: return add(to, {"SET", key, value, "EX", std::to_string(kTtlSeconds)});
      case Command::kIncr: return add(to, {"INCR", key});
      case Command::kHset: return add(to, {"HSET", key, "field", value});
      case Command::kMset:
        begin(to, 1 + 2 * kMsetKeys);
        append(to, "MSET");
        for (size_t i = 0; i < kMsetKeys; ++i) {
          append(to, key + std::to_string(i));
          append(to, value);
        }
    }
  }

  Connection& connection_of(std::string_view key) {
    if (connections.size() == 1) return connections[0];
    return connections[slot_of(key) * connections.size() / kSlots];
  }

  void add(Connection& to, std::initializer_list<std::string_view> words) {
    begin(to, words.size());
    for (const std::string_view word : words) append(to, word);
  }

  void begin(Connection& to, size_t words) {
    to.output.append("*").append(std::to_string(words)).append("\r\n");
    ++replies_due_;
  }

  static void append(Connection& to, std::string_view word) {
    to.output.append("$").append(std::to_string(word.size())).append("\r\n");
    to.output.append(word).append("\r\n");
  }

  size_t replies_due_ = 0;
};

// Protocol Buffers, as far as etcd's messages need them: numbers, and bytes with a length.

std::string varint(uint64_t number) {
  std::string bytes;
  for (; number >= 0x80; number >>= 7) bytes += static_cast<char>(number | 0x80);
  return bytes + static_cast<char>(number);
}

std::string field(uint64_t tag, uint64_t number) { return varint(tag << 3) + varint(number); }

std::string field(uint64_t tag, const std::string& bytes) {
  return varint(tag << 3 | 2) + varint(bytes.size()) + bytes;
}

uint64_t take_varint(std::string_view& bytes) {
  uint64_t number = 0;
  for (int shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes[0]);
    bytes.remove_prefix(1);
    number |= uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) return number;
  }
  fail("etcd has sent a broken message");
}

struct Field {
  uint64_t number = 0;
  std::string_view bytes;
};

/// A field that is missing is 0 and empty.
Field find_field(std::string_view message, uint64_t tag) {
  while (!message.empty()) {
    const uint64_t head = take_varint(message);
    Field found{take_varint(message), {}};
    if ((head & 7) == 2) found.bytes = message.substr(0, found.number);
    message.remove_prefix(found.bytes.size());
    if (head >> 3 == tag) return found;
  }
  return {};
}

/// Calls etcd's gRPC API (rpc.proto) with the least of HTTP/2. It does not count the flow control
/// windows: a pipeline of 16 fits into the server's, and a run of seconds into its own.
class EtcdClient : public Client {
 public:
  EtcdClient(Workload& workload, const std::vector<std::string>& addresses)
      : Client(workload, addresses) {
    connections[0].output = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    add_frame(kSettings, 0, 0, "");
    add_frame(kWindowUpdate, 0, 0, big_endian(1 << 30, 4));
  }

  void ask() override {
    for (size_t i = 0; i < workload_.pipeline; ++i) begin_command(workload_.next_key());
  }

  bool take(std::string_view& input) override {
    if (input.size() < kFrameHead) return false;
    const size_t size = number_of(input.substr(0, 3));
    if (input.size() < kFrameHead + size) return false;
    on_frame(input[3], input[4], number_of(input.substr(5, 4)), input.substr(kFrameHead, size));
    input.remove_prefix(kFrameHead + size);
    return true;
  }

  bool is_waiting() const override { return !calls_.empty(); }

 private:
  static constexpr size_t kFrameHead = 9, kMessageHead = 5;
  static constexpr char kData = 0, kHeaders = 1, kReset = 3, kSettings = 4, kPing = 6, kGoAway = 7,
                        kWindowUpdate = 8;
  static constexpr char kEndStream = 1, kAck = 1, kEndHeaders = 4;
  static constexpr std::string_view kRange = "KV/Range", kPut = "KV/Put", kTxn = "KV/Txn",
                                    kGrant = "Lease/LeaseGrant";

  struct Call {
    std::string_view method;
    std::string key;
    std::string reply;
  };

  static std::string put(const std::string& key, const std::string& value) {
    return field(1, key) + field(2, value);
  }

  /// Returns the part of a transaction that puts a key if all comparisons hold.
  static std::string then_put(const std::string& key, const std::string& value) {
    return field(2, field(2, put(key, value)));
  }

  void begin_command(const std::string& key) {
    switch (workload_.command) {
      case Command::kGet: return call(kRange, key, field(1, key));
      case Command::kSet: return call(kPut, key, put(key, workload_.value));
      case Command::kSetEx: return call(kGrant, key, field(1, kTtlSeconds));
      case Command::kIncr: return call(kRange, key, field(1, key) + field(7, 1));  // serializable
      case Command::kHset: return call(kPut, key, put(key + "/field", workload_.value));
      case Command::kMset:
        std::string puts;
        for (size_t i = 0; i < kMsetKeys; ++i) {
          puts += then_put(key + std::to_string(i), workload_.value);
        }
        return call(kTxn, key, puts);
    }
  }

  void on_reply(const Call& ended) {
    // A call that fails has a status, but no message.
    if (ended.reply.size() < kMessageHead) fail("etcd has refused " + std::string(ended.method));
    const Field result = find_field(std::string_view(ended.reply).substr(kMessageHead), 2);
    const std::string& key = ended.key;
    if (ended.method == kGrant) {  // the result is the lease
      call(kPut, key, put(key, workload_.value) + field(3, result.number));
    } else if (ended.method == kTxn) {  // the result tells whether the comparisons held
      if (result.number == 0) begin_command(key);
    } else if (ended.method == kRange) {  // the result has the key's revision and value
      const std::string value(find_field(result.bytes, 5).bytes);
      if (workload_.command == Command::kIncr) {
        compare_and_swap(key, find_field(result.bytes, 3).number, std::atoll(value.c_str()) + 1);
      } else if (value != workload_.value) {
        fail("etcd does not have " + key);
      }
    }
  }

  void compare_and_swap(const std::string& key, uint64_t revision, int64_t sum) {
    constexpr uint64_t kModRevision = 2;
    const std::string is_unchanged = field(2, kModRevision) + field(3, key) + field(6, revision);
    call(kTxn, key, field(1, is_unchanged) + then_put(key, std::to_string(sum)));
  }

  void call(std::string_view method, const std::string& key, const std::string& message) {
    std::string headers = header(":method", "POST");
    headers += header(":scheme", "http");
    headers += header(":path", "/etcdserverpb." + std::string(method));
    headers += header(":authority", "etcd");
    headers += header("content-type", "application/grpc");
    headers += header("te", "trailers");
    add_frame(kHeaders, kEndHeaders, next_stream_, headers);
    add_frame(kData, kEndStream, next_stream_, big_endian(message.size(), kMessageHead) + message);
    calls_[next_stream_] = {method, key, ""};
    next_stream_ += 2;
  }

  /// HPACK: like any gRPC client, this sends a header once, and from then on its index.
  std::string header(const std::string& name, const std::string& value) {
    constexpr int kStaticEntries = 61;
    const auto found = std::find(header_values_.begin(), header_values_.end(), value);
    if (found != header_values_.end()) {
      return {static_cast<char>(0x80 + kStaticEntries + (header_values_.end() - found))};
    }
    header_values_.push_back(value);
    return '\x40' + varint(name.size()) + name + varint(value.size()) + value;
  }

  void on_frame(char type, char flags, size_t stream, std::string_view payload) {
    if (type == kReset || type == kGoAway) fail("etcd has ended a call or a connection");
    if (type == kSettings && (flags & kAck) == 0) add_frame(kSettings, kAck, 0, "");
    if (type == kPing && (flags & kAck) == 0) add_frame(kPing, kAck, 0, payload);
    if (type == kData) calls_.at(stream).reply += payload;
    if (type == kHeaders && (flags & kEndStream) != 0) {
      on_reply(calls_.at(stream));
      calls_.erase(stream);
    }
  }

  void add_frame(char type, char flags, size_t stream, std::string_view payload) {
    connections[0].output += big_endian(payload.size(), 3) + type + flags + big_endian(stream, 4);
    connections[0].output += payload;
  }

  static std::string big_endian(size_t number, size_t size) {
    std::string bytes(size, '\0');
    for (; size > 0; number >>= 8) bytes[--size] = static_cast<char>(number);
    return bytes;
  }

  static size_t number_of(std::string_view bytes) {
    size_t number = 0;
    for (const char byte : bytes) number = number << 8 | static_cast<uint8_t>(byte);
    return number;
  }

  std::map<size_t, Call> calls_;  // by stream
  size_t next_stream_ = 1;
  std::vector<std::string> header_values_;  // HPACK's dynamic table, the oldest first
};

class Load final : public ClosedLoop {
 public:
  explicit Load(const std::vector<std::string>& words)
      : ClosedLoop(kReplyTimeoutMs), workload_(words), seconds_(std::stod(words[5])) {
    const std::vector<std::string> all(words.begin() + 6, words.end());
    for (size_t number = 0; number < std::stoul(words[2]); ++number) {
      const std::vector<std::string> one = {all[number % all.size()]};
      if (workload_.protocol == Protocol::kEtcd) {
        add(std::make_unique<EtcdClient>(workload_, one));
      } else {
        const bool is_cluster = workload_.protocol == Protocol::kCluster;
        add(std::make_unique<RedisClient>(workload_, is_cluster ? all : one));
      }
    }
  }

  void print() const { std::printf("%zu %f\n", workload_.commands(), microseconds(took()) / 1e6); }

 private:
  void add(std::unique_ptr<Client> client) {
    for (Connection& connection : client->connections) {
      watch(clients_.size(), connection.descriptor);
      connections_.push_back(&connection);
    }
    clients_.push_back(std::move(client));
  }

  bool prepare(size_t client) override {
    if (is_over()) return false;
    clients_[client]->ask();
    return true;
  }

  void send(size_t client) override {
    for (Connection& connection : clients_[client]->connections) connection.flush();
  }

  bool receive(size_t number, size_t index) override {
    Client& client = *clients_[number];
    Connection& connection = *connections_[index];
    const bool was_waiting = client.is_waiting();
    connection.receive();
    std::string_view rest = connection.input;
    while (client.take(rest)) continue;
    connection.input.erase(0, connection.input.size() - rest.size());
    if (was_waiting && !client.is_waiting()) return true;
    send(number);  // a frame of etcd may need an answer, or a further call
    return false;
  }

  bool is_over() const {
    return seconds_ > 0 ? microseconds(elapsed()) >= seconds_ * 1e6
                        : workload_.has_used_every_key();
  }

  Workload workload_;
  const double seconds_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<Connection*> connections_;  // of all clients
};

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) {
  if (count < 8)
    quorate::bench::fail("usage: PROTOCOL COMMAND CLIENTS PIPELINE KEYS SECONDS HOST:PORT...");
  quorate::bench::Load load({words + 1, words + count});
  load.run();
  load.print();
}

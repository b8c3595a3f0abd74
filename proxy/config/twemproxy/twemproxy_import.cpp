#include "proxy/config/twemproxy/twemproxy_import.h"

#include <algorithm>
#include <initializer_list>
#include <set>

#include "consensus/base/text.h"
#include "consensus/ring/ring_name.h"
#include "proxy/config/text_of.h"
#include "proxy/config/twemproxy/twemproxy_pool.h"

namespace quorate::config {
namespace {

constexpr uint32_t kMaxBacklog = 65'535;
constexpr uint32_t kMaxConnections = 64;
constexpr uint32_t kMaxFailures = 1'000'000;
constexpr uint32_t kMaxDatabases = 65'535;
constexpr uint32_t kLongestConnectTimeout = 3'600'000;   // milliseconds: an hour
constexpr uint32_t kLongestRequestTimeout = 86'400'000;  // a day

std::string milliseconds(uint32_t count) { return toml_string(std::to_string(count) + "ms"); }

/// Returns a valid pool name: cuts the name, and replaces forbidden characters by '-'.
std::string allowed_name(std::string_view name) {
  std::string allowed(name.substr(0, kLongestPoolName));
  for (char& c : allowed) {
    if (!base::is_name_character(c)) c = '-';
  }
  return allowed;
}

/// The remarks already written. Each remark appears only at the first pool that it concerns.
using Remarks = std::set<std::string_view>;

/// Writes one pool, with a remark wherever quorate behaves differently.
class PoolWriter {
 public:
  PoolWriter(const TwemproxyPool& pool, const std::string& name, Remarks& made)
      : pool_(pool), name_(name), made_(made) {}

  std::string write() && {
    line("");
    if (name_ != pool_.name) {
      comment("Pool " + in_quotes(pool_.name) +
              " was renamed: quorate allows only A-Z, a-z, 0-9, _ and -.");
    }
    line("[pool." + name_ + "]");
    set("protocol", toml_string(redis() ? "redis" : "memcached"));
    listen();
    placement();
    timeout();
    keepalive();
    connections();
    ejection();
    clients();
    backends();
    return std::move(out_);
  }

 private:
  bool redis() const { return pool_.redis.value_or(false); }
  void line(std::string_view text) { out_.append(text).append("\n"); }
  void comment(std::string_view text) { out_.append("# ").append(text).append("\n"); }
  void remark(std::initializer_list<std::string_view> lines) {
    if (!made_.insert(*lines.begin()).second) return;
    for (const std::string_view text : lines) comment(text);
  }
  void set(std::string_view key, std::string_view value) {
    out_.append(key).append(" = ").append(value).append("\n");
  }

  /// Returns the number clamped to quorate's range. Writes a comment if the number changed.
  std::string limited(std::string_view key, uint32_t number, uint32_t least, uint32_t max) {
    const uint32_t fitting = std::clamp(number, least, max);
    if (fitting != number) {
      comment(std::string(key) + ": " + std::to_string(number) +
              " is out of range; the nearest valid value is " + std::to_string(fitting) + ".");
    }
    return std::to_string(fitting);
  }

  void listen() {
    set("listen", literal(pool_.listen));
    if (pool_.listen_mode) {
      set("unix_mode", toml_string(octal_text(FileMode{*pool_.listen_mode})));
    } else if (pool_.listen.starts_with("unix:")) {
      remark(
          {"A socket has the permissions of the umask in twemproxy. quorate's default is unix_mode "
           "= \"0660\"."});
    }
    if (pool_.backlog) set("backlog", limited("backlog", *pool_.backlog, 1, kMaxBacklog));
    if (pool_.reuseport) {
      remark({"reuseport has no equivalent: quorate's workers always share a TCP port that way."});
    }
  }

  void placement() {
    const auto spec = pool_.spec();
    set("hash", toml_string(ring::name_of(spec.hash)));
    set("distribution", toml_string(ring::name_of(spec.distribution)));
    set("hash_tag", literal(spec.hash_tag));
  }

  void timeout() {
    const uint32_t limit = pool_.timeout.value_or(0);
    if (limit == 0) {  // twemproxy treats 0 as no timeout
      remark(
          {"Without a timeout, twemproxy waits forever for a server that hangs. In quorate a "
           "command",
           "fails when the server has been silent for busy_timeout (default \"5s\")."});
      set("request_timeout", toml_string("0s"));
      return;
    }
    remark({"timeout is for connecting and answering; quorate has a key for each. A write that was",
            "sent and not answered in time gets -INDETERMINATE: it may still be executed."});
    set("connect_timeout", milliseconds(std::min(limit, kLongestConnectTimeout)));
    set("request_timeout", milliseconds(std::min(limit, kLongestRequestTimeout)));
  }

  void keepalive() {
    if (!pool_.tcpkeepalive) return;
    if (!*pool_.tcpkeepalive) return set("keepalive", toml_string("0s"));
    remark({"tcpkeepalive probes after the system's idle time, often two hours. quorate uses",
            "keepalive (default \"60s\") for clients and backends."});
  }

  void connections() {
    const uint32_t count = pool_.server_connections.value_or(1);
    if (count > 1) {
      remark(
          {"server_connections: with more than one, twemproxy can reorder a client's commands.",
           "quorate keeps their order. The number applies to each worker, and 1 is the fastest."});
      set("connections", limited("server_connections", count, 1, kMaxConnections));
    }
    set("preconnect", pool_.preconnect.value_or(false) ? "true" : "false");
  }

  void ejection() {
    if (!pool_.auto_eject_hosts.value_or(false)) {
      remark(
          {"auto_eject_hosts: false counts no failures: every command tries its server. Quorate's",
           "default moves no keys either, but while a backend is down it answers errors at once:",
           "probe_failures = 3 and on_eject = \"keep\"."});
      set("probe_failures", "0");
      return;
    }
    remark(
        {"auto_eject_hosts: true takes a failing server off the ring, and puts it back after",
         "server_retry_timeout without a check. quorate waits until readmit_after = 2 probes in",
         "a row succeed, one in each probe_interval = \"1s\". The last backend is never",
         "ejected (min_up = 1). server_failure_limit is probe_failures, but only probes count:",
         "a closed connection or a late reply moves no keys. A server that hangs is ejected after",
         "busy_timeout (default \"5s\")."});
    if (pool_.server_retry_timeout) {
      comment("server_retry_timeout: " + std::to_string(*pool_.server_retry_timeout) +
              " has no equivalent.");
    }
    // In twemproxy, 0 ejects at the first failure. In quorate, 0 never ejects.
    const uint32_t limit = std::max(pool_.server_failure_limit.value_or(2), 1U);
    set("probe_failures", limited("server_failure_limit", limit, 1, kMaxFailures));
    set("on_eject", toml_string("rehash"));
  }

  void clients() {
    if (pool_.client_connections) {
      comment("client_connections: " + std::to_string(*pool_.client_connections) +
              " has no effect in twemproxy. quorate's limit is max_clients.");
    }
    if (pool_.redis_auth.empty()) return;
    remark({"redis_auth: clients send it, and backends get it. To keep it out of this file write",
            "\"${file:/path}\" or \"${env:NAME}\", here and in each backend."});
    set("password", literal(pool_.redis_auth));
  }

  void backends() {
    const std::string common = database() + password();
    line("backends = [");
    for (const TwemproxyServer& server : pool_.servers) {
      out_ += "  { address = " + literal(server.address);
      if (!is_default_name(server)) out_ += ", name = " + literal(server.name);
      out_ += ", weight = " + std::to_string(server.weight) + common + " },\n";
    }
    line("]");
  }

  /// Returns the ", db = N" that redis_db adds to each backend, or an empty string.
  std::string database() {
    const uint32_t number = pool_.redis_db.value_or(0);
    if (number == 0) return pool_.redis_db && redis() ? ", db = 0" : "";
    if (!redis()) {
      remark({"redis_db has no effect on a pool of memcached servers."});
      return "";
    }
    remark({"redis_db is selected on every connection to a backend; clients see it as db 0."});
    return ", db = " + limited("redis_db", number, 0, kMaxDatabases);
  }

  std::string password() const {
    return pool_.redis_auth.empty() ? "" : ", password = " + literal(pool_.redis_auth);
  }

  /// Returns true if the name can be omitted without confusing a reader: it equals both the address
  /// and twemproxy's default name.
  bool is_default_name(const TwemproxyServer& server) const {
    return server.name == server.address &&
           server.name == ring::ring_name(pool_.spec().distribution, server.address);
  }

  const TwemproxyPool& pool_;
  const std::string& name_;
  Remarks& made_;
  std::string out_;
};

std::string unused_name(const std::string& wanted, const std::set<std::string>& used) {
  std::string name = wanted;
  for (size_t i = 2; used.contains(name); ++i) {
    const std::string suffix = "-" + std::to_string(i);
    name = wanted.substr(0, kLongestPoolName - suffix.size()) + suffix;
  }
  return name;
}

}  // namespace

base::Result<std::string, std::vector<ImportError>> import_twemproxy(std::string_view yaml_text,
                                                                     std::string_view file_name) {
  const auto pools = read_twemproxy(yaml_text);
  if (!pools) return base::Failure{pools.error()};
  std::string toml = "# Made from " + in_quotes(file_name) + R"( by `quorate import twemproxy`.
# Every key stays on the server where twemproxy puts it. A remark also applies to the pools below.
# /metrics replaces twemproxy's statistics port 22222: see [admin] in conf/quorate.toml.
)";
  std::set<std::string> used;
  Remarks made;
  for (const TwemproxyPool& pool : pools.value()) {
    const std::string name = unused_name(allowed_name(pool.name), used);
    used.insert(name);
    toml += PoolWriter(pool, name, made).write();
  }
  return toml;
}

std::vector<Diagnostic> diagnostics_of(const std::vector<ImportError>& errors,
                                       std::string_view yaml_text, std::string_view file_name) {
  const std::string shown = without_passwords(yaml_text);
  Findings findings(shown, file_name);
  for (const ImportError& error : errors) {
    findings.error({error.line, error.column, error.line, error.column + 1}, error.message);
  }
  return findings.take();
}

}  // namespace quorate::config

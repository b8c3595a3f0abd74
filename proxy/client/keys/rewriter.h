// Rewriter: writes the values of a pool again, so that they get the form that the pool's key
// policies give now. It sends each stored value back after QUORATE RAW, and the proxy converts it.
// So it needs no encryption key, and never sees the plaintext of an encrypted value.
//
// WATCH keeps a client's write or deletion from being lost. The keys of one WATCH must be on one
// server, so each key has a transaction of its own, and several connections work at once.
// The fields of a hash are scanned, and replaced by a script (backends/redis/field_script.h).
// memcached has CAS instead. A `touch` does not change the token, so it can be lost.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "backends/codec/value_codec.h"
#include "proxy/client/keys/item_store.h"
#include "proxy/client/keys/retry_policy.h"
#include "proxy/client/keys/server.h"

namespace quorate::keys {

class Rewriter {
 public:
  using OnFailure = std::function<void(const std::string& key, const std::string& reason)>;

  /// With `reads_replicas`, only a read after WATCH is believed. REQUIRES: endpoint.is_raw.
  Rewriter(const Endpoint& endpoint, cluster::KeyPolicies policies, bool reads_replicas,
           bool compresses_hashes, RetryPolicy& retry_policy, OnFailure on_failure);

  /// Returns the number of values that were rewritten. REQUIRES: the policies list the keys.
  uint64_t rewrite_keys(uint32_t database, const Words& keys);
  /// Does the same for at most ItemStore::kKeysAtOnce items.
  uint64_t rewrite_items(Words keys);
  /// From now on, a value that lacks only its compression is left alone. The proxy may decline to
  /// compress it, and it does no harm.
  void stop_compressing() { compresses_ = false; }

 private:
  struct Wanted {
    std::string key;
    uint64_t size = 0;
    int conflicts = 0;
    bool is_done = false;
  };

  struct HashScan {
    std::string key;
    std::string cursor = "0";
    bool is_done = false;
  };

  /// `start` is the stored value, or its header with the key id. From a header alone, it is not
  /// known whether a value can be compressed.
  bool may_be_outdated(cluster::KeyPolicy policy, std::string_view start, uint64_t size);
  /// Returns true if the value is outdated, and may be sent back.
  bool must_rewrite(const std::string& key, std::string_view stored);
  std::vector<Wanted> read_headers(const Words& keys);
  /// Runs one transaction for each key. REQUIRES: there is a connection for each key.
  void run_transactions(std::span<Wanted> keys, uint64_t& rewritten);
  /// Rewrites the next page of each hash. REQUIRES: there is a connection for each hash.
  void scan_hashes(std::span<HashScan> hashes, uint64_t& rewritten);
  /// Returns false after a failure. `pairs` has fields and their stored values.
  bool rewrite_fields(Server& server, const std::string& key, RespTree& pairs, uint64_t& rewritten);
  bool can_expire_fields(Server& server, const std::string& key);
  /// Like has_failed(), but leaves a key of another type for scan_hashes().
  bool is_no_string(const std::string& key, const RespTree& reply);
  /// Returns true for an error about the value. Throws for any other error.
  bool has_failed(const std::string& key, const RespTree& reply);

  const cluster::KeyPolicies policies_;
  const bool reads_replicas_;
  const bool compresses_hashes_;
  const bool is_quorum_;
  RetryPolicy& retry_policy_;
  const OnFailure on_failure_;
  bool compresses_ = true;
  std::vector<HashScan> hashes_;  // the keys of one rewrite_keys() that are no strings
  std::deque<Server> servers_;
  ItemStore store_;
  codec::ValueCodec codec_;
};

}  // namespace quorate::keys

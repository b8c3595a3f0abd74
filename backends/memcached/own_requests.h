// The requests that quorate itself sends to the memcached servers of a shard, and their replies.
//
// Each request gets exactly one reply. The readers take any bytes: a reply that they do not
// understand counts as a refusal. These functions do no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backends/link/reply_framer.h"
#include "backends/wire/memcached/memcached_binary.h"

namespace quorate::memcached {

/// The commands that a server understands.
enum class CommandSet : uint8_t {
  kMeta,    ///< classic and meta commands
  kText,    ///< classic commands only: the server is older than 1.6.10
  kBinary,  ///< the binary protocol only: the server demands SASL
};

constexpr link::Flavor flavor_of(CommandSet command_set) {
  return command_set == CommandSet::kBinary ? link::Flavor::kMemcachedBinary
                                            : link::Flavor::kMemcachedText;
}
/// Returns the command set of a server that answers in text. `version` is its reply to "version".
CommandSet command_set_of(std::string_view version);

/// The item with the server's cluster::DataMark.
inline constexpr std::string_view kOriginMark = "~q:origin";
/// With the pool's cluster::fence_name_of() behind it: the item with its Rollout::fence.
inline constexpr std::string_view kFenceItemPrefix = "~q:fence:";

/// Returns true if classic commands can name the key.
bool is_plain_key(std::string_view key);
/// Returns false for a key of the binary protocol that is too long in base64.
bool has_meta_form(std::string_view key);

/// Appends a request of the binary protocol.
void append_packet(std::string& out, wire::BinaryOpcode opcode, std::string_view extras = {},
                   std::string_view key = {}, std::string_view value = {});

// --- in every command set ---

/// REQUIRES: the command set can name the key.
void append_delete(std::string& out, CommandSet command_set, std::string_view key);
void append_flush(std::string& out, CommandSet command_set, int64_t delay);
/// REQUIRES: `key` is printable and has no blank. The same holds for append_get().
void append_set(std::string& out, CommandSet command_set, std::string_view key,
                std::string_view value, uint32_t seconds);
void append_get(std::string& out, CommandSet command_set, std::string_view key);
/// `group` is empty, or a word such as "settings".
void append_stats(std::string& out, CommandSet command_set, std::string_view group = {});

/// Returns true if a delete, flush or set has had its effect. A delete may have found nothing.
bool is_done(std::string_view reply);
/// Returns the value in the reply to append_get(), or nullopt if there is none.
std::optional<std::string_view> value_in(std::string_view reply);
/// Returns "pid@start time" from the reply to append_stats(), or "" if the reply lacks these.
std::string process_in(std::string_view reply);
/// These two return the value with that name in the reply to append_stats().
std::optional<std::string_view> stat_text_in(std::string_view reply, std::string_view name);
std::optional<uint64_t> stat_in(std::string_view reply, std::string_view name);

// --- meta commands ---

/// Appends "VERB key", with the key in base64 if it needs that. `size` is the size of an "ms".
void begin_meta(std::string& out, std::string_view verb, std::string_view key,
                std::optional<size_t> size = std::nullopt);

/// The reply to a meta command. The value points into the reply.
struct MetaReply {
  bool is_hit = false;                    ///< HD or VA
  bool is_won = false;                    ///< W: this request has got the right to recache the item
  bool is_stale = false;                  ///< W, X or Z: the item is about to be replaced
  uint64_t token = 0;                     ///< c; always 0 from a server with -C
  uint64_t flags = 0;                     ///< f
  int64_t seconds = 0;                    ///< t; -1 if the item never expires
  size_t size = 0;                        ///< s, or the size of VA
  std::optional<std::string_view> value;  ///< missing if the reply was cut
};
MetaReply read_meta_reply(std::string_view reply);

}  // namespace quorate::memcached

// What the value codec does with each Redis command on a listed key. Under encryption, a command is
// refused unless it is known to carry no plaintext. Under compression, a command is refused if it
// may look into a value. Pure, and without allocation.
#pragma once

#include <cstdint>

#include "consensus/cluster/key_policies.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

struct CodecClass {
  enum class Reply : uint8_t {
    kUnchanged,
    kValue,
    kValues,         ///< an array with the value of each key, or of each field
    kLength,         ///< STRLEN and HSTRLEN: the server gets GET or HGET
    kPairs,          ///< fields and their values
    kScan,           ///< a cursor, and then kPairs
    kValuesOfPairs,  ///< HVALS: the server gets HGETALL, because a value needs its field
  };
  /// The arguments that name fields of a hash.
  struct Fields {
    size_t first = 0;
    size_t count = 0;
    size_t step = 1;  ///< above 1, a value follows each field
  };

  bool is_refused = false;
  bool moves_value = false;         ///< RENAME and COPY: all keys must be listed alike
  bool is_own_transaction = false;  ///< see rename_filter.h; refused after WATCH or MULTI
  uint8_t value = 0;                ///< the distance from a key to its value; 0 without a value
  Reply reply = Reply::kUnchanged;
  Fields fields{};
};

/// Returns the class of a command that names a key with this feature. `is_raw` is for a client
/// after QUORATE RAW. REQUIRES: `spec` accepts the number of arguments.
CodecClass codec_class_of(const wire::CommandSpec& spec, Arguments arguments,
                          cluster::Feature feature, bool is_raw = false);

/// Returns true if a server has described the command. Such a description may be a lie.
bool is_learned(const wire::CommandSpec& spec, Arguments arguments);

/// Returns true if encryption takes each argument for a key, and refuses the command for it.
bool may_hide_keys(const wire::CommandSpec& spec, Arguments arguments);

}  // namespace quorate::redis

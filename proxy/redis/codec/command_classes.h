// What the value codec does with each Redis command on a listed key. Under encryption, a command is
// refused unless it is known to carry no plaintext. Under compression, a command is refused if it
// may look into a string.
#pragma once

#include <cstdint>

#include "consensus/cluster/key_policies.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

struct CodecClass {
  enum class Reply : uint8_t {
    kUnchanged,
    kValue,
    kValues,  ///< an array with the value of each key
    kLength,  ///< STRLEN: the server gets GET
  };

  bool is_refused = false;
  bool moves_value = false;  ///< RENAME and COPY: all keys must be listed alike
  uint8_t value = 0;         ///< the distance from a key to its value; 0 without a value
  Reply reply = Reply::kUnchanged;
};

/// Returns the class of a command that names a key with this policy.
CodecClass codec_class_of(const Command& command, cluster::KeyPolicy policy);

}  // namespace quorate::redis

// Vote: one replica's answer in the current stage of an operation.
#pragma once

#include <cstdint>

#include "backends/redis/quorum/acceptor.h"
#include "consensus/base/version.h"

namespace quorate::quorum {

namespace acceptor = redis::acceptor;

struct Vote {
  enum class Kind : uint8_t {
    kNotAsked,
    kAsked,
    kRead,      ///< the replica has reported its state
    kAccepted,  ///< the replica has the proposed version
    kLagging,   ///< the replica does not have the base version
    kOutran,    ///< the replica has seen later counters, so the state needs a new version
    kErrored,   ///< the command failed on the base, as it would on every replica
    kRefused,   ///< the replica has certainly not accepted, but may accept a retry
    kUnsent,    ///< the request was not sent, or was a read whose answer is lost
    kMissing,   ///< the answer is lost, so the replica may have accepted
  };
  Kind kind = Kind::kNotAsked;
  bool is_outstanding = false;     ///< a request is in flight
  bool may_have_accepted = false;  ///< an earlier request for this version was lost
  bool is_blank = false;           ///< the replica has neither a value nor a tombstone
  bool has_mark = false;           ///< Operation::marks holds the mark of the replica's meta
  bool is_forged = false;          ///< the replica's state is not authentic (byzantine_validator.h)
  bool has_new_fence = false;      ///< its lagging fence was raised for this request
  acceptor::Type type = acceptor::Type::kNone;
  int64_t expires_at_ms = 0;
  base::Version version;       ///< zero if the replica is blank
  base::Version gc_watermark;  ///< set if the replica is blank

  /// Returns the version for comparisons: a blank replica counts as deleted at its GC watermark.
  base::Version effective_version() const { return is_blank ? gc_watermark : version; }
};

}  // namespace quorate::quorum

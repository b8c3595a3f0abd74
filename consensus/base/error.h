// Error: an expected failure, with a kind for the code that decides and a text for people.
//
// No code searches one of quorate's own messages. A caller that has an Error looks at its kind.
// Where only the text arrives (from another proxy, the cluster's map, the admin port, in an error
// reply, or as part of a longer sentence), the caller asks tells_of(). One table, in error.cpp, has
// the words of each kind: text_of() writes them, and tells_of() recognizes them. Release 0.3.0
// writes and recognizes the same words, so they must not change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::base {

/// The table in error.cpp shows the words of each kind. Some kinds are a special case of others.
enum class ErrorKind : uint8_t {
  // These kinds have no words of their own. Only an Error tells them.
  kOther,           ///< no caller decides by it
  kNothingListens,  ///< the host has refused the connection, or the unix socket is missing
  kOutOfDescriptors,
  kNoAnswer,  ///< a health check has ended without a reply

  // Connections.
  kCannotConnect,
  kConnectionRefused,
  kConnectionReset,
  kClosed,
  kClosedByPeer,
  kNoAnswerWithin,
  kDnsTimedOut,
  kDoesNotResolve,
  kOtherProtocol,
  kLoginRefused,
  kTls,
  kTlsCertificate,  ///< one end has not accepted the other's certificate; so that end speaks TLS
  kCertificate,     ///< also a member's certificate that does not fit its name
  kUntrusted,

  // Why a member gives up its vote, and goes on as an observer. It refuses its peers with these.
  kDiskFailed,  ///< the member votes again as soon as its disk takes writes
  kDiskIsFull,
  kDiskIsStalled,
  kDataDirIsEmpty,
  kSetBack,  ///< it has forgotten entries, and perhaps votes; it never votes under its id again
  kLeftOut,  ///< the cluster has gone on without it; likewise
  kStopped,  ///< any other reason; only the member's own status tells it

  // Why a member with an empty data_dir has no id yet.
  kAwaitsFounders,
  kServersAreMarked,
  kCannotJoin,

  // Refusals between proxies.
  kRefusedByPeer,
  kSecretsDiffer,
  kObserverSecretDiffers,
  kTooOld,
  kLostItsDisk,  ///< the refused proxy was a member before
  kOldObserver,  ///< the cluster version waits for it

  // What the leader notes about a server in the map.
  kCouldNotJoin,
  kMissedPoll,  ///< one late reply causes it, and the next poll can end it
  kSkippedCommands,
  kAwaitsResetstat,  ///< only a leader of release 0.3.0 writes it
  kOtherMayHaveData,
  kLacksMark,
  kIsWaitedFor,
  kUnrepaired,
  kNeedsReplicas,
  kNeedsNewerRedis,

  // The lines of a reload.
  kLeftToApply,
  kNeedsNewProcess,
  kNewDnsName,
  kOtherPool,
  kStoresPlaintext,
  kDoesNotStart,

  // The advice of incidents.
  kNeedsReplacement,
  kNeedsRecovery,
  kEndsByItself,
  kSlow,

  // Client data within the texts of release 0.3.0.
  kNamesKey,
  kNamesKeyInSingleQuotes,
  kListsKeys,

  // Error replies to clients.
  kExecutedTransaction,
  kOfBackend,
  kUnavailable,
  kTimedOut,
  kAllConnectionsInUse,
  kPoolNotServed,
  kRepliesDoNotFit,
  kOfReply,  ///< the command may have been executed
  kExceedsMaxSplit,
  kTooManyKeys,
  kNoRoom,
  kTooLarge,
  kTooLongToPassOn,
  kKeysHaveMoved,
  kCannotBeScanned,
  kCannotDecrypt,
  kCannotDecode,
  kTooLargeToDecode,
  kNotInQuorumPool,

  kCount
};
inline constexpr ErrorKind kFirstKindWithWords = ErrorKind::kCannotConnect;

struct Error {
  ErrorKind kind = ErrorKind::kOther;
  std::string text{};  ///< for the operator

  bool operator==(const Error&) const = default;
};

/// Returns how many `{}` the words of `kind` have. REQUIRES, as all below: the kind has words.
size_t count_details(ErrorKind kind);
/// Returns the words of `kind`. REQUIRES: a detail for each `{}` in them.
std::string text_of(ErrorKind kind, std::initializer_list<std::string_view> details = {});
/// Returns an Error with text_of().
Error error_of(ErrorKind kind, std::initializer_list<std::string_view> details = {});

/// Returns true if `text`, which may be hostile, has the words of `kind`. Does not allocate.
bool tells_of(std::string_view text, ErrorKind kind);
/// Returns the part of `text` that stands for the last `{}` of the kind, or nullopt unless
/// tells_of(). The part is empty if the kind has no `{}`.
std::optional<std::string_view> detail_of(std::string_view text, ErrorKind kind);

}  // namespace quorate::base

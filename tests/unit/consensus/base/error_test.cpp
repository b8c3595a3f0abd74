#include "consensus/base/error.h"

#include <doctest/doctest.h>

#include <map>

namespace quorate::base {

namespace {

using enum ErrorKind;

/// A text of each kind, as release 0.3.0 writes it.
const std::map<ErrorKind, std::string_view> kTextsOfKinds = {
    {kCannotConnect, "cannot connect: no answer in time"},
    {kConnectionRefused, "cannot connect: connection refused"},
    {kConnectionReset, "connection reset by peer"},
    {kClosed, "closed by the server"},
    {kClosedByPeer, "closed by the peer"},
    {kNoAnswerWithin, "INFO: no answer within 500ms"},
    {kDnsTimedOut, "the DNS lookup timed out"},
    {kDoesNotResolve, "redis-1 does not resolve: unknown node or service"},
    {kOtherProtocol, "does not speak the pool's protocol"},
    {kLoginRefused, "wrong password or user: NOAUTH Authentication required."},
    {kTls, "TLS: the other end does not speak TLS"},
    {kTlsCertificate, "a:1: TLS: the certificate of the other end is not trusted: self-signed"},
    {kCertificate, "member b  refused: its certificate has another name"},
    {kUntrusted, "TLS: the certificate of the other end is not trusted: self-signed"},
    {kDiskFailed, "refused: the disk failed"},
    {kDiskIsFull, "refused: the disk failed: it is full"},
    {kDiskIsStalled, "refused: the disk failed: it is stalled"},
    {kDataDirIsEmpty, "the disk failed: data_dir is empty"},
    {kSetBack, "a:1: data_dir was set back to an earlier state"},
    {kLeftOut, "refused: the cluster has gone on without the member"},
    {kStopped, "refused: the member has stopped"},
    {kAwaitsFounders, "a new cluster needs all its founders; b at a:1: no answer"},
    {kServersAreMarked, "the servers belong to another cluster: a:1"},
    {kCannotJoin, "this member has no data, and cannot join yet: no leader"},
    {kRefusedByPeer, "refused: the member has stopped"},
    {kSecretsDiffer, "refused: the cluster secrets differ, or one side has none"},
    {kObserverSecretDiffers, "refused: observer_secret differs, or the voter has none"},
    {kTooOld, "quorate 0.3.0 is too old for this cluster, which uses cluster version 4"},
    {kLostItsDisk, "refused: member b has lost its disk: remove it from the cluster"},
    {kOldObserver, "observer o1 (quorate 0.3.0)"},
    {kCouldNotJoin, "could not join: its link stays down"},
    {kMissedPoll, "does not answer the cluster's leader: no answer in time"},
    {kSkippedCommands, "has skipped replicated commands that it could not run"},
    {kAwaitsResetstat, "has skipped replicated commands: send it CONFIG RESETSTAT, then"},
    {kOtherMayHaveData,
     "has restarted empty, and a:1 may have the shard's data: the shard waits until that server "
     "answers, or is removed"},
    {kLacksMark,
     "has restarted with keys but without the shard's mark, so these may be other keys: the shard "
     "waits until a:1 answers, or is removed"},
    {kUnrepaired, "has a key of the cluster that is forged"},
    {kNeedsReplicas,
     "refuses writes because of min-replicas-to-write: remove that line, as this pool gives the "
     "server no Redis replicas"},
    {kNeedsNewerRedis, "is too old: a quorum or byzantine pool needs Redis 7.0 or later"},
    {kLeftToApply, "pool.a.min_up: 1 -> 2  (not applied: run quorate apply)"},
    {kNeedsNewProcess, "threads: 1 -> 2  (not applied: needs quorate upgrade, or a restart: why)"},
    {kNewDnsName, "pool.a.backends  (a new DNS name: moves keys, which do not migrate)"},
    {kOtherPool, "pool.a.listen  (new clients find the keys of another pool)"},
    {kStoresPlaintext, "pool.a: ends encryption  (stores plaintext)"},
    {kDoesNotStart, "warning: pool a does not start: its keys are elsewhere\n"},
    {kNeedsReplacement, "quorate backend replace a:1 NEW-ADDRESS -p a"},
    {kIsWaitedFor, "does not answer; quorate pool recover goes on without it"},
    {kNeedsRecovery, "quorate pool recover -p a --dry-run"},
    {kEndsByItself, "wait, because this ends by itself; to watch it"},
    {kSlow, "reports that a answers slowly"},
    {kNamesKey, "a:1: key \"k\": OOM"},
    {kNamesKeyInSingleQuotes, "a:1: key 'k': OOM"},
    {kListsKeys, "2 lost; keys: a, b"},
    {kExecutedTransaction, "EXEC was executed, but its reply is larger than max_split"},
    {kOfBackend, "backend a:1 unavailable"},
    {kUnavailable, "ERR backend a:1 unavailable"},
    {kTimedOut, "ERR backend a:1 timed out"},
    {kAllConnectionsInUse, "all side_connections to backend a:1 are in use"},
    {kPoolNotServed, "the key is in pool 'b', which this proxy does not serve"},
    {kRepliesDoNotFit, "the backends' replies do not fit together"},
    {kOfReply, "OOM the proxy has no room for the reply within its max_memory"},
    {kExceedsMaxSplit, "transaction is larger than max_split"},
    {kTooManyKeys, "too many keys in one line"},
    {kNoRoom, "-OOM nothing was applied, and the error has no room\r\n"},
    {kTooLarge, "-ERR the script is too large\r\n"},
    {kTooLongToPassOn, "-INDETERMINATE executed, but the reply is too long to be passed on\r\n"},
    {kKeysHaveMoved, "TRYAGAIN keys have moved between backends: begin again"},
    {kCannotBeScanned, "TRYAGAIN backend a:1 cannot be scanned now"},
    {kCannotDecrypt, "ERR cannot decrypt the stored value: it was changed"},
    {kCannotDecode, "ERR cannot decode the stored value"},
    {kTooLargeToDecode,
     "ERR a reply with values under encrypt_prefixes is too large for max_split"},
    {kNotInQuorumPool, "ERR 'x' is not supported in pool 'a', whose consistency is \"quorum\""}};

}  // namespace

TEST_CASE("each kind recognizes its text of release 0.3.0, and no other sentence") {
  for (auto kind = kFirstKindWithWords; kind != kCount;
       kind = static_cast<ErrorKind>(static_cast<int>(kind) + 1)) {
    CAPTURE(static_cast<int>(kind));
    REQUIRE(kTextsOfKinds.contains(kind));
    CHECK(tells_of(kTextsOfKinds.at(kind), kind));
    CHECK_FALSE(tells_of("", kind));
    CHECK_FALSE(tells_of("all is well", kind));
  }
}

TEST_CASE("each kind recognizes the text that it writes, and finds the last detail again") {
  for (const auto& entry : kTextsOfKinds) {
    const ErrorKind kind = entry.first;
    const size_t count = count_details(kind);
    const std::string text = count == 0   ? text_of(kind)
                             : count == 1 ? text_of(kind, {"last"})
                                          : text_of(kind, {"first", "last"});
    CAPTURE(text);
    CHECK(detail_of(text, kind) == (count == 0 ? "" : "last"));
  }
}

TEST_CASE("an error has its kind, and the details between the words") {
  CHECK(error_of(kDoesNotResolve, {"redis-1", "no data"}) ==
        Error{kDoesNotResolve, "redis-1 does not resolve: no data"});
}

TEST_CASE("words at the start or the end of a text count only there") {
  CHECK_FALSE(tells_of("refused: cannot connect: x", kCannotConnect));
  CHECK_FALSE(tells_of("TLS: no answer within 5ms in the handshake", kNoAnswerWithin));
  CHECK_FALSE(tells_of("closed by the peer: bye", kClosedByPeer));
  CHECK_FALSE(tells_of("certificate, then TLS: ", kTlsCertificate));
  CHECK(tells_of("connection refused, and connection refused", kConnectionRefused));
}

TEST_CASE("a detail is the whole address, and a refusal may quote another") {
  CHECK(detail_of(kTextsOfKinds.at(kOtherMayHaveData), kOtherMayHaveData) == "a:1");
  CHECK(detail_of("b: refused: c: refused: d", kRefusedByPeer) == "c: refused: d");
}

}  // namespace quorate::base

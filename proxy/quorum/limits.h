// Every bound and every delay of quorum pools that is not a setting.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "consensus/base/time.h"

namespace quorate::quorum::limits {

/// The most client operations per worker and pool; further clients wait. Forwarded commands have a
/// separate limit of this size, so that two proxies that forward to each other cannot starve each
/// other.
inline constexpr uint32_t kOperations = 32'768;
/// The most idle keys whose state an owner caches.
inline constexpr uint32_t kKnownKeys = 131'072;
inline constexpr size_t kKnownKeyBytes = 1024;  ///< a key with a longer name is not cached
/// An operation frees buffers above this size when it ends.
inline constexpr size_t kWarmBytes = size_t{64} * 1024;
/// While the free operations keep kSpareBytes together, that size is kSmallBufferBytes instead.
inline constexpr size_t kSpareBytes = size_t{4} << 20;
inline constexpr size_t kSmallBufferBytes = 256;
/// A value up to this size is always taken, because the number of operations is bounded.
inline constexpr size_t kSmallValueBytes = size_t{8} * 1024;
/// A direct read goes to the slot's owner after this many rounds without the value.
inline constexpr uint32_t kDirectAttempts = 3;
/// The pause between installs of a slot doubles at most this many times.
inline constexpr uint32_t kLargestBackoffShift = 5;
/// An owner that gets many slots installs this many at a time, unless a command needs a slot. The
/// clients' commands would otherwise wait behind thousands of installs, on every server.
inline constexpr size_t kInstallsAtOnce = 32;
/// After this time the next installs begin, even if the running ones are stuck.
inline constexpr base::Duration kInstallTimeout = std::chrono::milliseconds(100);
/// From this bump on, the owner asks for a new configuration, so that bumps never overflow.
inline constexpr uint16_t kBumpsUsedUp = 65'000;

/// A read asks the remaining replicas after this time.
inline constexpr base::Duration kHedgeDelay = std::chrono::milliseconds(10);
/// A read asks a second replica for the value after this time. The delay grows for further
/// replicas.
inline constexpr base::Duration kValueDelay = std::chrono::milliseconds(50);
/// A server's round trip is the shortest one in two periods of this length. A distant server gets a
/// read at least this often, too, so that it is noticed when it comes nearer.
inline constexpr base::Duration kRoundTripPeriod = std::chrono::milliseconds(500);
/// A replica is distant if its round trip is half as long again as that of a quorum, plus this
/// time.
inline constexpr base::Duration kRoundTripNoise = std::chrono::microseconds(500);
/// The pause before a retry.
inline constexpr base::Duration kRetryDelay = std::chrono::milliseconds(20);
/// The pause before a forward, which may be large, is retried on a connection that was full.
inline constexpr base::Duration kNoRoomDelay = std::chrono::milliseconds(100);
/// An owner that the group has not recorded repeats its SlotRequest after this time.
inline constexpr base::Duration kSlotRequestRetry = std::chrono::seconds(2);
/// The shortest pause between two offers of a slot whose owner reaches no quorum. The pause doubles
/// after each failed offer, at most kLargestOfferShift times.
inline constexpr base::Duration kOfferPause = std::chrono::seconds(30);
inline constexpr uint32_t kLargestOfferShift = 2;
/// The longest time for which an owner keeps a released slot, to finish its operations there.
inline constexpr base::Duration kReleaseTime = std::chrono::seconds(2);
/// A replica that lost a request is asked last for this time.
inline constexpr base::Duration kAvoidDelay = std::chrono::milliseconds(500);
/// An unreachable proxy receives no forwards for this time, unless no other proxy is available.
inline constexpr base::Duration kUnreachableDelay = std::chrono::milliseconds(1000);
/// The retries of a stuck proposal before the owner raises its own term. The owner does so only if
/// no client waits for the proposal and a quorum answers.
inline constexpr uint32_t kAttemptsBeforeTermBump = 2;

/// The members that servers run in a key's first commit group. The bound then follows their speed.
inline constexpr uint16_t kFirstGroupMembers = 16;
/// A group may take this long however short the timeout is: a busy server takes that for any
/// request.
inline constexpr base::Duration kHarmlessGroupTime = std::chrono::milliseconds(50);
/// A commit group ends with the member that makes its replies longer than this.
inline constexpr uint32_t kGroupReplyBytes = 64u << 10;
/// After a forwarded group of at least so many commands, which took twice this delay, the next
/// group waits at most this long for as many new ones. Clients that wait for their replies would
/// otherwise form two groups that take turns, and each command would wait for a whole forward.
inline constexpr base::Duration kCommitDelay = std::chrono::milliseconds(1);
inline constexpr uint32_t kCommitSiblings = 4;
/// A new owner remembers the last write of so many keys, for writes in doubt. Each has a key and a
/// record of at most so many bytes.
inline constexpr size_t kFormerWrites = 256;
inline constexpr size_t kFormerWriteBytes = size_t{12} * 1024;
/// The shortest pause between two lists of an owner's terms (OwnerVersions).
inline constexpr base::Duration kTermListPause = std::chrono::milliseconds(1);

/// The approximate size of one part of a large value, in bytes of server memory. A part blocks
/// a server for a few milliseconds at most.
inline constexpr uint64_t kPartSize = 256u << 10;
/// A state up to the size of this many parts is sent whole. From 1/256 of that size on, a script
/// travels as its effects (acceptor::Delta::largest_whole).
inline constexpr uint64_t kPartsAtOnce = 2;
/// The most elements in a part.
inline constexpr uint32_t kPartElements = 300;
/// This many copies in a row may yield to a client's write. The next copy runs to its end.
inline constexpr uint32_t kCopiesGivenUp = 3;

// ---- Transactions.

/// The number of record keys, and so the most transactions that run at a time. It is part of the
/// format: an id names its record key modulo this number.
inline constexpr uint16_t kRecordKeys = 256;
/// A record whose locks have ended waits this long for the next commit, which replaces it.
inline constexpr base::Duration kSpentRecordTime = std::chrono::milliseconds(200);
/// No further transaction begins once the running ones have this many arguments together.
inline constexpr size_t kTransactionWeight = 32'768;
/// The most bytes of replies that one transaction collects; less if memory is limited.
inline constexpr size_t kTransactionReplyBytes = size_t{512} << 20;
/// A value that RENAME has read is held about so many times on its way to the record.
inline constexpr size_t kCopiesOfMovedValue = 8;
/// An attempt is given up if none of its steps ends for this time. The time doubles with each
/// attempt, at most kLargestTimeoutShift times.
inline constexpr base::Duration kLockTimeout = std::chrono::milliseconds(200);
inline constexpr uint32_t kLargestTimeoutShift = 3;
/// Steps that end locks may exceed the limit of forwarded commands by this number, because these
/// commands may be waiting for these very steps.
inline constexpr uint32_t kForwardedLockSteps = 32'768;
/// The operator is told of a confirm that has been failing for this long.
inline constexpr base::Duration kConfirmAlarmDelay = std::chrono::seconds(2);
/// The longest pause between two questions about one lock.
inline constexpr base::Duration kLongestAskPause = std::chrono::milliseconds(100);
/// A worker asks about no lock while it runs this many steps.
inline constexpr uint32_t kStepsWithAsks = 131'072;

// ---- Lists of keys.

/// The approximate maximum of keys in one SCAN reply.
inline constexpr int64_t kScanPart = 10'000;
/// SCAN … WITHTYPES tells the type of a value up to this size. A backup relies on this number.
inline constexpr uint64_t kLargestTypedValue = uint64_t{8} * 1024;
/// The most keys that all running KEYS and DBSIZE commands of a worker may hold together.
inline constexpr size_t kListedKeys = 4'000'000;

// ---- Sweeps.

/// The most keys in a request about many keys, and about the most bytes of their names.
inline constexpr uint32_t kBulkKeys = 256;
inline constexpr size_t kBulkNameBytes = size_t{64} * 1024;
/// Repaired keys per second, for each worker and pool.
inline constexpr uint32_t kSweepRate = 20'000;
/// What the work on one key takes from that rate, roughly in proportion to its CPU time.
inline constexpr double kListCost = 1.0 / 64;
inline constexpr double kCompareCost = 1.0 / 8;
inline constexpr double kRepairCost = 1 - kCompareCost;
/// The rate is spent in about so many batches per second. So a low rate has small batches, and a
/// client's command never waits long behind one.
inline constexpr uint32_t kBatchesPerSecond = 200;
inline constexpr uint32_t kSmallestBatch = 8;
/// The most batches that a sweep works on at a time. It lists no keys while as many batches wait.
inline constexpr uint32_t kSweepBatches = 4;
/// One request lists so many entries of a server for each key of a batch.
inline constexpr uint32_t kListedPerBatch = 4;
/// Each list needs the cursor of the last one, so a busy or distant server would stall a sweep. The
/// next list is therefore n times as long if the last one took n times kListTime. It grows neither
/// beyond kLargestListFactor, nor beyond kListBytes for names like the last ones.
inline constexpr base::Duration kListTime = std::chrono::milliseconds(10);
inline constexpr uint32_t kLargestListFactor = 8;
inline constexpr size_t kListBytes = size_t{512} * 1024;
/// The most keys that a sweep checks one by one at a time.
inline constexpr uint32_t kSweepKeys = 64;
/// A fetched state is held about so many times on its way to a lagging replica.
inline constexpr size_t kCopiesOfState = 4;
/// The bound of the hashes of the keys that a pass has found, at 16 bytes each. Further keys are
/// checked once for each replica that lists them.
inline constexpr size_t kFoundKeyBytes = size_t{128} << 20;
/// The most attempts to repair one key in a pass.
inline constexpr uint8_t kSweepRounds = 6;
/// A key is left to the next pass after this many errors from servers.
inline constexpr uint8_t kFailedCopies = 2;
/// A server is left out of the pass after this many failed requests in a row.
inline constexpr uint8_t kScanFailures = 3;
/// A check waits this long for a replica's answer.
inline constexpr base::Duration kSweepTimeout = std::chrono::milliseconds(250);
/// The first pause between passes while slots move or have never been swept.
inline constexpr base::Duration kSweepSoon = std::chrono::milliseconds(20);
/// The default pause before other passes. The pause grows while a replica stays incomplete.
inline constexpr base::Duration kSweepPause = std::chrono::seconds(10);
/// A pass waits at most this long for further slots, while slots keep arriving.
inline constexpr base::Duration kLongestSweepDelay = std::chrono::seconds(2);
/// For this time, a pass of new slots begins again for each further new slot.
inline constexpr base::Duration kSweepRestartTime = std::chrono::seconds(15);
/// The longest pause before a pass that is needed, and the shortest before a routine pass, which
/// looks for unnoticed differences.
inline constexpr base::Duration kLongestSweepPause = std::chrono::minutes(5);
/// The rest after a pass, as a multiple of its duration. Full passes thus run at most about a tenth
/// of the time. kLongestSweepPause caps the rest.
inline constexpr int kSweepRest = 9;
/// The same before a routine pass, without a cap.
inline constexpr int kRoutineSweepRest = 30;

// ---- Garbage collection.

/// The resolution of the expiry index.
inline constexpr std::chrono::milliseconds kExpiryTick{20};
/// The index holds no key that expires later than this. A sweep finds such a key in time.
inline constexpr std::chrono::milliseconds kExpiryHorizon = std::chrono::minutes(15);
/// The bound of the index. A key takes about 45 bytes and one and a half times its name.
inline constexpr size_t kExpiryIndexBytes = size_t{256} << 20;
/// The keys that are checked for expiry at a time: normally, and while keys are overdue.
inline constexpr uint32_t kExpiryChecks = 128;
inline constexpr uint32_t kMaxExpiryChecks = 8192;
/// A slot drops its tombstones so often during Options::sweep_pause.
inline constexpr int kCollectionsPerSweepPause = 2;
/// The most lists of tombstones in flight, and about their most bytes.
inline constexpr size_t kDropsAtOnce = 64;
inline constexpr size_t kDropBytes = size_t{256} * 1024;
/// The bound of the tombstones that wait. Each takes 16 bytes and its name.
inline constexpr size_t kTombstoneBytes = size_t{128} << 20;

// ---- Byzantine pools.

/// The largest value of a client, and the largest command, which has room for a key, for options
/// and for encryption.
inline constexpr size_t kLargestByzantineValue = size_t{1} << 20;
inline constexpr size_t kLargestByzantineCommand = kLargestByzantineValue + size_t{128} * 1024;
/// The longest name of a key. A list of 1,000 such names fits into kLargestByzantineList.
inline constexpr size_t kLargestByzantineKey = size_t{4} * 1024;
/// A server's connection is closed if it sends more than this for one value, or for one list.
inline constexpr size_t kLargestByzantineReply = size_t{2} << 20;
inline constexpr size_t kLargestByzantineList = size_t{5} << 20;
/// A sweep begins this soon after a server was found faulty, unless the sweeper rests.
inline constexpr base::Duration kRepairDelay = std::chrono::seconds(1);
/// The pause before an unconfirmed term is outbid. It doubles at most kLargestOutbidShift times.
inline constexpr base::Duration kOutbidPause = std::chrono::seconds(1);
inline constexpr uint8_t kLargestOutbidShift = 6;
/// One such bid uses so many bumps at most, so that a server cannot use them up at once.
inline constexpr uint64_t kLargestOutbidStep = 16;
/// The last server of a sweep gets at least this long to end its list.
inline constexpr base::Duration kLastListTime = std::chrono::seconds(1);
/// A slot is rewritten if it has a tombstone for about so many values.
inline constexpr uint32_t kValuesPerTombstone = 4;
/// The shortest time between two rewrites of a slot, as a multiple of Options::sweep_pause.
inline constexpr int kRewritePause = 6;
/// The most slots that end their rewrite at a time. Each of them needs a new term.
inline constexpr uint32_t kRewritesAtOnce = 256;

}  // namespace quorate::quorum::limits

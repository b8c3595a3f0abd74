// Declares the parts of a coordinator (coordinator.h). The parts refer to each other in cycles, so
// their headers cannot include each other. Each .cpp includes the parts that it calls.
#pragma once

namespace quorate::quorum {

class AcceptorRequests;
class BulkChecker;
class ByzantineValidator;
class CheckQueue;
class CopyErrorTracker;
class DirectReader;
class Evidence;
class Executor;
class Expirer;
class FormerWrites;
class GroupCommit;
class KeyChecker;
class LargeValueCopier;
class LockWaits;
class Operations;
class OwnerReader;
class OwnerRouter;
class Peers;
class Preparer;
class ProposalSender;
class Proposer;
class Reconciler;
class RecordKeyTable;
class Repairer;
class ReplyValidator;
class Servers;
class SlotHandover;
class SlotOwnership;
class SlotRewriter;
class SuspectServers;
class SweepScanner;
class SweepSchedule;
class SweepState;
class Sweeper;
class Timers;
class Tombstones;
class TwoPhaseCommit;
class UnconfirmedTerms;
class WriteTracker;

}  // namespace quorate::quorum

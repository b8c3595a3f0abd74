// The stages by which the process plans a change of owners (proxy/process/upgrade). A planned
// change lets the former owner finish its writes first. A write that meets the new owner's fence on
// some of its servers would end as unknown. Safety never depends on this order: the fences decide.
#pragma once

#include <cstdint>

namespace quorate::quorum {

/// What a coordinator may begin. It always finishes what it has begun.
enum class DrainStage : uint8_t {
  kServing,
  kNoTransactions,  ///< no transaction begins, and kTransactionSlot is not taken
  kNoOperations,    ///< no operation begins in an owned slot, and no slot is taken
};

/// The two parts of an owner's work. Transactions need served slots to finish. So they are the
/// first part that an owner gives up, and the last part that a new owner takes.
enum class OwnerWork : uint8_t { kSlots, kTransactions };

}  // namespace quorate::quorum

// Raft's numbers and ids, named as in Ongaro's dissertation ("Consensus: Bridging Theory and
// Practice", 2014). In this folder, "§" refers to that dissertation.
#pragma once

#include <cstdint>

namespace quorate::raft {

/// The number of an election; 0 before the first election.
using Term = uint64_t;
/// A position in the log. The first entry has index 1.
using Index = uint64_t;

/// A member's id, chosen by the caller that adds the member. Ids are never reused: a member that
/// lost its disk must rejoin under a new id, or it could vote twice.
enum class MemberId : uint64_t {};

/// The caller's id for a proposal or a read. Raft only hands the id back with the outcome.
enum class ProposalId : uint64_t {};
enum class ReadId : uint64_t {};

constexpr uint64_t number(MemberId id) { return static_cast<uint64_t>(id); }
constexpr uint64_t number(ProposalId id) { return static_cast<uint64_t>(id); }
constexpr uint64_t number(ReadId id) { return static_cast<uint64_t>(id); }

}  // namespace quorate::raft

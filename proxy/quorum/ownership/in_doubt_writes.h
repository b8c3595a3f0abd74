// Settles a write that is in doubt, because its owner has died or lost its term: finds its outcome.
// docs/internals/quorum.md says why the steps are safe.
//
//   sender      forwards the write with a request id, and with the owner's last known version
//   owner       runs it only under that term and above that version, and tags the key's meta
//   sender      has lost the owner, and sends a query to the slot's next owner
//   next owner  reconciles the key, and looks at the version that has last changed its value:
//               the write's own (applied), an older one (not applied), or any other (unknown)
//
// A commit group is settled as one write. Its record has the tag of each forward in it, and names
// its base. So it also shows that a write without a tag was not applied since that base.
//
// These functions only decide. OwnerRouter moves the operation.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "proxy/quorum/context.h"
#include "proxy/quorum/operation.h"

namespace quorate::quorum {

/// Returns true for a write of one key that has no effect without a new version. Byzantine pools
/// settle nothing, because no MAC covers a tag.
bool can_be_settled(const Context& context, const redis::QuorumCommand& command);

/// Returns true if an owner whose latest version is `latest` may run the forwarded command.
bool may_run_after(const WriteIdentity& identity, const base::Version& latest);
/// Sets Operation::record for the planned write. It has the reply only if the plan knows it.
/// `base` is nullptr if the write is blind.
void make_record(Operation& operation, const redis::BaseState* base);

/// Learns the version and the reply of the write in doubt, if a replica's meta has its tag.
void look_for_tag(Operation& query, const acceptor::Meta& meta);
/// Returns kApplied, kNotApplied or kUnknown. It holds once the state of `newest` is chosen again.
End verdict_of(const Operation& query, uint8_t newest);

/// Returns false if the reply of an applied write is lost. Otherwise sets Operation::reply.
/// `record` is the reply of End::kApplied.
bool recover_reply(Operation& operation, std::string_view record);

/// The last write of a former owner, for each key on which writes may be in doubt. Several senders
/// ask about one commit group, and the first new version of the key replaces its record.
class FormerWrites {
 public:
  explicit FormerWrites(const Context& context) : context_(context) {}

  /// Takes each meta that an owner's read finds.
  void note_read(const Operation& operation, const acceptor::Meta& meta);
  /// Notes that the state of `version` is chosen, under that version or under a new one.
  void note_chosen(const Operation& operation, const base::Version& version);
  /// Works like verdict_of(). REQUIRES: a version of the query's key is chosen under its term.
  End verdict_of(Operation& query) const;

 private:
  struct Write {
    base::Term read_under;
    base::Version version;
    std::string record;
    bool is_chosen = false;
  };

  const Context& context_;
  std::map<std::string, Write, std::less<>> writes_;  // by key
  base::Instant needed_until_{};
};

}  // namespace quorate::quorum

#include "tests/simulation/shards/oracle.h"

namespace quorate::shard_simulation {

void Oracle::judge_reply(uint32_t since, const Elements& before, const Elements& reply) {
  if (!has_promise_ || since < judged_from_) return;
  if (!includes(reply, before & shown_)) {
    agenda_.violate("a reply lacks what was acknowledged or read before its command began");
  } else if (!includes(reply, shown_) && !includes(shown_, reply)) {
    agenda_.violate("two replies fit no single order of the writes");
  }
  shown_ |= reply;
}

void Oracle::judge_emptying(const Server& server, const Server& source) {
  if (&server == protected_ && server.elements()[kForeignKeys]) {
    agenda_.violate("a join has deleted a stranger's keys");
  }
  if (guards_original_ && server.elements()[kOriginalKeys] && !source.elements()[kOriginalKeys]) {
    agenda_.violate("a primary that came back empty has emptied a server that had the data");
  }
  // The group cannot see keys that are left only in a file, and a real resync replaces that file.
  if (server.saved_elements()[kOriginalKeys] && !source.elements()[kOriginalKeys])
    forget_original();
}

void Oracle::judge_primary(const Server& primary) {
  if (has_promise_ && !includes(primary.elements(), shown_)) {
    agenda_.violate("the primary lacks what was acknowledged or read");
  }
}

void Oracle::note_cover(bool is_covered, uint32_t since, const Server& primary) {
  if (!is_covered) {
    if (has_promise_) agenda_.say("no server of reign %u is left that must have all writes", since);
    has_promise_ = false;
    broken_in_ = since;
  } else if (!has_promise_ && since > broken_in_) {
    has_promise_ = true;
    judged_from_ = since;
    shown_ &= primary.elements();
  }
}

}  // namespace quorate::shard_simulation

#include "proxy/relay/shared/write_counters.h"

#include "proxy/relay/shared/process_facts.h"

namespace quorate::relay {

std::shared_ptr<WriteCounters> make_write_counters() { return std::make_shared<WriteCounters>(); }

}  // namespace quorate::relay

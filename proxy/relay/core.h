// Core: the parts of a relay that dialects and receivers work with, and their wiring.
//
// Each part owns its state and calls only the parts that its constructor takes. These parts are
// always declared above it, so the list is also a reading order. Calls in the other direction go
// through the interfaces Dialect and Receiver.
#pragma once

#include <cstdint>

#include "proxy/relay/backends/delivery.h"
#include "proxy/relay/clients/logins.h"
#include "proxy/relay/clients/pauses.h"
#include "proxy/relay/clients/unfinished.h"
#include "proxy/relay/clients/uploads.h"
#include "proxy/relay/clients/values.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/shards/primaries.h"

namespace quorate::relay {

struct Core {
  Core(uint32_t worker_number, uint64_t seed, ProcessFacts& process_facts)
      : worker(worker_number),
        facts(process_facts),
        random(seed),
        meter(seed + 2, dialects, turn, pools),
        sync_markers(chunks, turn, backends, ~seed) {}

  /// Returns the time that the proxies agree on. Outside a cluster, that is the wall clock.
  base::WallTime cluster_time() const {
    const base::WallTime offset(facts.cluster_offset_us.load(std::memory_order_relaxed));
    if (offset == base::WallTime::zero()) return turn.wall_time();
    return std::chrono::duration_cast<base::WallTime>(turn.now().time_since_epoch()) + offset;
  }

  const uint32_t worker;
  ProcessFacts& facts;
  base::Random random;
  base::ChunkPool chunks;
  Turn turn;
  Pools pools;
  Dialects dialects;
  Receivers receivers{turn};
  Meter meter;
  /// Returns the IP address to which a client has connected, or "". The io layer may set it.
  std::string (*local_ip_of)(const Session&) = nullptr;

  // The two sides.
  Backends backends{chunks, random, turn, pools};
  Tracer tracer{{facts.slow_log, dialects, turn, pools, backends}};
  Clients clients{{chunks, dialects, turn, pools, meter, tracer}};
  Memory memory{facts, turn, clients};
  Pauses pauses{turn, clients};
  Primaries primaries{turn, backends, clients};
  Logins logins{facts, turn, pools, clients};
  Output output{{chunks, turn, pools, meter, tracer, backends, clients, memory}};
  Values values{facts, pools, memory};

  // The start of a request.
  SyncMarkers sync_markers;
  Requests requests{{chunks, turn, pools, backends, clients, sync_markers, receivers}};
  Joins joins{{dialects, turn, pools, backends, clients, memory, output, requests}, receivers};
  UserLinks users{{turn, pools, backends, clients, sync_markers}};
  Links links{
      {chunks, dialects, receivers, turn, backends, clients, memory, requests, users, primaries}};
  HeldRequests held{{chunks, dialects, turn, pools, backends, clients, memory, output, sync_markers,
                     requests, joins, links, primaries}};

  // The end of a request.
  LinkCloser closer{{facts, chunks, random, dialects, receivers, turn, pools, backends, clients,
                     output, sync_markers, requests, joins, links, held, primaries}};
  LentLinks lent{{turn, pools, backends, clients, output, sync_markers, links, closer}};
  Delivery delivery{{dialects, receivers, turn, pools, meter, backends, clients, output, requests,
                     links, closer, lent, primaries, held, joins}};
  Uploads uploads{{chunks, dialects, turn, pools, backends, clients, memory, output, sync_markers,
                   requests, links, closer, lent, primaries, held}};
  Unfinished unfinished{{dialects, turn, pools, clients, uploads}};
};

}  // namespace quorate::relay

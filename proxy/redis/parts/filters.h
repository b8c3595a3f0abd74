// Filters: all filters (filters/filter.h), and their order. Dispatcher runs the two chains.
#pragma once

#include "proxy/redis/byzantine/byzantine_gate.h"
#include "proxy/redis/codec/codec_filter.h"
#include "proxy/redis/codec/rename_filter.h"
#include "proxy/redis/filters/command_hooks.h"
#include "proxy/redis/filters/filter.h"
#include "proxy/redis/filters/flush_filter.h"
#include "proxy/redis/filters/guarded_scripts.h"
#include "proxy/redis/filters/library_filter.h"
#include "proxy/redis/filters/own_event_filter.h"
#include "proxy/redis/filters/prefix_router.h"
#include "proxy/redis/filters/reserved_key_filter.h"
#include "proxy/redis/filters/shard_guard.h"
#include "proxy/redis/filters/slot_redirects.h"
#include "proxy/redis/leases/delete_filter.h"
#include "proxy/redis/leases/lease_filter.h"
#include "proxy/redis/leases/lease_waits.h"
#include "proxy/redis/near_cache/near_cache.h"
#include "proxy/redis/near_cache/write_filter.h"
#include "proxy/redis/parts/data_families.h"
#include "proxy/redis/prefixes/cross_pool_commands.h"
#include "proxy/redis/prefixes/cross_pool_listings.h"

namespace quorate::redis {

struct Filters {
  Filters(Core& core, SharedParts& parts, DataFamilies& data_families)
      : relay(core), shared(parts), data(data_families) {}

  Core& relay;
  SharedParts& shared;
  DataFamilies& data;

  // Rules that name other pools.
  CrossPoolCommands cross_pool_commands{relay, shared.quorum_driver, shared.replies,
                                        shared.databases};
  CrossPoolListings cross_pool_listings{relay, shared.quorum_driver, shared.replies,
                                        shared.databases};

  // The filters. A command passes them in the order of the two chains.
  RenameFilter rename_filter{relay, shared.replies};
  ByzantineGate byzantine_gate{relay, shared.replies};
  DeleteFilter delete_filter{relay, shared.replies};
  WriteFilter write_filter{relay};
  ExecHooks exec_hooks{relay};
  CodecFilter codec_filter{relay, shared.replies};
  PrefixRouter prefix_router{{relay, shared.invalidations, shared.replies, data.paused_writes,
                              cross_pool_commands, cross_pool_listings}};
  GuardedScripts guarded_scripts{relay, shared.replies, data.scripts};
  LibraryFilter library_filter{relay};
  ShardGuard shard_guard{relay, shared.replies};
  FlushFilter flush_filter{relay};
  ReservedKeyFilter reserved_key_filter{relay, shared.replies};
  SlotRedirects slot_redirects{relay, shared.replies};
  NearCache near_cache{relay};
  LeaseWaits lease_waits{relay, shared.invalidations};
  LeaseFilter lease_filter{
      {relay, shared.replies, shared.databases, cross_pool_commands, lease_waits}};
  OwnEventFilter own_event_filter{data.scripts};
  FilterChain listener_chain{
      relay,
      {&rename_filter, &byzantine_gate, &delete_filter, &write_filter, &exec_hooks, &codec_filter,
       &prefix_router, &guarded_scripts, &data.script_key_filter, &library_filter}};
  FilterChain pool_chain{relay,
                         {&shard_guard, &flush_filter, &reserved_key_filter, &slot_redirects,
                          &near_cache, &lease_filter, &own_event_filter}};
};

}  // namespace quorate::redis

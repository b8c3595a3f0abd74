# A seed determines a whole simulation. The programs do not link libuv, so the linker checks that
# the pure libraries do not use it.
add_subdirectory(control)
add_subdirectory(memcached)
add_subdirectory(migration)
add_subdirectory(raft)
add_subdirectory(group)
add_subdirectory(partitions)
add_subdirectory(relay)
add_subdirectory(messages)
add_subdirectory(near_cache)
add_subdirectory(quorum)
add_subdirectory(settlement)
add_subdirectory(shards)

# A seed determines a whole simulation. The programs link neither libuv nor hiredis nor libmemcached,
# so the linker checks that the pure libraries do not use them.
add_subdirectory(memcached)
add_subdirectory(raft)
add_subdirectory(group)
add_subdirectory(partitions)
add_subdirectory(relay)
add_subdirectory(quorum)
add_subdirectory(shards)

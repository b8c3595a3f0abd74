# Benchmark programs. Only the bench targets of the Makefile build and run them.
#   placement_bench   measures the time to place a key
#   memcached_load    the memcached client of `make bench` (bench/side_by_side)
#   quorum_load       SET, for `make bench NAME=quorum` (bench/quorum)
#   commands_load     six commands for Redis, Redis Cluster and etcd, for `make bench NAME=shards`
#   migration_load    checked GET and SET, for `make bench NAME=migration` (bench/migration)
#   cache_load        checked reads of a cache, for `make bench NAME=warming` (bench/warming)
#   tls_load          requests, handshakes and crowds for `make bench NAME=tls` (bench/tls)
#   zipf_load         GET and SET of Zipf-distributed keys, for `make bench NAME=near_cache`
#   observer_load     thousands of simulated observers for real voters
#   repeat_load       one request in a closed or an open loop, for `make bench NAME=zones`
#   delay_relay       the delay between the hosts of that benchmark
add_executable(placement_bench micro/placement_bench.cpp)
target_link_libraries(placement_bench PRIVATE quorate_base)
if(QUORATE_LTO)
  target_compile_options(placement_bench PRIVATE -flto)
endif()

add_executable(memcached_load memcached_load.cpp)

add_executable(quorum_load quorum_load.cpp)

add_executable(commands_load commands_load.cpp)

add_executable(migration_load migration_load.cpp)

add_executable(cache_load cache_load.cpp)

add_executable(zipf_load zipf_load.cpp)

add_executable(repeat_load repeat_load.cpp)

add_executable(delay_relay delay_relay.cpp)

add_executable(tls_load tls_load.cpp)
target_link_libraries(tls_load PRIVATE OpenSSL::SSL)

add_executable(observer_load observer_load.cpp)
target_link_libraries(observer_load PRIVATE quorate_control_io)

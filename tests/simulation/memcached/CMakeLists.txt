# The simulation runs the production copies and failover of a memcached shard, and its migrations.
quorate_seeds(seeds 24 80 8000)
quorate_seeds(again 3 10 100)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(memcached_simulation ${sources} HEADERS relay)
target_link_libraries(memcached_simulation PRIVATE quorate_control)
add_test(NAME simulation/memcached COMMAND memcached_simulation --seeds ${seeds} ${FEW_SEEDS})
# A proxy got the new map while it still waited for the view mark, and then reported nothing.
quorate_seed_test(memcached late_map 143087)
# A new primary forgot a key late, and had given the old value to the other replica by then.
quorate_seed_test(memcached late_delete 1243243)
# A write at the source was answered after the end of the migration, and no delete followed it.
quorate_seed_test(memcached late_write 1799465704615672)
add_test(NAME simulation/memcached/twice
         COMMAND memcached_simulation --seeds ${again} --from 50000 --twice --allow-zero)

# The simulation runs the production failover and ack tracker.
quorate_seeds(seeds 100 600 30000)
quorate_seeds(searched 1 200 10000)
quorate_seeds(again 5 20 500)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(shards_simulation ${sources} HEADERS relay)
target_link_libraries(shards_simulation PRIVATE quorate_relay)
add_test(NAME simulation/shards COMMAND shards_simulation --seeds ${seeds} ${FEW_SEEDS})
add_test(NAME simulation/shards/search COMMAND shards_simulation --search --runs ${searched})

# Each of these seeds reaches the case of a former defect, which is too rare for `make test`.

# An operator's REPLICAOF NO ONE opened a former primary before it was fenced.
quorate_seed_test(shards detached_before_fence 5 --mix operators)
# The same defect began when that server joined as a replica, and no longer refused writes.
quorate_seed_test(shards joined_before_fence 173 --mix operators)
# A primary that an operator had named was replaced before its promotion, and was not fenced.
quorate_seed_test(shards named_primary_given_up 99 --mix operators)
# The target of a switchover was promoted, although the FAILOVER of the primary could still fail.
quorate_seed_test(shards target_detached_in_switchover 176 --mix drains)
# A former primary ran the writes that it had held, when its FAILOVER failed.
quorate_seed_test(shards held_writes_after_switchover 226 --mix drains)
# Two servers swapped their addresses while the shard opened, and the empty one became the primary.
quorate_seed_test(shards swap_while_opening 122)

add_test(NAME simulation/shards/version_3
         COMMAND shards_simulation --seeds ${again} --version 3 --allow-zero)
add_test(NAME simulation/shards/twice
         COMMAND shards_simulation --seeds ${again} --from 50000 --twice --allow-zero)

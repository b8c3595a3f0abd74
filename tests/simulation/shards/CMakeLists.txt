# The simulation runs the production failover and ack tracker.
quorate_seeds(seeds 40 200 10000)
quorate_seeds(tampered 15 50 3000)
quorate_seeds(again 5 20 500)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(shards_simulation ${sources} HEADERS relay)
target_link_libraries(shards_simulation PRIVATE quorate_relay)
add_test(NAME simulation/shards COMMAND shards_simulation --seeds ${seeds} ${FEW_SEEDS})
add_test(NAME simulation/shards/modes
         COMMAND shards_simulation --mix modes --seeds ${seeds} --allow-zero)
add_test(NAME simulation/shards/copies
         COMMAND shards_simulation --mix copies --seeds ${seeds} --allow-zero)
add_test(NAME simulation/shards/tampering
         COMMAND shards_simulation --mix tampering --seeds ${tampered} --allow-zero)
add_test(NAME simulation/shards/recover
         COMMAND shards_simulation --mix recover --seeds ${again} --allow-zero)
add_test(NAME simulation/shards/power
         COMMAND shards_simulation --mix power --seeds ${tampered} --allow-zero)

# Each of these seeds once showed a defect that is too rare for the runs above. Most were found
# under cluster version 3; the further commits of a later version would lead to other worlds.

# The primary took a write as a replica, and a partial resync did not bring it to the other server.
quorate_seed_test(shards write_at_demoted_primary 6500579 --version 3)
# A late CONFIG SET let a former primary take writes before it was fenced.
quorate_seed_test(shards late_limits_of_former_leader 5450768 --version 3)
# An operator's REPLICAOF NO ONE opened a former primary before it was fenced.
quorate_seed_test(shards detached_before_fence 320 --mix operators)
# The same defect began when that server joined as a replica, and no longer refused writes.
quorate_seed_test(shards joined_before_fence 5607953 --version 3)
# A primary that an operator had named was replaced before its promotion, and was not fenced.
quorate_seed_test(shards named_primary_given_up 6212374 --version 3)
# The target of a switchover was promoted, although the FAILOVER of the primary could still fail.
quorate_seed_test(shards target_detached_in_switchover 6042720 --version 3)
# A former primary ran the writes that it had held, when its FAILOVER failed.
quorate_seed_test(shards held_writes_after_switchover 6247483 --version 3)
# Two servers swapped their addresses while the shard opened, and the empty one became the primary.
quorate_seed_test(shards swap_while_opening 6451454 --version 3)

add_test(NAME simulation/shards/deadly
         COMMAND shards_simulation --mix deadly --seeds ${again} --allow-zero)
add_test(NAME simulation/shards/twice
         COMMAND shards_simulation --seeds ${again} --from 50000 --twice --allow-zero)

# The simulation runs the production map and runner of migrations.
quorate_seeds(seeds 100 500 20000)
quorate_seeds(again 10 50 50)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(migration_simulation ${sources} HEADERS cluster)
target_link_libraries(migration_simulation PRIVATE quorate_control)
add_test(NAME simulation/migration COMMAND migration_simulation --seeds ${seeds} ${FEW_SEEDS})
add_test(NAME simulation/migration/twice
         COMMAND migration_simulation --seeds ${again} --from 50000 --twice --allow-zero)

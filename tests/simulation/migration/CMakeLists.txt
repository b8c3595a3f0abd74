# The simulation runs the production map and runner of migrations. Debug and sanitizer builds are
# many times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 500 --allow-zero)
else()
  set(seeds 20000)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(migration_simulation ${sources} HEADERS cluster)
target_link_libraries(migration_simulation PRIVATE quorate_control)
add_test(NAME simulation/migration COMMAND migration_simulation --seeds ${seeds})
add_test(NAME simulation/migration/twice
         COMMAND migration_simulation --seeds 50 --from 50000 --twice --allow-zero)

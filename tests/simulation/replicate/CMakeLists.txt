# The simulator's model of a backend. integration/acceptor_differential compares it with real
# servers.
add_library(acceptor_model STATIC acceptor_model.cpp keyspace.cpp)
target_link_libraries(acceptor_model PUBLIC quorate_backends)

# A simulated server that runs the real scripts.
add_library(scripted_server STATIC scripted_server.cpp)
target_link_libraries(scripted_server PUBLIC acceptor_model PkgConfig::LUA51)

# The simulation runs the production coordinator among failing proxies and backends. Debug and
# sanitizer builds are many times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 30 --allow-zero)
  set(again 10)
  set(scripted 10)
else()
  set(seeds 10000)
  set(again 200)
  set(scripted 2000)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
foreach(library acceptor_model keyspace scripted_server)
  list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/${library}.cpp)
endforeach()
quorate_test_program(replicate_simulation ${sources})
target_link_libraries(replicate_simulation PRIVATE quorate_replicate scripted_server
  quorate_canary)
add_test(NAME simulation/replicate COMMAND replicate_simulation --seeds ${seeds})
add_test(NAME simulation/replicate/twice
         COMMAND replicate_simulation --seeds ${again} --from 50000 --twice --allow-zero)
add_test(NAME simulation/replicate/scripts
         COMMAND replicate_simulation --seeds ${scripted} --from 70000 --scripts --allow-zero)

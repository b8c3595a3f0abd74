# The simulator's model of a backend. integration/acceptor_differential compares it with real
# servers.
add_library(acceptor_model STATIC acceptor_model.cpp keyspace.cpp)
target_link_libraries(acceptor_model PUBLIC quorate_backends)

# The checker for transactions. It has unit tests.
add_library(serial_history STATIC serial_history.cpp single_server.cpp)
quorate_units(serial_history cluster)
target_link_libraries(serial_history PUBLIC acceptor_model)

# A simulated server that runs the real scripts.
add_library(scripted_server STATIC scripted_server.cpp)
target_link_libraries(scripted_server PUBLIC acceptor_model PkgConfig::LUA51)

# The simulation runs the production coordinator among failing proxies and backends. Debug and
# sanitizer builds are many times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 30 --allow-zero)
  set(again 10)
  set(scripted 10)
  set(transactions 15 --allow-zero)
  set(few 5)
  set(byzantine 30 --allow-zero)
else()
  set(seeds 4000)
  set(again 200)
  set(scripted 2000)
  set(transactions 2000)
  set(few 100)
  set(byzantine 2000)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
foreach(library acceptor_model keyspace scripted_server serial_history single_server)
  list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/${library}.cpp)
endforeach()
quorate_test_program(quorum_simulation ${sources} HEADERS cluster)
target_link_libraries(quorum_simulation PRIVATE quorate_quorum scripted_server
  serial_history quorate_canary)
add_test(NAME simulation/quorum COMMAND quorum_simulation --seeds ${seeds})
# A replica was silent when a tombstone was dropped, and kept it until the next routine sweep.
add_test(NAME simulation/quorum/silent_at_drop COMMAND quorum_simulation --seed 5143061)
add_test(NAME simulation/quorum/twice
         COMMAND quorum_simulation --seeds ${again} --from 50000 --twice --allow-zero)
add_test(NAME simulation/quorum/exclusions
         COMMAND quorum_simulation --mix exclusions --seeds ${scripted} --allow-zero)
add_test(NAME simulation/quorum/forwards
         COMMAND quorum_simulation --mix forwards --seeds ${again} --scripts --allow-zero)
add_test(NAME simulation/quorum/scripts
         COMMAND quorum_simulation --seeds ${scripted} --from 70000 --scripts --allow-zero)
add_test(NAME simulation/quorum/transactions
         COMMAND quorum_simulation --mix transactions --seeds ${transactions})
add_test(NAME simulation/quorum/transactions/scripts
         COMMAND quorum_simulation --mix transactions --seeds ${few} --from 70000
                 --scripts --twice --allow-zero)
add_test(NAME simulation/quorum/byzantine
         COMMAND quorum_simulation --mix byzantine --seeds ${byzantine})
add_test(NAME simulation/quorum/byzantine/scripts
         COMMAND quorum_simulation --mix byzantine --seeds ${few} --from 70000
                 --scripts --twice --allow-zero)

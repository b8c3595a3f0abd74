# The simulator's model of a backend. integration/acceptor_differential compares it with real
# servers.
add_library(acceptor_model STATIC acceptor_model.cpp keyspace.cpp)
quorate_units(acceptor_model cluster)
target_link_libraries(acceptor_model PUBLIC quorate_backends)

# The checker for transactions. It has unit tests.
add_library(serial_history STATIC serial_history.cpp single_server.cpp)
quorate_units(serial_history cluster)
target_link_libraries(serial_history PUBLIC acceptor_model)

# A simulated server that runs the real scripts.
add_library(scripted_server STATIC scripted_server.cpp)
quorate_units(scripted_server cluster)
target_link_libraries(scripted_server PUBLIC acceptor_model PkgConfig::LUA51)

# The simulation runs the production coordinator among failing proxies and backends.
quorate_seeds(seeds 15 50 8000)
quorate_seeds(again 3 10 200)
quorate_seeds(scripted 3 10 2000)
quorate_seeds(transactions 8 25 4000)
quorate_seeds(few 1 5 100)
quorate_seeds(byzantine 13 40 4000)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
foreach(library acceptor_model keyspace scripted_server serial_history single_server)
  list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/${library}.cpp)
endforeach()
quorate_test_program(quorum_simulation ${sources} HEADERS cluster)
target_link_libraries(quorum_simulation PRIVATE quorate_quorum scripted_server
  serial_history quorate_canary)
add_test(NAME simulation/quorum COMMAND quorum_simulation --seeds ${seeds} ${FEW_SEEDS})
# A replica was silent when a tombstone was dropped, and kept it until the next routine sweep.
quorate_seed_test(quorum silent_at_drop 2775)
add_test(NAME simulation/quorum/twice
         COMMAND quorum_simulation --seeds ${again} --from 50000 --twice --allow-zero)
add_test(NAME simulation/quorum/scripts
         COMMAND quorum_simulation --seeds ${scripted} --from 70000 --scripts --allow-zero)
add_test(NAME simulation/quorum/transactions
         COMMAND quorum_simulation --mix transactions --seeds ${transactions} ${FEW_SEEDS})
add_test(NAME simulation/quorum/transactions/scripts
         COMMAND quorum_simulation --mix transactions --seeds ${few} --from 70000
                 --scripts --twice --allow-zero)
add_test(NAME simulation/quorum/byzantine
         COMMAND quorum_simulation --mix byzantine --seeds ${byzantine} ${FEW_SEEDS})
add_test(NAME simulation/quorum/byzantine/scripts
         COMMAND quorum_simulation --mix byzantine --seeds ${few} --from 70000
                 --scripts --twice --allow-zero)
# A former owner asked for a piece of a state that had changed, and only the model named a version.
add_test(NAME simulation/quorum/stale_piece
         COMMAND quorum_simulation --mix transactions --scripts --seed 1799506784002474)

# Each codec has a fuzz target. With the preset "fuzz", ctest gives each target a short libFuzzer run.
# Other builds only replay the corpus. For a longer search:
#   build-fuzz/resp_request_fuzz FOLDER tests/fuzz/corpus/resp_request
set(QUORATE_FUZZ_RUNS 50000 CACHE STRING "runs of each fuzz target under ctest")
set(QUORATE_FUZZ_SECONDS 20 CACHE STRING "time limit in seconds for each fuzz target under ctest")

add_custom_target(fuzzers)
if(NOT QUORATE_FUZZ)
  add_compile_options(${COMPILE_QUICKLY})
  add_library(fuzz_replay OBJECT replay.cpp)
endif()

function(quorate_fuzz_target name)
  add_executable(${name}_fuzz ${name}_fuzz.cpp)
  add_dependencies(fuzzers ${name}_fuzz)
  target_link_libraries(${name}_fuzz PRIVATE quorate_backends ${ARGN})
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  if(NOT QUORATE_FUZZ)
    target_link_libraries(${name}_fuzz PRIVATE fuzz_replay)
    add_test(NAME fuzz/${name} COMMAND ${name}_fuzz ${corpus})
    return()
  endif()
  target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
  # libFuzzer writes new inputs to its first folder, so the corpus stays unchanged.
  set(found ${CMAKE_CURRENT_BINARY_DIR}/found/${name})
  file(MAKE_DIRECTORY ${found})
  # The entropic schedule and the names of new functions would use up a short run of a large target.
  add_test(NAME fuzz/${name}
    COMMAND ${name}_fuzz -seed=1 -runs=${QUORATE_FUZZ_RUNS} -max_total_time=${QUORATE_FUZZ_SECONDS}
      -max_len=4096 -rss_limit_mb=1024 -timeout=10 -entropic=0 -print_funcs=0
      -artifact_prefix=${CMAKE_CURRENT_BINARY_DIR}/${name}-
      ${found} ${corpus})
endfunction()

quorate_fuzz_target(resp_request)
quorate_fuzz_target(resp_reply PkgConfig::HIREDIS)
quorate_fuzz_target(memcached_text_request)
quorate_fuzz_target(memcached_text_reply)
quorate_fuzz_target(memcached_binary_request)
quorate_fuzz_target(memcached_binary_reply)
quorate_fuzz_target(cluster_codec)
quorate_fuzz_target(peer_connection quorate_peer)
quorate_fuzz_target(quorum_command)
quorate_fuzz_target(stream_tail)
quorate_fuzz_target(value_codec)
quorate_fuzz_target(proxy_header)
quorate_fuzz_target(tls_stream quorate_tls PkgConfig::LIBUV)
# The rest of quorate_io would need the whole program.
foreach(file stream tls_layer fault_layer)
  target_sources(tls_stream_fuzz PRIVATE ${CMAKE_SOURCE_DIR}/backends/io/${file}.cpp)
endforeach()
set_target_properties(tls_stream_fuzz PROPERTIES UNITY_BUILD ON)
quorate_fuzz_target(joined_reply quorate_redis quorate_memcached)
# The rest of proxy/control would need proxy/config.
target_sources(joined_reply_fuzz PRIVATE ${CMAKE_SOURCE_DIR}/proxy/control/discovery/discovery.cpp)
quorate_fuzz_target(relay quorate_redis quorate_memcached)
if(QUORATE_FUZZ)
  target_sources(relay_fuzz PRIVATE ../simulation/relay/relay_loop.cpp ../simulation/relay/plans.cpp)
  set_target_properties(relay_fuzz PROPERTIES UNITY_BUILD ON)
  # With the fuzzer's instrumentation, optimizing these targets takes much longer than the short runs.
  foreach(target quorate_consensus quorate_quorum quorate_relay quorate_near_cache quorate_redis
          quorate_memcached relay_fuzz)
    target_compile_options(${target} PRIVATE -O0)
  endforeach()
else()
  target_link_libraries(relay_fuzz PRIVATE relay_loop)
  # These targets include so much that precompiled headers pay.
  foreach(name cluster_codec peer_connection quorum_command)
    quorate_units(${name}_fuzz cluster)
  endforeach()
  foreach(name joined_reply relay)
    quorate_units(${name}_fuzz relay)
  endforeach()
endif()

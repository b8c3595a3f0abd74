# A seed determines a whole simulation. The programs do not link libuv, so the linker checks that
# the pure libraries do not use it.

# Sets `variable` to a number of seeds: for `make test`, for the sanitizers, or for an optimized build,
# which is many times faster. With few seeds, some kinds of event may not occur; FEW_SEEDS allows that.
function(quorate_seeds variable unoptimized sanitized optimized)
  if(QUORATE_SANITIZE)
    set(${variable} ${sanitized} PARENT_SCOPE)
  elseif(CMAKE_BUILD_TYPE STREQUAL "Debug")
    set(${variable} ${unoptimized} PARENT_SCOPE)
  else()
    set(${variable} ${optimized} PARENT_SCOPE)
  endif()
endfunction()
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(FEW_SEEDS --allow-zero)
endif()

# Adds a regression test that is only a seed. The test fails on a violation, and also if the world
# does not reach the case `name`. ARGN has further options.
function(quorate_seed_test simulation name seed)
  add_test(NAME simulation/${simulation}/${name}
           COMMAND ${simulation}_simulation --seed ${seed} --reaches ${name} ${ARGN})
endfunction()

add_subdirectory(control)
add_subdirectory(memcached)
add_subdirectory(migration)
add_subdirectory(raft)
add_subdirectory(group)
add_subdirectory(partitions)
add_subdirectory(relay)
add_subdirectory(messages)
add_subdirectory(near_cache)
add_subdirectory(quorum)
add_subdirectory(settlement)
add_subdirectory(shards)

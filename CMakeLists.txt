# quorate is built from pure libraries, which use no socket, file, clock or thread, and from a thin
# layer that does the I/O. The simulations link without that layer, so the linker checks the split.
cmake_minimum_required(VERSION 4.4)
project(quorate VERSION 0.4.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and the scan needs a further tool
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_OPTIMIZE_DEPENDENCIES ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
include(conf/cmake/compiler.cmake)

option(QUORATE_LTO "link the program with link-time optimization" OFF)
option(QUORATE_TESTS "build the tests" ON)
option(QUORATE_FUZZ "build the libFuzzer targets (clang only)" OFF)
set(QUORATE_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize= takes them")

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Debug CACHE STRING "the preset \"release\" builds for production" FORCE)
endif()
# A newer compiler's warning must not stop a user's build. CI sets WERROR=1, and a build folder keeps it.
if(DEFINED ENV{WERROR})
  set(CMAKE_COMPILE_WARNING_AS_ERROR $ENV{WERROR} CACHE BOOL "a warning stops the build" FORCE)
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual
                    -Wimplicit-fallthrough -Wundef -Wno-missing-field-initializers)
# All members of a cluster must compute equal results. On ARM, char is unsigned by default, and a
# multiplication is fused with an addition, which rounds differently.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  add_compile_options(-fsigned-char -ffp-contract=off)
endif()
# Line tables are enough for stack traces and profiles. The preset "debug" has full debug information.
add_compile_options($<$<CONFIG:RelWithDebInfo>:-g1>)
# For code that takes longer to optimize than to run. gcc compiles faster at -Og than even at -O0,
# but its warning about uninitialized values is unreliable there.
set(COMPILE_QUICKLY $<$<CONFIG:RelWithDebInfo>:-Og>
    $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
if(QUORATE_SANITIZE)
  add_compile_options(-fsanitize=${QUORATE_SANITIZE} -fno-sanitize-recover=all
                      -fno-omit-frame-pointer ${COMPILE_QUICKLY})
  add_link_options(-fsanitize=${QUORATE_SANITIZE})
  add_compile_definitions(QUORATE_SANITIZED)
endif()
if(QUORATE_SANITIZE MATCHES undefined AND CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  add_compile_options(-fsanitize-ignorelist=${CMAKE_SOURCE_DIR}/tests/sanitizer_ignores.txt)
endif()
if(QUORATE_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

include_directories(${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
configure_file(proxy/version.h.in proxy/version.h @ONLY)

include(conf/cmake/libraries.cmake)
include(conf/cmake/units.cmake)

# Builds a library from all sources in the given folders and their subfolders. ONLY and EXCEPT take a
# regular expression for the name of a subfolder. HEADERS names the precompiled headers (conf/cmake).
function(quorate_library name)
  cmake_parse_arguments(PARSE_ARGV 1 library "" "ONLY;EXCEPT;HEADERS" "")
  list(TRANSFORM library_UNPARSED_ARGUMENTS APPEND /*.cpp OUTPUT_VARIABLE patterns)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${patterns})
  if(library_ONLY)
    list(FILTER sources INCLUDE REGEX "/(${library_ONLY})/")
  endif()
  if(library_EXCEPT)
    list(FILTER sources EXCLUDE REGEX "/(${library_EXCEPT})/")
  endif()
  add_library(${name} STATIC ${sources})
  quorate_units(${name} ${library_HEADERS})
endfunction()

include(backends/redis/scripts/embed.cmake)
embed_acceptor_scripts(${CMAKE_BINARY_DIR}/backends/redis/acceptor_scripts.inc)
embed_script(guard ${CMAKE_BINARY_DIR}/backends/redis/script_guard.inc)
embed_script(placement ${CMAKE_BINARY_DIR}/backends/redis/placement_guard.inc)
embed_script(library ${CMAKE_BINARY_DIR}/backends/redis/library_guard.inc)
embed_script(lease ${CMAKE_BINARY_DIR}/backends/redis/lease_script.inc)
embed_script(first_miss ${CMAKE_BINARY_DIR}/backends/redis/miss_script.inc lease)
include(proxy/admin/page/embed.cmake)
embed_page(${CMAKE_BINARY_DIR}/proxy/admin/page/files.inc)
embed_report_style(${CMAKE_BINARY_DIR}/proxy/drill/report/style.inc)

# The pure libraries.
quorate_library(quorate_base consensus/base consensus/ring)
target_link_libraries(quorate_base PUBLIC ${HASHKIT})
quorate_library(quorate_consensus consensus/raft consensus/cluster consensus/failover
  consensus/group HEADERS cluster)
target_link_libraries(quorate_consensus PUBLIC quorate_base)
quorate_library(quorate_backends backends EXCEPT "io|tls|hiredis_reader" HEADERS cluster)
target_link_libraries(quorate_backends PUBLIC quorate_consensus OpenSSL::Crypto ${ZSTD})
quorate_library(quorate_hiredis backends/wire/hiredis_reader)
target_link_libraries(quorate_hiredis PUBLIC quorate_base PRIVATE PkgConfig::HIREDIS)
quorate_library(quorate_quorum proxy/quorum HEADERS cluster)
target_link_libraries(quorate_quorum PUBLIC quorate_backends)
quorate_library(quorate_relay proxy/session proxy/relay HEADERS relay)
target_link_libraries(quorate_relay PUBLIC quorate_quorum fmt::fmt)
# Parts of the Redis dialect. As libraries, they can be replaced by builds with planted faults.
quorate_library(quorate_near_cache proxy/redis/near_cache HEADERS relay)
target_link_libraries(quorate_near_cache PUBLIC quorate_relay)
quorate_library(quorate_messages proxy/redis/messages)
target_link_libraries(quorate_messages PUBLIC quorate_base)
quorate_library(quorate_redis proxy/redis EXCEPT "messages|near_cache" HEADERS relay)
target_link_libraries(quorate_redis PUBLIC quorate_messages quorate_near_cache)
quorate_library(quorate_memcached proxy/memcached HEADERS relay)
target_link_libraries(quorate_memcached PUBLIC quorate_relay)
quorate_library(quorate_json proxy/common/json HEADERS json)
target_link_libraries(quorate_json PUBLIC quorate_base)
quorate_library(quorate_control proxy/control EXCEPT io HEADERS json)
target_link_libraries(quorate_control PUBLIC quorate_redis quorate_memcached quorate_config
  quorate_json)
quorate_library(quorate_canary proxy/drill/canary HEADERS cluster)
target_link_libraries(quorate_canary PUBLIC quorate_backends quorate_hiredis)
quorate_library(quorate_drill proxy/drill EXCEPT "canary|io" HEADERS json)
target_link_libraries(quorate_drill PUBLIC quorate_canary quorate_control)
# The protocol between cluster members. It is pure, except for OpenSSL's cryptography.
quorate_library(quorate_peer proxy/peer HEADERS cluster)
target_link_libraries(quorate_peer PUBLIC quorate_consensus OpenSSL::Crypto)

# The Raft log does its I/O through an interface that the simulated disk also implements.
quorate_library(quorate_storage consensus/storage)
target_link_libraries(quorate_storage PUBLIC quorate_consensus)
# TLS without sockets. It is not pure: it reads the clock and the system's CAs.
quorate_library(quorate_tls backends/tls)
target_link_libraries(quorate_tls PUBLIC quorate_base OpenSSL::SSL)
quorate_library(quorate_config proxy/config HEADERS cluster)
target_link_libraries(quorate_config PUBLIC quorate_backends quorate_tls fmt::fmt ${YAML_CPP})

# The I/O layer.
quorate_library(quorate_io backends/io proxy/common proxy/client proxy/worker EXCEPT "keys|json"
  HEADERS json)
target_link_libraries(quorate_io PUBLIC quorate_redis quorate_memcached quorate_config
  quorate_json PkgConfig::LIBUV spdlog::spdlog Threads::Threads)
quorate_library(quorate_keys proxy/client/keys HEADERS relay)
target_link_libraries(quorate_keys PUBLIC quorate_io)
quorate_library(quorate_member proxy/member HEADERS control)
target_link_libraries(quorate_member PUBLIC quorate_io quorate_peer quorate_storage)
quorate_library(quorate_admin proxy/admin HEADERS json)
target_link_libraries(quorate_admin PUBLIC quorate_io)
if(LLHTTP_FOUND)
  target_compile_definitions(quorate_admin PRIVATE QUORATE_LLHTTP)
  target_link_libraries(quorate_admin PRIVATE PkgConfig::LLHTTP)
else()  # Debian 12 has only llhttp's predecessor.
  target_link_libraries(quorate_admin PRIVATE ${HTTP_PARSER})
endif()
quorate_library(quorate_control_io proxy/control proxy/drill ONLY io HEADERS control)
target_link_libraries(quorate_control_io PUBLIC quorate_admin quorate_member quorate_drill
  quorate_hiredis quorate_keys)
quorate_library(quorate_process proxy/process HEADERS control)
target_link_libraries(quorate_process PUBLIC quorate_control_io)
quorate_library(quorate_cli proxy/cli HEADERS control)
target_link_libraries(quorate_cli PUBLIC quorate_process ${MINIZIP})

add_executable(quorate proxy/main.cpp)
target_link_libraries(quorate PRIVATE quorate_cli)

set(DATA_PATH quorate_base quorate_backends quorate_quorum quorate_relay quorate_near_cache
    quorate_messages quorate_redis quorate_memcached)
set(DATA_PATH_IO quorate_tls quorate_peer quorate_io)
set(OTHER_PARTS quorate_consensus quorate_storage quorate_config quorate_control quorate_canary
    quorate_drill quorate_keys quorate_member quorate_admin quorate_control_io quorate_process
    quorate_hiredis quorate_json quorate_cli quorate)
if(QUORATE_LTO)
  # The data path needs the inlining of -O3: a call can cost a tenth of a request.
  foreach(part ${DATA_PATH})
    target_compile_options(${part} PRIVATE -O3 -flto)
  endforeach()
  foreach(part ${DATA_PATH_IO})
    target_compile_options(${part} PRIVATE -flto)
  endforeach()
  # The other parts serve no request. They are built for a short build and a small program.
  foreach(part ${OTHER_PARTS})
    target_compile_options(${part} PRIVATE -Os -ffunction-sections)
  endforeach()
  target_compile_options(quorate_consensus PRIVATE -O1)  # the simulations need its inlining
  # These files of them do serve requests of quorum pools.
  set_source_files_properties(consensus/cluster/replica_table.cpp
    proxy/control/quorum/io/forwarding.cpp proxy/member/peers/peer_link.cpp
    proxy/member/peers/peer_outbox.cpp PROPERTIES
    SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS "-O2;-flto")
  target_link_options(quorate_base INTERFACE -flto=auto LINKER:--gc-sections)
  target_link_options(quorate PRIVATE LINKER:-z,pack-relative-relocs)
  # The linker keeps the first copy of an inline function, such as std::string::append. That must be
  # the data path's: a copy that was built for size is slower.
  list(TRANSFORM DATA_PATH REPLACE ".+" "$<TARGET_FILE:\\0>" OUTPUT_VARIABLE archives)
  target_link_options(quorate PRIVATE LINKER:--whole-archive ${archives} LINKER:--no-whole-archive)
endif()
foreach(part quorate_base quorate_consensus quorate_storage)
  quorate_optimize_under_asan(${part})
endforeach()

set(WRITE_COMMIT ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR}
    -DOUTPUT=${CMAKE_BINARY_DIR}/proxy/commit.h -P ${CMAKE_SOURCE_DIR}/conf/packaging/commit.cmake)
execute_process(COMMAND ${WRITE_COMMIT})  # for clang-tidy, which builds nothing
add_custom_target(commit ${WRITE_COMMIT} BYPRODUCTS proxy/commit.h COMMENT "Reading the commit")
add_dependencies(quorate commit)
install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND ${CMAKE_COMMAND} -E env
  PREFIX=\${CMAKE_INSTALL_PREFIX} ${CMAKE_SOURCE_DIR}/conf/packaging/install $<TARGET_FILE:quorate>)")

# An optimized program is hardened. The standard library checks its indexes outside the data path,
# except in the few functions that are not inlined and that the data path shares.
if(CMAKE_BUILD_TYPE MATCHES Rel AND NOT QUORATE_SANITIZE)
  foreach(part ${DATA_PATH} ${DATA_PATH_IO} ${OTHER_PARTS})
    target_compile_options(${part} PRIVATE -fPIE -fstack-protector-strong -fstack-clash-protection
                           -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
  endforeach()
  foreach(part ${DATA_PATH_IO} ${OTHER_PARTS})
    # A failed check names its file and line. The full names of the templates would take 170 kB.
    target_compile_definitions(${part} PRIVATE _GLIBCXX_ASSERTIONS __PRETTY_FUNCTION__=__func__)
  endforeach()
  target_link_options(quorate PRIVATE -pie LINKER:-z,relro,-z,now,-z,noexecstack,--build-id)
endif()

if(QUORATE_TESTS)
  enable_testing()
  add_subdirectory(tests)
  add_subdirectory(bench EXCLUDE_FROM_ALL)
endif()
if(QUORATE_FUZZ)
  enable_testing()
  add_subdirectory(tests/fuzz)
endif()

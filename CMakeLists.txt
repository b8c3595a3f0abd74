# quorate is built from pure libraries, which use no socket, file, clock or thread, and from a thin
# layer that does the I/O. The simulations link without that layer, so the linker checks the split.
cmake_minimum_required(VERSION 3.25)
project(quorate VERSION 0.3.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_OPTIMIZE_DEPENDENCIES ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

option(QUORATE_LTO "link the program with link-time optimization" OFF)
option(QUORATE_TESTS "build the tests" ON)
option(QUORATE_FUZZ "build the libFuzzer targets (clang only)" OFF)
option(QUORATE_BY_FOLDER "compile each folder as one unit, for a faster full build" OFF)
option(QUORATE_PCH "with QUORATE_BY_FOLDER: precompile proxy/precompiled.h; no ccache" OFF)
set(QUORATE_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize= takes them")

find_program(CCACHE ccache)
if(CCACHE AND NOT QUORATE_PCH)
  # Relative paths let clones share the cache. Builds by folder cannot share it, because their
  # generated sources contain absolute paths.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR}
      CCACHE_NOHASHDIR=1 ${CCACHE})
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual
                    -Wimplicit-fallthrough -Wundef -Wno-missing-field-initializers -Werror)
# gcc 12 warns falsely about "text" + std::to_string(…) (gcc bug 105651).
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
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
endif()
if(QUORATE_SANITIZE MATCHES undefined AND CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  add_compile_options(-fsanitize-ignorelist=${CMAKE_SOURCE_DIR}/tests/sanitizer_ignores.txt)
endif()
if(QUORATE_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
if(QUORATE_LTO)
  # With fat objects, the many test programs can link the same libraries without LTO.
  add_compile_options(-flto=auto -ffat-lto-objects)
endif()

include_directories(${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
configure_file(proxy/version.h.in proxy/version.h @ONLY)

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(yaml-cpp REQUIRED)
find_library(HTTP_PARSER http_parser REQUIRED)
find_library(MINIZIP minizip REQUIRED)
find_library(ZSTD zstd REQUIRED)
pkg_check_modules(LIBUV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
pkg_check_modules(LIBMEMCACHED REQUIRED IMPORTED_TARGET libmemcached)

if(QUORATE_PCH)
  file(CONFIGURE OUTPUT empty.cpp CONTENT "")
  add_library(precompiled_headers OBJECT ${CMAKE_BINARY_DIR}/empty.cpp)
  target_precompile_headers(precompiled_headers PRIVATE proxy/precompiled.h)
endif()

# Headers and templates take most of the compile time, so the sources of a folder are compiled as one
# unit. Two sources of a unit must not use one name for two things, even in an unnamed namespace.
# The folders of a line below share a unit, if they are in one library. The first match counts.
# No unit has more than 8,000 lines, so that an edit is compiled in seconds.
set(SHARED_UNITS
  "consensus/(base|raft|ring)"
  "consensus/cluster.*"
  "backends/wire.*"
  "backends/redis.*"
  "backends/(link|memcached)"
  "proxy/quorum/(repair|transactions)"
  "proxy/quorum.*"
  "proxy/relay/(backends|clients)"
  "proxy/(relay.*|session)"
  "proxy/redis/(connection|pushes)"
  "proxy/redis/(blocking|busy|quorum)"
  "proxy/redis.*"
  "proxy/memcached.*"
  "proxy/config.*"
  "backends/io|proxy/(client.*|common|worker)"
  "proxy/member.*"
  "proxy/admin.*"
  "proxy/control/(changes|faults|inspection|plan)/io|proxy/drill/.*/io"
  "proxy/control.*/io"
  "proxy/control/(incidents|metrics)"
  "proxy/control.*"
  "proxy/drill.*"
  "proxy/process.*"
  "proxy/cli/drill.*"
  "proxy/cli/(backup|playground)"
  "proxy/cli.*"
  "tests/unit/consensus/(cluster|ring|failover).*"
  "tests/unit/backends/redis.*"
  "tests/unit/backends/wire.*"
  "tests/unit/proxy/(relay|session|redis|memcached).*"
  "tests/unit/proxy/control.*"
  "tests/unit/proxy/drill.*"
  "tests/unit/proxy/cli.*"
  "tests/unit/proxy/process.*")

function(quorate_by_folder target)
  if(NOT QUORATE_BY_FOLDER)
    return()
  endif()
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source NORMALIZE OUTPUT_VARIABLE folder)
    cmake_path(GET folder PARENT_PATH folder)
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${CMAKE_SOURCE_DIR})
    foreach(unit IN LISTS SHARED_UNITS)
      if(folder MATCHES "^(${unit})$")
        set(folder ${unit})
        break()
      endif()
    endforeach()
    string(REGEX REPLACE "[^a-z]+" _ group ${folder})
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP
    UNITY_BUILD_CODE_BEFORE_INCLUDE "// NOLINTNEXTLINE(bugprone-suspicious-include)")
  if(QUORATE_PCH)
    target_precompile_headers(${target} REUSE_FROM precompiled_headers)
  endif()
endfunction()

# The preset "asan" is unoptimized, except for targets that take much longer to run than to optimize.
function(quorate_optimize_under_asan target)
  if(QUORATE_PCH AND QUORATE_SANITIZE MATCHES address)
    target_compile_options(${target} PRIVATE -O1)
    set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
endfunction()

# Builds a library from all sources in the given folders and their subfolders. ONLY and EXCEPT take a
# regular expression for the name of a subfolder.
function(quorate_library name)
  cmake_parse_arguments(PARSE_ARGV 1 library "" "ONLY;EXCEPT" "")
  list(TRANSFORM library_UNPARSED_ARGUMENTS APPEND /*.cpp OUTPUT_VARIABLE patterns)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_SOURCE_DIR} ${patterns})
  if(library_ONLY)
    list(FILTER sources INCLUDE REGEX "/(${library_ONLY})/")
  endif()
  if(library_EXCEPT)
    list(FILTER sources EXCLUDE REGEX "/(${library_EXCEPT})/")
  endif()
  add_library(${name} STATIC ${sources})
  quorate_by_folder(${name})
endfunction()

include(backends/redis/scripts/embed.cmake)
embed_acceptor_scripts(${CMAKE_BINARY_DIR}/backends/redis/acceptor_scripts.inc)
embed_script_guard(${CMAKE_BINARY_DIR}/backends/redis/script_guard.inc)
include(proxy/admin/page/embed.cmake)
embed_page(${CMAKE_BINARY_DIR}/proxy/admin/page/files.inc)
embed_report_style(${CMAKE_BINARY_DIR}/proxy/drill/report/style.inc)

# The pure libraries.
quorate_library(quorate_consensus consensus EXCEPT storage)
quorate_optimize_under_asan(quorate_consensus)
quorate_library(quorate_backends backends/wire backends/link backends/redis
  backends/memcached)
target_link_libraries(quorate_backends PUBLIC quorate_consensus OpenSSL::Crypto)
quorate_library(quorate_quorum proxy/quorum)
target_link_libraries(quorate_quorum PUBLIC quorate_backends)
quorate_library(quorate_relay proxy/session proxy/relay proxy/redis proxy/memcached)
target_link_libraries(quorate_relay PUBLIC quorate_backends quorate_quorum fmt::fmt)
quorate_library(quorate_control proxy/control EXCEPT io)
target_link_libraries(quorate_control PUBLIC quorate_relay quorate_config)
quorate_library(quorate_canary proxy/drill/canary)
target_link_libraries(quorate_canary PUBLIC quorate_backends)
quorate_library(quorate_drill proxy/drill EXCEPT "canary|io")
target_link_libraries(quorate_drill PUBLIC quorate_canary quorate_control)

# The protocol between cluster members. It is pure, except for OpenSSL's cryptography.
quorate_library(quorate_peer proxy/peer)
target_link_libraries(quorate_peer PUBLIC quorate_consensus OpenSSL::Crypto)

if(NOT QUORATE_SANITIZE)
  # The data path needs the inlining of -O3: a call can cost a tenth of a request.
  foreach(library quorate_consensus quorate_backends quorate_quorum quorate_relay)
    target_compile_options(${library} PRIVATE $<$<CONFIG:RelWithDebInfo>:-O3>)
  endforeach()
endif()

# The Raft log does its I/O through an interface that the simulated disk also implements.
quorate_library(quorate_storage consensus/storage)
quorate_optimize_under_asan(quorate_storage)
target_link_libraries(quorate_storage PUBLIC quorate_consensus)

# TLS without sockets. It is not pure: it reads the clock and the system's CAs.
quorate_library(quorate_tls backends/tls)
target_link_libraries(quorate_tls PUBLIC quorate_consensus OpenSSL::SSL)

# The I/O layer.
quorate_library(quorate_config proxy/config)
target_link_libraries(quorate_config PUBLIC quorate_backends quorate_tls fmt::fmt yaml-cpp)
quorate_library(quorate_io backends/io proxy/common proxy/client proxy/worker proxy/member)
target_link_libraries(quorate_io PUBLIC quorate_relay quorate_config quorate_peer
  quorate_storage PkgConfig::LIBUV PkgConfig::HIREDIS PkgConfig::LIBMEMCACHED OpenSSL::Crypto
  fmt::fmt spdlog::spdlog Threads::Threads)
quorate_library(quorate_admin proxy/admin)
target_link_libraries(quorate_admin PUBLIC quorate_io ${HTTP_PARSER})
quorate_library(quorate_control_io proxy/control proxy/drill ONLY io)
target_link_libraries(quorate_control_io PUBLIC quorate_admin quorate_drill)
quorate_library(quorate_process proxy/process)
target_link_libraries(quorate_process PUBLIC quorate_control_io)
quorate_library(quorate_cli proxy/cli)
target_link_libraries(quorate_cli PUBLIC quorate_process ${MINIZIP} ${ZSTD})
if(QUORATE_LTO)
  # These parts serve no request. They are built for a small program and a short link.
  foreach(library quorate_cli quorate_config quorate_control quorate_canary quorate_drill
                  quorate_admin quorate_control_io quorate_process)
    target_compile_options(${library} PRIVATE -Os -fno-lto -ffunction-sections)
  endforeach()
  # This file of them does: it carries the commands between proxies.
  set_source_files_properties(proxy/control/quorum/io/forwarding.cpp PROPERTIES
    SKIP_UNITY_BUILD_INCLUSION ON COMPILE_OPTIONS "-O2;-flto=auto")
endif()

add_executable(quorate proxy/main.cpp)
target_link_libraries(quorate PRIVATE quorate_cli)
if(QUORATE_LTO)
  target_link_options(quorate PRIVATE -flto=auto LINKER:--gc-sections,-z,pack-relative-relocs)
endif()

set(WRITE_COMMIT ${CMAKE_COMMAND} -DSOURCE=${CMAKE_SOURCE_DIR}
    -DOUTPUT=${CMAKE_BINARY_DIR}/proxy/commit.h -P ${CMAKE_SOURCE_DIR}/conf/packaging/commit.cmake)
execute_process(COMMAND ${WRITE_COMMIT})  # for clang-tidy, which builds nothing
add_custom_target(commit ${WRITE_COMMIT} BYPRODUCTS proxy/commit.h COMMENT "Reading the commit")
add_dependencies(quorate commit)
install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND ${CMAKE_COMMAND} -E env
  PREFIX=\${CMAKE_INSTALL_PREFIX} ${CMAKE_SOURCE_DIR}/conf/packaging/install $<TARGET_FILE:quorate>)")

# An optimized program is hardened. The standard library checks its indexes outside the data path.
if(CMAKE_BUILD_TYPE MATCHES Rel AND NOT QUORATE_SANITIZE)
  set(DATA_PATH quorate_consensus quorate_backends quorate_quorum quorate_relay)
  set(OTHER_PARTS quorate_control quorate_canary quorate_drill quorate_peer quorate_storage
      quorate_tls quorate_config quorate_io quorate_admin quorate_control_io quorate_process quorate_cli quorate)
  foreach(part ${DATA_PATH} ${OTHER_PARTS})
    target_compile_options(${part} PRIVATE -fPIE -fstack-protector-strong -fstack-clash-protection
                           -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
  endforeach()
  foreach(part ${OTHER_PARTS})
    # A failed check names its file and line. The full names of the templates would take 170 kB.
    target_compile_definitions(${part} PRIVATE _GLIBCXX_ASSERTIONS __PRETTY_FUNCTION__=__func__)
  endforeach()
  target_link_options(quorate PRIVATE -pie LINKER:-z,relro,-z,now,-z,noexecstack,--build-id)
endif()

if(QUORATE_TESTS)
  pkg_check_modules(LUA51 REQUIRED IMPORTED_TARGET lua5.1)
  enable_testing()
  add_subdirectory(tests)
  add_subdirectory(bench EXCLUDE_FROM_ALL)
endif()
if(QUORATE_FUZZ)
  enable_testing()
  add_subdirectory(tests/fuzz)
endif()

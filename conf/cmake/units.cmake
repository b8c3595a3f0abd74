# The options that shorten a build. README.md in this folder explains them.
option(QUORATE_PCH "precompile the headers that most units include (clang only); no ccache" OFF)
set(QUORATE_UNITS "" CACHE STRING "compile each \"library\" as one unit; \"folder\" divides the tests further")

# With huge pages for its heap, a compiler needs a tenth less time.
set(CMAKE_CXX_COMPILER_LAUNCHER env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
find_program(CCACHE ccache)
if(CCACHE AND NOT QUORATE_PCH)
  list(APPEND CMAKE_CXX_COMPILER_LAUNCHER CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
       ${CCACHE})
endif()

# gcc collects its garbage from 1 GiB on. A large unit needs that much memory in any case.
if(QUORATE_UNITS)
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1048576>)
endif()

# A thin archive only names its objects. gcc-ar also reads those for link-time optimization.
if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_COMPILER_AR)
  set(CMAKE_AR ${CMAKE_CXX_COMPILER_AR})
endif()
set(CMAKE_CXX_ARCHIVE_CREATE "<CMAKE_AR> qcT <TARGET> <OBJECTS>")
set(CMAKE_CXX_ARCHIVE_FINISH "")

# apt gives an upgraded header the date of its package, which is older than the last build. ninja then
# keeps the precompiled headers, and clang refuses them. So they depend on a file with the versions.
set(PACKAGE_VERSIONS ${CMAKE_BINARY_DIR}/package_versions.txt)
if(QUORATE_PCH)
  execute_process(OUTPUT_VARIABLE versions ERROR_QUIET COMMAND dpkg-query --show
    clang-22 libc6-dev linux-libc-dev libstdc++-*-dev libclang-common-*-dev libfmt-dev libssl-dev
    libuv1-dev nlohmann-json3-dev)
  string(REGEX REPLACE "[^\n]*\t\n" "" versions "${versions}")  # packages that are not installed
  file(CONFIGURE OUTPUT ${PACKAGE_VERSIONS} CONTENT "${QUORATE_GCC_FOLDER}\n${versions}")
  if(EXISTS /var/lib/dpkg/status)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS /var/lib/dpkg/status)
  endif()
endif()

# With QUORATE_UNITS=folder, each folder of a test program is a unit, but the folders of a line share one.
set(SHARED_UNITS
  "tests/unit/consensus/(cluster|ring|failover).*"
  "tests/unit/backends/redis.*"
  "tests/unit/backends/wire.*"
  "tests/unit/proxy/(relay|session|redis|memcached).*"
  "tests/unit/proxy/control.*"
  "tests/unit/proxy/drill.*"
  "tests/unit/proxy/cli.*"
  "tests/unit/proxy/process.*")

# Precompiles the headers in ARGN, on top of those that `below` names. The code of their inline
# functions and templates is generated once, into the library NAME_code, and not again in each unit.
function(quorate_precompile name below)
  if(NOT QUORATE_PCH)
    return()
  endif()
  set(prefix ${CMAKE_BINARY_DIR}/CMakeFiles/${name}_headers.dir/cmake_pch.hxx)
  file(CONFIGURE OUTPUT empty.cpp CONTENT "")
  add_library(${name}_headers OBJECT ${CMAKE_BINARY_DIR}/empty.cpp)
  target_precompile_headers(${name}_headers PRIVATE ${ARGN})
  target_compile_options(${name}_headers PRIVATE "SHELL:-Xclang -fmodules-codegen")

  get_directory_property(options COMPILE_OPTIONS)
  list(FILTER options INCLUDE REGEX "^-f")
  separate_arguments(flags UNIX_COMMAND "${CMAKE_CXX_FLAGS_DEBUG} -Qunused-arguments")
  add_custom_command(OUTPUT ${name}_code.o DEPENDS ${prefix}.pch COMMAND_EXPAND_LISTS
    COMMAND ${CMAKE_CXX_COMPILER} ${flags} ${options} -c ${prefix}.pch -o ${name}_code.o)
  add_library(${name}_archive STATIC ${name}_code.o)
  set_target_properties(${name}_archive PROPERTIES LINKER_LANGUAGE CXX)
  # The archive is linked by its path. If it were linked as a target, the units would wait for it.
  add_library(${name}_code INTERFACE)
  target_link_libraries(${name}_code INTERFACE ${CMAKE_BINARY_DIR}/lib${name}_archive.a)
  # A program does not have all that the functions call. The linker drops those that it does not use.
  target_link_options(${name}_code INTERFACE LINKER:--gc-sections)

  if(below)
    set(lower ${CMAKE_BINARY_DIR}/CMakeFiles/${below}_headers.dir/cmake_pch.hxx.pch)
    set_source_files_properties(${prefix}.cxx PROPERTIES
      COMPILE_FLAGS "-Xclang -include-pch -Xclang ${lower}" OBJECT_DEPENDS ${lower})
    target_link_libraries(${name}_code INTERFACE ${below}_code)
  else()
    set_source_files_properties(${prefix}.cxx PROPERTIES OBJECT_DEPENDS ${PACKAGE_VERSIONS})
    target_link_libraries(${name}_code INTERFACE $<LINK_ONLY:fmt::fmt>)
  endif()
endfunction()

quorate_precompile(standard "" conf/cmake/precompiled.h)
quorate_precompile(cluster standard conf/cmake/precompiled_cluster.h)
quorate_precompile(relay cluster proxy/relay/relay.h proxy/redis/common/command.h)
quorate_precompile(json relay conf/cmake/precompiled_json.h)
quorate_precompile(control json proxy/control/health/io/health_checker.h)

# Divides the sources of `target` into units. A second argument names its precompiled headers.
function(quorate_units target)
  if(QUORATE_PCH)
    set(headers ${ARGN} standard)
    list(GET headers 0 headers)
    target_precompile_headers(${target} REUSE_FROM ${headers}_headers)
    target_link_libraries(${target} PUBLIC ${headers}_code)
  endif()
  if(NOT QUORATE_UNITS)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0
    UNITY_BUILD_CODE_BEFORE_INCLUDE "// NOLINTNEXTLINE(bugprone-suspicious-include)")
  if(QUORATE_UNITS STREQUAL library OR CMAKE_CURRENT_SOURCE_DIR STREQUAL CMAKE_SOURCE_DIR)
    return()
  endif()
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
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
endfunction()

# The preset "asan" is unoptimized, except for targets that take much longer to run than to optimize.
function(quorate_optimize_under_asan target)
  if(QUORATE_PCH AND QUORATE_SANITIZE MATCHES address)
    target_compile_options(${target} PRIVATE -O1)
    set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
  endif()
endfunction()

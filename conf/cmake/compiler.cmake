# quorate needs GCC 16. clang 22 builds the tests and the sanitizers, with the standard library of that GCC.
set(gcc ${CMAKE_CXX_COMPILER})
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  set(gcc g++)
endif()
if(NOT QUORATE_GCC_FOLDER)  # arm64.cmake names another one
  execute_process(COMMAND ${gcc} -print-libgcc-file-name OUTPUT_VARIABLE libgcc ERROR_QUIET)
  cmake_path(GET libgcc PARENT_PATH QUORATE_GCC_FOLDER)
  cmake_path(NORMAL_PATH QUORATE_GCC_FOLDER)
endif()

cmake_path(GET QUORATE_GCC_FOLDER FILENAME gcc_version)
if(NOT gcc_version VERSION_GREATER_EQUAL 16)
  message(FATAL_ERROR "quorate needs GCC 16, but ${gcc} has the version \"${gcc_version}\". "
    "On Debian with micromamba, `make deps` installs it. Then delete ${CMAKE_BINARY_DIR}.")
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL Clang)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22)
    message(FATAL_ERROR "quorate needs clang 22, and not ${CMAKE_CXX_COMPILER_VERSION}.")
  endif()
  add_compile_options(--gcc-install-dir=${QUORATE_GCC_FOLDER})
  add_link_options(--gcc-install-dir=${QUORATE_GCC_FOLDER})
endif()

# The system's libstdc++ is too old if GCC is not the system's. The packages bring their own copy.
find_file(runtime libstdc++.so.6 PATHS ${QUORATE_GCC_FOLDER} ${QUORATE_GCC_FOLDER}/../../../../lib64
  NO_DEFAULT_PATH NO_CACHE)
if(runtime AND NOT runtime MATCHES "^/usr/lib")
  cmake_path(GET runtime PARENT_PATH CMAKE_BUILD_RPATH)
endif()

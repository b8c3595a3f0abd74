# A conversation is a text file with commands and their expected transcript. The first lines of each
# program say how it writes the actual transcript into the file; review the difference like code.
add_compile_options(${COMPILE_QUICKLY})
add_subdirectory(raft)
add_subdirectory(relay)

#include <string>

#include "proxy/cli/command_line.h"
#include "proxy/commit.h"

// A destructor has two symbols. gcc 12 crashes in the link if it takes one of them from an object
// with LTO, and the other from an object without. So this first object has both.
#ifndef __clang__
template std::basic_string<char>::~basic_string();
#endif

int main(int argc, char** argv) {
  return quorate::cli::run_command_line(argc, argv, quorate::kCommit);
}

// Child: a child process that ends with its parent. The destructor stops the child; if the parent
// is killed, the kernel does (PR_SET_PDEATHSIG).
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "consensus/base/result.h"

namespace quorate::cli {

class Child {
 public:
  /// Returns the child, or an error message. The child prints to the file `output`, or to standard
  /// error if that is empty. Call this on the longest-lived thread, because the kernel kills the
  /// child when the calling thread ends.
  static base::Result<Child, std::string> start(const std::vector<std::string>& command,
                                                const std::string& output);

  Child(Child&& other) noexcept;
  Child& operator=(Child&& other) = delete;
  /// Sends SIGTERM, then SIGKILL if the child still runs after two seconds.
  ~Child();

  pid_t pid() const { return pid_; }
  /// Returns true until the child has exited.
  bool runs();
  /// Returns true if runs() has seen the child exit with 0.
  bool has_succeeded() const { return status_ == 0; }
  void signal(int number);

 private:
  explicit Child(pid_t pid) : pid_(pid) {}

  pid_t pid_;        // 0 once the child is reaped
  int status_ = -1;  // of waitpid()
};

/// Returns the path of this program.
std::string own_program();

}  // namespace quorate::cli

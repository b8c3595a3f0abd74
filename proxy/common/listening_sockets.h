// ListeningSockets: owns all listening sockets of the process, by address: those of the pools, the
// admin port and the peer port. Whoever accepts connections gets a copy of a descriptor, so a
// socket and its queue of connections outlive their users.
//
// A socket is bound, or inherited from the process that this one replaces. Only the control thread
// calls this class.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/common/listening_socket.h"

namespace quorate::common {

/// The numeric address of each host name.
using ResolvedHosts = std::map<std::string, std::string>;

class ListeningSockets {
 public:
  /// One descriptor of the socket with this ListenSpec::key. A key may have several entries.
  struct Entry {
    std::string key;
    int descriptor = -1;
    bool is_lent = false;  ///< the service manager owns the socket, so its file is never removed
  };

  /// Returns the socket with the key of `spec`, or an error text for the operator. The socket is
  /// the one that is open, or an inherited one, or a new one. It lives until it is closed.
  base::Result<ListeningSocket*, std::string> open(const ListenSpec& spec, uint32_t workers);
  /// Lets open() bind these hosts without waiting for DNS.
  void set_resolved(const ResolvedHosts& hosts) { resolved_ = hosts; }
  bool is_open(const std::string& key) const { return open_.contains(key); }
  /// A lent socket stays open in the service manager, so it is kept for a later open().
  void close(const std::string& key);

  /// Returns the descriptors of all open or lent sockets. This class still owns them.
  std::vector<Entry> list() const;
  /// Takes over the descriptors that another process has listed.
  void inherit(const std::vector<Entry>& entries);
  /// Closes the inherited sockets that were not opened. From now on, this process removes the file
  /// of each unix socket that it closes.
  void settle();
  /// Leaves the files of the open unix sockets to the process that has inherited them.
  void leave_files();

 private:
  std::map<std::string, ListeningSocket> open_;
  std::map<std::string, ListeningSocket> inherited_;
  std::set<std::string> lent_;
  ResolvedHosts resolved_;
};

}  // namespace quorate::common

#include "proxy/control/migration/io/libraries.h"

#include <map>

#include "backends/redis/info.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/keys/error.h"

namespace quorate::control {

namespace {

/// Returns the codes in a reply of FUNCTION LIST, by the names of their libraries.
std::map<std::string, std::string> libraries_in(wire::RespTree list) {
  std::map<std::string, std::string> codes;
  for (wire::RespTree& library : list.elements)
    codes[keys::field(library, "library_name").text] = keys::field(library, "library_code").text;
  return codes;
}

std::map<std::string, std::string> libraries_at(keys::Keyspace& server) {
  const std::string memory = server.info("memory");
  if (redis::Info(memory).number("number_of_libraries") == 0) return {};
  return libraries_in(server.require(0, {"FUNCTION", "LIST", "WITHCODE"}));
}

/// Returns the code that was replaced, in one transaction. An empty code stands for no library.
std::string exchange_library(keys::Keyspace& server, const std::string& name,
                             const std::string& code) {
  const std::string requests =
      wire::encode_command({"MULTI"}) +
      wire::encode_command({"FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE"}) +
      (code.empty() ? wire::encode_command({"FUNCTION", "DELETE", name})
                    : wire::encode_command({"FUNCTION", "LOAD", "REPLACE", code})) +
      wire::encode_command({"EXEC"});
  wire::RespTree replies = server.ask_all(0, requests, 4).back();
  // The change fails only if a client has deleted the library, or moved its functions to another.
  return keys::element(replies, 1).is_error() ? code
                                              : libraries_in(keys::element(replies, 0))[name];
}

}  // namespace

void copy_libraries(NodeConnection& source, NodeConnections& nodes) {
  for (const auto& [name, code] : libraries_at(source.keyspace())) {
    for (auto& [index, node] : nodes) {
      if (node.node().is_off_ring)
        node.keyspace().require(0, {"FUNCTION", "LOAD", "REPLACE", code});
    }
  }
}

std::vector<std::string> renew_all_guards(const MigrationSite& site, NodeConnections& nodes,
                                          const std::function<void()>& idle) {
  // On a server that has all keys, a guard would fail a function for nothing.
  const bool needs_guards = !site.routes->uses_one_node() && site.pool->limits.check_script_keys;
  const auto* placement = needs_guards ? &site.routes->used_spec() : nullptr;
  std::vector<std::string> full_servers;
  for (auto& [index, node] : nodes) {
    if (node.node().is_off_ring) continue;
    keys::Keyspace& server = node.keyspace();
    try {
      for (const auto& library : libraries_at(server)) {
        renew_guard(library.second, placement, [&](const std::string& code) {
          idle();
          return exchange_library(server, library.first, code);
        });
      }
    } catch (const keys::Error& error) {
      if (std::string_view(error.what()).find(": OOM ") == std::string_view::npos) throw;
      full_servers.push_back(node.server().label);
    }
  }
  return full_servers;
}

}  // namespace quorate::control

#include "proxy/process/listeners.h"

#include <utility>

namespace quorate::process {

io::ListenSpec listen_spec(const config::Address& address, std::string_view owner) {
  const bool is_any_port = !address.is_unix() && address.port == 0;
  return {.host = address.host,
          .port = address.port,
          .path = address.path,
          .text = address.text(),
          .key = is_any_port ? address.text() + " of " + std::string(owner) : address.text()};
}

std::string Listeners::open(const config::Settings& settings, uint32_t workers) {
  for (const config::PoolSettings& pool : settings.pools) {
    std::string owner = "pool " + pool.name;
    for (const config::ListenAddress& address : pool.listen) {
      io::ListenSpec spec = listen_spec(address, owner);
      if (spec.key != spec.text) owner += "'";
      spec.mode = pool.unix_mode.bits;
      const auto socket = sockets_.open(spec, workers);
      if (!socket.ok()) return socket.error() + " (pool " + pool.name + ")";
      config::ListenAddress real = address;
      real.port = socket.value()->port();
      bound_.push_back({.pool = pool.name,
                        .key = std::move(spec.key),
                        .text = real.text(),
                        .socket = socket.value(),
                        .backlog = static_cast<int>(pool.backlog)});
    }
  }
  return {};
}

void Listeners::close_all() {
  for (const Bound& bound : std::exchange(bound_, {})) sockets_.close(bound.key);
}

}  // namespace quorate::process

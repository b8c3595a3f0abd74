// The relay with more clients or commands than a conversation can show.
#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "proxy/relay/clients/session_transfer.h"
#include "tests/simulation/relay/plans.h"
#include "tests/simulation/relay/relay_loop.h"

namespace quorate::relay {

namespace {

/// A Redis pool whose backends accept connections only in accept_dials().
struct ManyClients {
  explicit ManyClients(const std::vector<simulation::BackendSpec>& backends = {{}})
      : loop(1, simulation::make_plan(simulation::default_settings(cluster::Protocol::kRedis),
                                      backends)) {}

  void say(simulation::Socket& socket, std::string_view bytes) {
    socket.to_relay += bytes;
    while (loop.read(socket)) loop.flush();
  }

  simulation::Socket& client_with(std::string_view commands) {
    simulation::Socket& client = loop.accept(0);
    loop.flush();
    say(client, commands);
    return client;
  }

  /// Returns the new connections, after their handshakes.
  std::vector<simulation::Socket*> accept_dials() {
    loop.flush();
    std::vector<simulation::Socket*> servers;
    for (const simulation::Dial& dial : loop.take_dials()) {
      simulation::Socket& server = *servers.emplace_back(loop.connected(dial));
      loop.flush();
      while (server.link->greeting_replies_left() != 0)
        say(server, "*2\r\n$7\r\nversion\r\n$5\r\n7.0.0\r\n");
    }
    return servers;
  }

  simulation::RelayLoop loop;
};

}  // namespace

TEST_CASE("only some pinned connections open at once, and the other clients follow") {
  ManyClients pool;
  pool.accept_dials();
  for (uint32_t i = 0; i < limits::kPinnedOpening + 3; ++i) pool.client_with("BLPOP a 0\r\n");
  CHECK(pool.accept_dials().size() == limits::kPinnedOpening);
  CHECK(pool.accept_dials().size() == 3);
  CHECK(pool.loop.core().pools[0].counters.blocked == limits::kPinnedOpening + 3);
}

TEST_CASE("a client that waits to open a pinned connection takes one that is given back") {
  ManyClients pool;
  pool.accept_dials();
  pool.client_with("BLPOP a 0\r\n");
  simulation::Socket& server = *pool.accept_dials().front();
  for (uint32_t i = 0; i < limits::kPinnedOpening; ++i) pool.client_with("BLPOP a 0\r\n");
  pool.client_with("BLPOP last 0\r\n");
  pool.say(server, "*-1\r\n");
  CHECK(server.from_relay.find("last") != std::string::npos);
}

TEST_CASE("sessions that have ended without their socket leave room for the next ones") {
  ManyClients pool;
  Relay& relay = pool.loop.relay();
  Clients& clients = pool.loop.core().clients;
  const base::Instant now = pool.loop.now();
  for (uint64_t id = 1; id <= limits::kDetachedSessions + 1; ++id) {
    Session& session = relay.open_session(0, id, now);
    session.hold_later_commands(Wait::kQuestion);
    relay.on_client_closed(session, now);
    REQUIRE(clients.count() == 1);
    relay.handle(now, [&] { clients.on_answer(session.id); });
    relay.on_unread(session, now);
    REQUIRE(clients.count() == 0);
  }
}

TEST_CASE("split commands get their replies, also if the relay keeps the buffers of only some") {
  ManyClients pool({{.letter = 'A'}, {.letter = 'B'}});
  const auto servers = pool.accept_dials();
  std::vector<simulation::Socket*> clients;
  std::string replies;
  for (int i = 0; i < 300; ++i) {
    clients.push_back(&pool.client_with("MGET a b\r\n"));
    replies += "*1\r\n$1\r\nx\r\n";
  }
  for (simulation::Socket* server : servers) pool.say(*server, replies);
  for (const auto* client : clients) CHECK(client->from_relay == "*2\r\n$1\r\nx\r\n$1\r\nx\r\n");
}

TEST_CASE("a client that can no longer move in an upgrade goes on in this process") {
  ManyClients pool;
  const simulation::Socket& server = *pool.accept_dials().front();
  SessionTransfer transfer(pool.loop.core(), {.takes_state = true});
  pool.client_with("GET held\r\n");
  CHECK(server.from_relay.find("held") == std::string::npos);
  pool.loop.drain();
  pool.loop.relay().handle(pool.loop.now(), [&] { CHECK(transfer.ready(1).empty()); });
  pool.loop.flush();
  CHECK(server.from_relay.find("held") != std::string::npos);
}

TEST_CASE("a client without a login is closed if it piles commands up behind one that waits") {
  ManyClients pool;
  Session& session = *pool.loop.core().clients.find(pool.client_with("").session);
  session.authenticated = false;
  session.slots.open();
  session.hold_later_commands(Wait::kAnswered);
  const std::string bytes(limits::kReadBytes, ' ');
  for (int i = 0; i < 4; ++i) {
    CHECK(!session.dead);
    pool.loop.relay().on_client_bytes(session, bytes.data(), bytes.data() + bytes.size(),
                                      pool.loop.now());
  }
  CHECK(pool.loop.core().pools[0].counters.clients_cut_off == 1);
}

TEST_CASE("only the commands that fail in the moment of a fencing are tried again") {
  ManyClients pool;
  Primaries& primaries = pool.loop.core().primaries;
  const link::Backend& backend = pool.loop.core().backends[0];
  primaries.on_fenced_out(backend);
  CHECK(primaries.waits_after_failure(backend));
  pool.loop.core().turn.set_now(pool.loop.now() + std::chrono::milliseconds(1));
  CHECK(!primaries.waits_after_failure(backend));
}

TEST_CASE("the traces of a pipeline survive the growth of their ring beyond what is kept spare") {
  ManyClients pool;
  Core& core = pool.loop.core();
  Session& session = *core.clients.find(pool.client_with("").session);
  for (int i = 0; i < 20'000; ++i) {
    core.tracer.on_command(session, i == 0 ? "first" : "later");
    session.slots.open();
  }
  const session::CommandTrace& first = session.traces.at(session.slots.head());
  CHECK(std::string_view(first.bytes.data(), first.size) == "first");
}

}  // namespace quorate::relay

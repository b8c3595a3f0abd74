// The worker's part in an upgrade: clients leave for the new process, or arrive from the old one.
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string_view>
#include <utility>

#include "backends/tls/records.h"
#include "proxy/common/log.h"
#include "proxy/worker/worker.h"

namespace quorate::worker {

namespace {

using Step = session::MovedClient::Step;

bool is_unix_socket(int descriptor) {
  int domain = 0;
  socklen_t size = sizeof domain;
  return ::getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

}  // namespace

void Worker::give_clients(relay::SessionTransfer::Options options,
                          std::function<void(TransferBatch)> take) {
  mailbox_.post([this, options, take = std::move(take)] {
    listeners_.close();
    export_ = std::make_unique<Export>(core_, options, take);
    if (stopping_) return;
    // Another callback, so that a worker without an upgrade checks nothing.
    uv_prepare_stop(&prepare_);
    uv_prepare_start(&prepare_, [](uv_prepare_t* handle) {
      auto& worker = *static_cast<Worker*>(handle->data);
      worker.flush();
      worker.export_clients();
      worker.flush();
    });
  });
}

void Worker::allow_transfers(uint32_t count) {
  mailbox_.post([this, count] { export_->allowed += count; });
}

void Worker::on_announced(uint64_t client_id, bool is_subscribed) {
  post_event(
      [this, client_id, is_subscribed] { export_->transfer.on_answer(client_id, is_subscribed); });
}

void Worker::export_clients() {
  TransferBatch batch;
  std::vector<relay::Session*> sent;
  relay_.handle(now(), [&] {
    for (relay::Session* session : export_->transfer.ready(export_->allowed)) {
      auto& stream = *static_cast<io::Stream*>(session->io);
      const Step step = export_->transfer.step_of(*session);
      if (stream.is_writing() && step != Step::kAnnouncement) continue;
      common::Descriptor socket;
      if (step != Step::kAnnounced) {
        socket = common::Descriptor::copy_of(stream.descriptor());
        if (!socket.is_open()) continue;  // a later turn tries again
      }
      batch.leaving.push_back({std::move(socket), export_->transfer.export_session(*session)});
      // A socket that its peer has reset has no address any more.
      if (const auto own_peer = peer_of(stream);
          own_peer.ip_bytes != 0 && own_peer != session->peer)
        batch.leaving.back().client.peer = session->peer;
      if (step == Step::kAnnouncement) continue;
      batch.leaving.back().client.tls = stream.hand_over();
      sent.push_back(session);
    }
  });
  for (relay::Session* session : sent) close_session(*session);
  export_->allowed -= batch.leaving.size();
  batch.withdrawn = export_->transfer.take_withdrawn();
  batch.staying = core_.clients.count() + proxy_headers_.count() + handshakes_.count();
  const bool has_changed = std::exchange(export_->reported, batch.staying) != batch.staying;
  if (has_changed || !batch.leaving.empty() || !batch.withdrawn.empty())
    export_->take(std::move(batch));
}

void Worker::take_client(TransferredClient transferred) {
  mailbox_.post([this, held = std::make_shared<TransferredClient>(std::move(transferred))] {
    if (!stopping_) import_client(*held);
  });
}

void Worker::import_client(TransferredClient& transferred) {
  const session::MovedClient& client = transferred.client;
  relay::Session* session =
      client.step == Step::kAnnounced ? take_expected(client) : open_moved(transferred);
  if (session == nullptr) {
    if (transferred.answer) transferred.answer(false);
    return;
  }
  auto& stream = *static_cast<io::Stream*>(session->io);
  const base::SlabId id = session->id;
  if (client.step == Step::kAnnouncement) {
    stream.want_reading(false);
    session->is_expected = true;
    expected_[client.id] = {id, client.topics, std::move(transferred.answer)};
  }
  bool is_served = false;
  relay_.handle(now(), [&] { is_served = relay::import_session(core_, *session, client); });
  if (!is_served) return close_session(*session);
  for (std::string_view rest = client.unread; !rest.empty();) {
    const size_t size = std::min(rest.size(), limits::kReadBytes);
    std::memcpy(buffer_.read_begin(), rest.data(), size);
    rest.remove_prefix(size);
    client_side_.on_read(stream, buffer_.read_begin(), size);
    if (core_.clients.find_live(id) == nullptr || session->io == nullptr) return;
  }
  if (session->is_expected) expected_.at(client.id).has_commands = true;
  core_.turn.attend(*session);
}

/// The client was admitted long ago, so neither max_clients nor max_memory refuses it here.
relay::Session* Worker::open_moved(TransferredClient& transferred) {
  const session::MovedClient& client = transferred.client;
  const relay::PoolPlan* pool = served_pool(client.pool);
  if (pool == nullptr) return nullptr;
  const int socket = transferred.socket.number();
  const bool is_unix = is_unix_socket(socket);
  io::Stream* stream = is_unix ? io::Stream::pipe(&loop_, client_side_, buffer_)
                               : io::Stream::tcp(&loop_, client_side_, buffer_);
  const int status = is_unix ? uv_pipe_open(reinterpret_cast<uv_pipe_t*>(stream->handle()), socket)
                             : uv_tcp_open(reinterpret_cast<uv_tcp_t*>(stream->handle()), socket);
  if (status == 0) transferred.socket.release();
  if (status != 0 || !restore_tls(*stream, client)) {
    stream->close();
    return nullptr;
  }
  facts_.pool_clients[pool->id].fetch_add(1, std::memory_order_relaxed);
  relay::Session& session =
      open_session(*stream, pool->id, client.id, listeners_.keep_address(client.listener));
  if (client.peer.ip_bytes != 0) session.peer = client.peer;
  return &session;
}

bool Worker::restore_tls(io::Stream& stream, const session::MovedClient& client) {
  if (client.tls.empty()) return true;
  auto records = tls::Records::restore(client.tls);
  if (records == nullptr) {
    common::log_warn("a TLS client of the old process cannot be served", {{"pool", client.pool}});
    return false;
  }
  bound_partial_records();
  stream.secure(std::move(records), tls::Party::kClient);
  return true;
}

// --- announced subscribers ---

relay::Session* Worker::take_expected(const session::MovedClient& client) {
  const auto found = expected_.find(client.id);
  if (found == expected_.end()) return nullptr;
  relay::Session& session = *core_.clients.find(found->second.session);
  if (session.closing || !restore_tls(*static_cast<io::Stream*>(session.io), client)) {
    close_session(session);
    return nullptr;
  }
  expected_.erase(found);
  return &session;
}

void Worker::flush_expected(relay::Session& session) {
  if (session.closing || session.input_ended) return close_session(session);
  Expected& expected = expected_.at(session.client_id);
  if (!expected.answer) return;  // the output waits for the client
  if (!session.output.empty()) {
    // The client has had such replies, and gets these messages from the old process.
    core_.turn.attend(session);
    return relay_.on_client_sent(session, session.output.size(), now());
  }
  if (!expected.has_commands || !relay::has_run_all(session)) return;
  if (relay::topic_counts_of(session) != expected.topics) return close_session(session);
  std::exchange(expected.answer, nullptr)(true);
}

void Worker::forget_expected(const relay::Session& session) {
  const auto entry = expected_.extract(session.client_id);
  if (!entry.empty() && entry.mapped().answer) entry.mapped().answer(false);
}

void Worker::stop_expecting(std::optional<uint64_t> client_id) {
  mailbox_.post([this, client_id] {
    while (!stopping_) {
      const auto found = client_id ? expected_.find(*client_id) : expected_.begin();
      if (found == expected_.end()) return;
      close_session(*core_.clients.find(found->second.session));
    }
  });
}

}  // namespace quorate::worker

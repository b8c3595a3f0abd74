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

bool is_unix_socket(int descriptor) {
  int domain = 0;
  socklen_t size = sizeof domain;
  return ::getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

}  // namespace

void Worker::give_clients(std::function<void(TransferBatch)> take) {
  mailbox_.post([this, take = std::move(take)] {
    listeners_.close();
    export_ = std::make_unique<Export>(core_, take);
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

void Worker::export_clients() {
  TransferBatch batch;
  std::vector<relay::Session*> sent;
  relay_.handle(now(), [&] {
    for (relay::Session* session : export_->transfer.ready(export_->allowed)) {
      auto& stream = *static_cast<io::Stream*>(session->io);
      if (stream.is_writing()) continue;
      common::Descriptor socket = common::Descriptor::copy_of(stream.descriptor());
      if (!socket.is_open()) break;  // a later turn tries again
      batch.leaving.push_back({std::move(socket), export_->transfer.export_session(*session)});
      batch.leaving.back().client.tls = stream.hand_over();
      // A socket that its peer has reset has no address any more.
      if (const auto own_peer = peer_of(stream);
          own_peer.ip_bytes != 0 && own_peer != session->peer)
        batch.leaving.back().client.peer = session->peer;
      sent.push_back(session);
    }
  });
  for (relay::Session* session : sent) close_session(*session);
  export_->allowed -= sent.size();
  batch.staying = core_.clients.count() + proxy_headers_.count() + handshakes_.count();
  const bool has_changed = std::exchange(export_->reported, batch.staying) != batch.staying;
  if (has_changed || !sent.empty()) export_->take(std::move(batch));
}

void Worker::take_client(TransferredClient transferred) {
  mailbox_.post([this, held = std::make_shared<TransferredClient>(std::move(transferred))] {
    if (!stopping_) import_client(*held);
  });
}

/// The client was admitted long ago, so neither max_clients nor max_memory refuses it here.
void Worker::import_client(TransferredClient& transferred) {
  const session::MovedClient& client = transferred.client;
  const relay::PoolPlan* pool = served_pool(client.pool);
  if (pool == nullptr) return;
  auto records = tls::Records::restore(client.tls);
  if (records == nullptr && !client.tls.empty()) {
    return common::log_warn("a TLS client of the old process cannot be served",
                            {{"pool", client.pool}});
  }
  const int socket = transferred.socket.number();
  const bool is_unix = is_unix_socket(socket);
  io::Stream* stream = is_unix ? io::Stream::pipe(&loop_, client_side_, buffer_)
                               : io::Stream::tcp(&loop_, client_side_, buffer_);
  const int status = is_unix ? uv_pipe_open(reinterpret_cast<uv_pipe_t*>(stream->handle()), socket)
                             : uv_tcp_open(reinterpret_cast<uv_tcp_t*>(stream->handle()), socket);
  if (status != 0) return stream->close();
  transferred.socket.release();
  bound_partial_records();
  if (records != nullptr) stream->secure(std::move(records), tls::Party::kClient);
  facts_.pool_clients[pool->id].fetch_add(1, std::memory_order_relaxed);
  relay::Session& session =
      open_session(*stream, pool->id, client.id, listeners_.keep_address(client.listener));
  if (client.peer.ip_bytes != 0) session.peer = client.peer;
  if (!relay::import_session(core_, session, client)) return close_session(session);
  const base::SlabId id = session.id;
  for (std::string_view rest = client.unread; !rest.empty();) {
    const size_t size = std::min(rest.size(), limits::kReadBytes);
    std::memcpy(buffer_.read_begin(), rest.data(), size);
    rest.remove_prefix(size);
    client_side_.on_read(*stream, buffer_.read_begin(), size);
    if (core_.clients.find_live(id) == nullptr || session.io == nullptr) return;
  }
}

}  // namespace quorate::worker

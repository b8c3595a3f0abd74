#include "proxy/worker/worker_listeners.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "proxy/common/log.h"

namespace quorate::worker {

WorkerListeners::WorkerListeners(uv_loop_t* loop, uint32_t worker, io::Stream::Listener& reader,
                                 io::ReadBuffer& buffer, relay::Clients& clients,
                                 OnConnection on_connection)
    : loop_(loop),
      worker_(worker),
      reader_(reader),
      buffer_(buffer),
      clients_(clients),
      on_connection_(std::move(on_connection)) {}

void WorkerListeners::set(const std::vector<ListenerConfig>& configs) {
  const size_t closed = std::erase_if(handles_, [&](ListenHandle* handle) {
    const auto config = std::ranges::find(configs, handle->config.key, &ListenerConfig::key);
    if (config != configs.end()) {
      handle->config = *config;
      return false;
    }
    close(*handle);
    return true;
  });
  for (const ListenerConfig& config : configs) {
    for (const int descriptor : config.descriptors) open(config, descriptor);
  }
  if (closed != 0) forget_unused_addresses();
}

void WorkerListeners::close() {
  is_closed_ = true;
  set({});
}

void WorkerListeners::open(const ListenerConfig& config, int descriptor) {
  if (is_closed_) {
    ::close(descriptor);
    return;
  }
  auto* handle = new ListenHandle{.stream = {},
                                  .owner = this,
                                  .config = config,
                                  .address = keep_address(config.address),
                                  .queues = config.queues};
  int status = 0;
  if (config.is_tcp) {
    uv_tcp_init(loop_, &handle->tcp);
    status = uv_tcp_open(&handle->tcp, descriptor);
  } else {
    uv_pipe_init(loop_, &handle->pipe, 0);
    status = uv_pipe_open(&handle->pipe, descriptor);
  }
  handle->stream.data = handle;
  handles_.push_back(handle);
  if (handle->queues != nullptr) {
    handle->on_queued = new uv_async_t{};
    handle->on_queued->data = handle;
    uv_async_init(loop_, handle->on_queued, [](uv_async_t* async) {
      auto& listener = *static_cast<ListenHandle*>(async->data);
      listener.owner->take_queued(listener);
    });
    handle->queues->open(worker_, [async = handle->on_queued] { uv_async_send(async); });
  }
  if (status == 0) {
    status = uv_listen(&handle->stream, config.backlog, [](uv_stream_t* server, int error) {
      auto& listener = *static_cast<ListenHandle*>(server->data);
      if (error == 0) listener.owner->accept(listener);
    });
  }
  if (status != 0) {
    common::log_error("cannot listen", {{"address", config.address}, {"why", uv_strerror(status)}});
  }
}

void WorkerListeners::close(ListenHandle& handle) {
  if (handle.queues != nullptr) {
    handle.queues->close(worker_);
    take_queued(handle);
    uv_close(reinterpret_cast<uv_handle_t*>(handle.on_queued),
             [](uv_handle_t* gone) { delete reinterpret_cast<uv_async_t*>(gone); });
  }
  uv_close(reinterpret_cast<uv_handle_t*>(&handle.stream),
           [](uv_handle_t* gone) { delete static_cast<ListenHandle*>(gone->data); });
}

io::Stream* WorkerListeners::new_stream(const ListenHandle& handle) {
  return handle.config.is_tcp ? io::Stream::tcp(loop_, reader_, buffer_)
                              : io::Stream::pipe(loop_, reader_, buffer_);
}

void WorkerListeners::accept(ListenHandle& handle) {
  io::Stream* stream = new_stream(handle);
  if (uv_accept(&handle.stream, stream->handle()) != 0 ||
      (handle.queues != nullptr && handle.queues->pass_on(worker_, stream->descriptor()))) {
    return stream->close();
  }
  on_connection_(*stream, handle);
}

void WorkerListeners::take_queued(ListenHandle& handle) {
  for (common::Descriptor& socket : handle.queues->take(worker_)) {
    io::Stream* stream = new_stream(handle);
    const int status =
        handle.config.is_tcp
            ? uv_tcp_open(reinterpret_cast<uv_tcp_t*>(stream->handle()), socket.number())
            : uv_pipe_open(reinterpret_cast<uv_pipe_t*>(stream->handle()), socket.number());
    if (status != 0) {
      stream->close();
      continue;
    }
    socket.release();
    on_connection_(*stream, handle);
  }
}

void WorkerListeners::forget_unused_addresses() {
  std::set<const std::string*> used;
  for (const ListenHandle* handle : handles_) used.insert(handle->address);
  clients_.for_each([&used](const relay::Session& session) { used.insert(session.listener); });
  std::erase_if(addresses_, [&used](const std::string& text) { return !used.contains(&text); });
}

}  // namespace quorate::worker

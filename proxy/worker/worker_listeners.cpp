#include "proxy/worker/worker_listeners.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "proxy/common/log.h"

namespace quorate::worker {

WorkerListeners::WorkerListeners(uv_loop_t* loop, relay::Clients& clients,
                                 std::function<void(ListenHandle&)> on_connection)
    : loop_(loop), clients_(clients), on_connection_(std::move(on_connection)) {}

void WorkerListeners::set(const std::vector<ListenerConfig>& configs) {
  const size_t closed = std::erase_if(handles_, [&configs](ListenHandle* handle) {
    const auto config = std::ranges::find(configs, handle->config.key, &ListenerConfig::key);
    if (config != configs.end()) {
      handle->config = *config;
      return false;
    }
    uv_close(reinterpret_cast<uv_handle_t*>(&handle->stream),
             [](uv_handle_t* gone) { delete static_cast<ListenHandle*>(gone->data); });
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
                                  .on_connection = &on_connection_,
                                  .config = config,
                                  .address = keep_address(config.address)};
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
  if (status == 0) {
    status = uv_listen(&handle->stream, config.backlog, [](uv_stream_t* server, int error) {
      auto& listener = *static_cast<ListenHandle*>(server->data);
      if (error == 0) (*listener.on_connection)(listener);
    });
  }
  if (status != 0) {
    common::log_error("cannot listen", {{"address", config.address}, {"why", uv_strerror(status)}});
  }
}

void WorkerListeners::forget_unused_addresses() {
  std::set<const std::string*> used;
  for (const ListenHandle* handle : handles_) used.insert(handle->address);
  clients_.for_each([&used](const relay::Session& session) { used.insert(session.listener); });
  std::erase_if(addresses_, [&used](const std::string& text) { return !used.contains(&text); });
}

}  // namespace quorate::worker

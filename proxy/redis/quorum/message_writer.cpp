#include "proxy/redis/quorum/message_writer.h"

#include "backends/wire/resp_write.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/quorum/quorum_links.h"

namespace quorate::redis {

size_t MessageWriter::send(const PoolPlan& pool, std::string_view command, std::string_view channel,
                           std::string_view payload, const Receiver& receiver, base::SlabId owner) {
  links_.clear();
  for (const cluster::BackendId node : pool.nodes) {
    if (link::Link* link = quorum_link(relay_, relay_.backends[node])) links_.push_back(link);
  }
  if (links_.size() < majority_of_servers(pool)) return 0;
  if (++last_.sequence == 1) last_.publisher = relay_.random.next();
  id_.clear();
  append_message_id(id_, last_);
  bytes_.clear();
  wire::append_array(bytes_, 3);
  wire::append_bulk(bytes_, command);
  wire::append_bulk(bytes_, channel);
  wire::append_header(bytes_, '$', static_cast<int64_t>(id_.size() + payload.size()));
  bytes_.append(id_).append(payload).append("\r\n");
  for (link::Link* link : links_) send_on_quorum_link(relay_, receiver, *link, bytes_, owner, 1);
  trim_scratch(bytes_);
  return links_.size();
}

}  // namespace quorate::redis

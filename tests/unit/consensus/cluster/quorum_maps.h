// Maps with one quorum pool, "store", whose backends a, b, c … are admitted.
#pragma once

#include <string>

#include "tests/unit/consensus/cluster/maps.h"

namespace quorate::cluster {

inline const std::string kPoolName = "store";

inline DefinePool pool_of(uint32_t backends) {
  DefinePool pool{.spec = {.name = kPoolName, .consistency = Consistency::kQuorum, .replicas = 3},
                  .backends = {}};
  for (uint32_t i = 0; i < backends; ++i) {
    const std::string name(1, static_cast<char>('a' + i));
    pool.backends.push_back({.name = name, .address = name + ":1"});
  }
  return pool;
}

inline DefinePool byzantine_pool_of(uint32_t backends) {
  DefinePool pool = pool_of(backends);
  pool.spec.consistency = Consistency::kByzantine;
  pool.spec.replicas = kByzantineReplicas;
  pool.spec.mac_key_id = KeyId{7};
  return pool;
}

inline OpenSession session(uint64_t nonce, const std::string& name) {
  return {.nonce = {nonce, 1}, .name = name, .address = name + ":9", .coordinator = true};
}

inline void admit(ClusterMap& map, const std::string& name, uint64_t incarnation) {
  const Backend& backend = map.backends.at(named(map, name));
  done(map, AdmitBackend{backend.serial, backend.incarnation, {incarnation, incarnation}});
}

/// Records a new server process at the backend's address.
inline void restart(ClusterMap& map, const std::string& name) {
  const Backend& backend = map.backends.at(named(map, name));
  done(map, NoteIdentity{backend.serial, backend.run_id, backend.run_id + "+"});
}

inline ClusterMap with_admitted(ClusterMap map, const DefinePool& pool) {
  done(map, session(1, "one"));
  done(map, session(2, "two"));
  done(map, pool);
  for (uint32_t i = 0; i < pool.backends.size(); ++i) {
    const std::string name(1, static_cast<char>('a' + i));
    done(map, NoteIdentity{named(map, name), "", "run-" + name});
    admit(map, name, i + 1);
  }
  return map;
}

inline ClusterMap map_of(uint32_t backends) { return with_admitted({}, pool_of(backends)); }

inline ClusterMap byzantine_map_of(uint32_t backends) {
  return with_admitted({.cluster_version = 3}, byzantine_pool_of(backends));
}

inline const Pool& store(const ClusterMap& map) { return *map.find_pool(kPoolName); }

}  // namespace quorate::cluster

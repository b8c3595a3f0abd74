// Precompiled on top of precompiled.h. No source includes this file.
#pragma once

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/cluster/replica_table.h"
#include "consensus/group/output.h"

/// Never called. The variant of all changes takes a second to instantiate.
inline void instantiate_cluster(const quorate::cluster::ChangeVariant& change) {
  instantiate_value(change);
  instantiate_value(quorate::cluster::ClusterMap());
}

// Reads a parsed document into Settings along the schema, and reports everything that the schema
// forbids. Keeps going after an error; the value then keeps its default and is marked invalid.
#pragma once

#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/document.h"
#include "proxy/config/parser/locations.h"
#include "proxy/config/settings.h"
#include "proxy/config/substitution.h"

namespace quorate::config {

/// Returns the settings with all defaults filled in. They are usable only without errors.
Settings read_settings(const Table& document, Scope scope, const Environment& environment,
                       Findings& findings, Locations& locations);

/// Returns a pool whose three probe settings have the defaults of a voter's file.
PoolSettings default_probes_of_voters();

}  // namespace quorate::config

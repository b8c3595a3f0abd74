// The names of proxy/client/keys that the files of this folder use throughout.
#pragma once

#include "proxy/client/keys/error.h"
#include "proxy/client/keys/input.h"
#include "proxy/client/keys/item_store.h"
#include "proxy/client/keys/key_reader.h"
#include "proxy/client/keys/keyspace.h"
#include "proxy/client/keys/record.h"
#include "proxy/client/keys/retry_policy.h"
#include "proxy/client/keys/server.h"

namespace quorate::backup {

using keys::append_item;
using keys::append_words;
using keys::are_alike;
using keys::Endpoint;
using keys::Error;
using keys::info_field;
using keys::Input;
using keys::is_reserved;
using keys::Item;
using keys::ItemStore;
using keys::KeyReader;
using keys::Keyspace;
using keys::kOutOfMemory;
using keys::named_key;
using keys::parse_item;
using keys::printable;
using keys::Record;
using keys::RetryPolicy;
using keys::Server;
using keys::TransientError;
using keys::Words;

}  // namespace quorate::backup

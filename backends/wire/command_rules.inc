// The sheet of command rules: one line for each Redis command and subcommand. It holds the proxy's
// policy and is written by hand. The generated redis_command_table.inc holds the server's facts
// (arity, flags, key positions). The line of a container, such as kCommand, applies only to a call
// without a subcommand. Most containers refuse such a call by their arity.
//
// Columns (command_rules.h explains the values in detail):
//
//   route       The destination in a pool without replicas.
//                 kToKey, kToChannel   the backend of the keys, or of the channel
//                 kToAny, kByCursor    any one backend; one backend after the other
//                 split(J), to_all(J)  the backend of each key; all backends. J is a ReplyJoin.
//                 kToProxy             no backend: the proxy replies
//                 kBound               a backend connection that is reserved for the client
//                 kDenied              nowhere, unless the user has an explicit permission
//   effect      kNoWrite if the command certainly changes nothing, else kMayWrite. A lost reply to
//               kMayWrite is reported as an unknown outcome.
//   reply       The possible types of the reply, besides an error and nil. Any other type shows
//               that the connection is out of step. kAnyType is always safe.
//                 kStatus, kInteger, kString, kArray (also a set or a map)
//                 kNumber  an integer or a string    kOneOrMany  a string; an array with options
//                 kText    a status or a string      kOkOrOld    a status; a string with options
//   replicated  The ReplicationClass in a replicated pool. kUnsupported is always safe.
//   forms       The calls that are known to get exactly one reply (known_forms.h). Other calls work
//               too, but are sent between fences. kNeverKnown is always safe.
//                 kNoOptions       only the call with the fewest arguments
//                 kOnlyData        any number of keys, members or names
//                 options(N, "…")  the listed options, from argument N on (the name is argument 0)
//                 numkeys(N, "…")  a key count at argument N, the keys, then the listed options
//               "EX:1" has one operand, "WEIGHTS:k" has one per key, and "MAXLEN:~" has one after
//               an optional ~ or =. Only data follows "STREAMS:*". "#" is a number or a stream id.
//   traits      Any number of CommandTrait values. Most commands have none.
//
// To add a command (pools without replicas also learn unlisted commands from their servers):
//
//   1. Run generate_command_table.py with a redis-server that has the command.
//   2. Build. The compiler names each command that has no line here.
//   3. Copy the line of a similar command, and adjust it. The compiler rejects a second line for a
//      command, and a line that contradicts itself or the generated table (command_rules.cpp).
//
// That is all for a command that is forwarded. kToProxy and kBound also need a handler in
// proxy/redis. Scripts in replicated pools may call only the commands that
// backends/redis/scripts/run.lua lists. Step 1 renumbers RedisCommand, and proxies send these
// numbers to each other, so all proxies of a cluster need the same table.
//
// clang-format off

// Strings and bitmaps. MSETNX is not split, because it must set all keys or none.
//   command       route               effect     reply     replicated    forms, traits
RULE(kAppend,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
RULE(kBitcount,    kToKey,             kNoWrite,  kInteger, kRead,        options(2, "# BYTE BIT"))
RULE(kBitfield,    kToKey,             kMayWrite, kArray,   kDelta,       options(2, "GET:2 SET:3 INCRBY:3 OVERFLOW WRAP SAT FAIL"), kNilInArray)
RULE(kBitfieldRo,  kToKey,             kNoWrite,  kArray,   kRead,        options(2, "GET:2 SET:3 INCRBY:3 OVERFLOW WRAP SAT FAIL"))
RULE(kBitop,       kToKey,             kMayWrite, kInteger, kTransaction, options(1, "AND:* OR:* XOR:* NOT:*"))
RULE(kBitpos,      kToKey,             kNoWrite,  kInteger, kRead,        options(2, "# BYTE BIT"))
RULE(kDecr,        kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
RULE(kDecrby,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
RULE(kGet,         kToKey,             kNoWrite,  kString,  kRead,        kNoOptions)
RULE(kGetbit,      kToKey,             kNoWrite,  kInteger, kRead,        kNoOptions)
RULE(kGetdel,      kToKey,             kMayWrite, kString,  kDelta,       kNoOptions)
RULE(kGetex,       kToKey,             kMayWrite, kString,  kDelta,       options(2, "EX:1 PX:1 EXAT:1 PXAT:1 PERSIST"))
RULE(kGetrange,    kToKey,             kNoWrite,  kString,  kRead,        kNoOptions)
RULE(kGetset,      kToKey,             kMayWrite, kString,  kDelta,       kNoOptions)
RULE(kIncr,        kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
RULE(kIncrby,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
RULE(kIncrbyfloat, kToKey,             kMayWrite, kString,  kState,       kNoOptions)
RULE(kLcs,         kToKey,             kNoWrite,  kAnyType, kTransaction, options(3, "LEN IDX MINMATCHLEN:1 WITHMATCHLEN"))
RULE(kMget,        split(kByPosition), kNoWrite,  kArray,   kSplit,       kOnlyData, kNilInArray)
RULE(kMset,        split(kAllOk),      kMayWrite, kStatus,  kTransaction, kOnlyData)
RULE(kMsetnx,      kToKey,             kMayWrite, kInteger, kTransaction, kOnlyData)
RULE(kPsetex,      kToKey,             kMayWrite, kStatus,  kBlind,       kNoOptions)
RULE(kSet,         kToKey,             kMayWrite, kOkOrOld, kBlind,       options(3, "EX:1 PX:1 NX XX GET KEEPTTL EXAT:1 PXAT:1"))
RULE(kSetbit,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
RULE(kSetex,       kToKey,             kMayWrite, kStatus,  kBlind,       kNoOptions)
RULE(kSetnx,       kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
RULE(kSetrange,    kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
RULE(kStrlen,      kToKey,             kNoWrite,  kInteger, kRead,        kNoOptions)
RULE(kSubstr,      kToKey,             kNoWrite,  kString,  kRead,        kNoOptions)

// Keys of any type. With several backends, the patterns of SORT need the key's hash tag.
// MIGRATE is denied, because it takes a key away from the backend that the ring names.
//   command          route        effect     reply     replicated    forms, traits
RULE(kCopy,           kToKey,      kMayWrite, kInteger, kTransaction, options(3, "DB:1 REPLACE"))
RULE(kDel,            split(kSum), kMayWrite, kInteger, kSplit,       kOnlyData)
RULE(kDump,           kToKey,      kNoWrite,  kString,  kUnsupported, kNoOptions)
RULE(kExists,         split(kSum), kNoWrite,  kInteger, kSplit,       kOnlyData, kMetaOnly)
RULE(kExpire,         kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
RULE(kExpireat,       kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
RULE(kExpiretime,     kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
RULE(kMigrate,        kDenied,     kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kMove,           kToKey,      kMayWrite, kInteger, kUnsupported, kNoOptions, kNamesDatabase)
RULE(kObject,         kToKey,      kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kObjectEncoding, kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kObjectFreq,     kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kObjectHelp,     kToAny,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kObjectIdletime, kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kObjectRefcount, kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kPersist,        kToKey,      kMayWrite, kInteger, kDelta,       kNoOptions)
RULE(kPexpire,        kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
RULE(kPexpireat,      kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
RULE(kPexpiretime,    kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
RULE(kPttl,           kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
RULE(kRename,         kToKey,      kMayWrite, kStatus,  kTransaction, kNoOptions)
RULE(kRenamenx,       kToKey,      kMayWrite, kInteger, kTransaction, kNoOptions)
RULE(kRestore,        kToKey,      kMayWrite, kStatus,  kUnsupported, options(4, "REPLACE ABSTTL IDLETIME:1 FREQ:1"))
RULE(kRestoreAsking,  kToKey,      kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kSort,           kToKey,      kMayWrite, kAnyType, kUnsupported, options(2, "BY:1 LIMIT:2 GET:1 ASC DESC ALPHA STORE:1"))
RULE(kSortRo,         kToKey,      kNoWrite,  kArray,   kUnsupported, options(2, "BY:1 LIMIT:2 GET:1 ASC DESC ALPHA STORE:1"))
RULE(kTouch,          split(kSum), kNoWrite,  kInteger, kSplit,       kOnlyData, kMetaOnly)
RULE(kTtl,            kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
RULE(kType,           kToKey,      kNoWrite,  kStatus,  kRead,        kNoOptions, kMetaOnly)
RULE(kUnlink,         split(kSum), kMayWrite, kInteger, kSplit,       kOnlyData)

// The whole keyspace.
//   command     route                 effect     reply     replicated    forms, traits
RULE(kDbsize,    to_all(kSum),         kNoWrite,  kInteger, kKeyspace,    kNoOptions)
RULE(kFlushall,  to_all(kAllOk),       kMayWrite, kStatus,  kUnsupported, options(1, "ASYNC SYNC"))
RULE(kFlushdb,   to_all(kAllOk),       kMayWrite, kStatus,  kUnsupported, options(1, "ASYNC SYNC"))
RULE(kKeys,      to_all(kConcatenate), kNoWrite,  kArray,   kKeyspace,    kNoOptions)
RULE(kRandomkey, to_all(kFirstNonNil), kNoWrite,  kString,  kKeyspace,    kNoOptions)
RULE(kScan,      kByCursor,            kNoWrite,  kArray,   kKeyspace,    options(2, "MATCH:1 COUNT:1 TYPE:1"))
RULE(kSwapdb,    to_all(kAllOk),       kMayWrite, kStatus,  kUnsupported, kNoOptions, kNamesDatabase)

// Hashes.
//   command        route   effect     reply       replicated forms, traits
RULE(kHdel,         kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
RULE(kHexists,      kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
RULE(kHget,         kToKey, kNoWrite,  kString,    kRead,     kNoOptions)
RULE(kHgetall,      kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)
RULE(kHincrby,      kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions, kReplyIsField)
RULE(kHincrbyfloat, kToKey, kMayWrite, kString,    kState,    kNoOptions)
RULE(kHkeys,        kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)
RULE(kHlen,         kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
RULE(kHmget,        kToKey, kNoWrite,  kArray,     kRead,     kOnlyData, kNilInArray)
RULE(kHmset,        kToKey, kMayWrite, kStatus,    kDelta,    kOnlyData)
RULE(kHrandfield,   kToKey, kNoWrite,  kOneOrMany, kRead,     options(2, "# WITHVALUES"), kFlatIfValues)
RULE(kHscan,        kToKey, kNoWrite,  kArray,     kRead,     options(3, "MATCH:1 COUNT:1"), kScansKey)
RULE(kHset,         kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
RULE(kHsetnx,       kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions)
RULE(kHstrlen,      kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
RULE(kHvals,        kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)

// Lists.
//   command     route   effect     reply       replicated forms, traits
RULE(kLindex,    kToKey, kNoWrite,  kString,    kRead,     kNoOptions)
RULE(kLinsert,   kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions)
RULE(kLlen,      kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
RULE(kLmove,     kToKey, kMayWrite, kString,    kDelta,    kNoOptions)
RULE(kLmpop,     kToKey, kMayWrite, kArray,     kDelta,    numkeys(1, "LEFT RIGHT COUNT:1"), kNilArray)
RULE(kLpop,      kToKey, kMayWrite, kOneOrMany, kDelta,    options(2, "#"), kNilArrayIfCount)
RULE(kLpos,      kToKey, kNoWrite,  kAnyType,   kRead,     options(3, "RANK:1 COUNT:1 MAXLEN:1"))
RULE(kLpush,     kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
RULE(kLpushx,    kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
RULE(kLrange,    kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)
RULE(kLrem,      kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions)
RULE(kLset,      kToKey, kMayWrite, kStatus,    kDelta,    kNoOptions)
RULE(kLtrim,     kToKey, kMayWrite, kStatus,    kDelta,    kNoOptions)
RULE(kRpop,      kToKey, kMayWrite, kOneOrMany, kDelta,    options(2, "#"), kNilArrayIfCount)
RULE(kRpoplpush, kToKey, kMayWrite, kString,    kDelta,    kNoOptions)
RULE(kRpush,     kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
RULE(kRpushx,    kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)

// Sets.
//   command       route   effect     reply       replicated    forms, traits
RULE(kSadd,        kToKey, kMayWrite, kInteger,   kDelta,       kOnlyData)
RULE(kScard,       kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
RULE(kSdiff,       kToKey, kNoWrite,  kArray,     kTransaction, kOnlyData)
RULE(kSdiffstore,  kToKey, kMayWrite, kInteger,   kTransaction, kOnlyData)
RULE(kSinter,      kToKey, kNoWrite,  kArray,     kTransaction, kOnlyData)
RULE(kSintercard,  kToKey, kNoWrite,  kInteger,   kTransaction, numkeys(1, "LIMIT:1"))
RULE(kSinterstore, kToKey, kMayWrite, kInteger,   kTransaction, kOnlyData)
RULE(kSismember,   kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
RULE(kSmembers,    kToKey, kNoWrite,  kArray,     kRead,        kNoOptions)
RULE(kSmismember,  kToKey, kNoWrite,  kArray,     kRead,        kOnlyData)
RULE(kSmove,       kToKey, kMayWrite, kInteger,   kTransaction, kNoOptions)
RULE(kSpop,        kToKey, kMayWrite, kOneOrMany, kState,       options(2, "#"))
RULE(kSrandmember, kToKey, kNoWrite,  kOneOrMany, kRead,        options(2, "#"))
RULE(kSrem,        kToKey, kMayWrite, kInteger,   kDelta,       kOnlyData)
RULE(kSscan,       kToKey, kNoWrite,  kArray,     kRead,        options(3, "MATCH:1 COUNT:1"), kScansKey)
RULE(kSunion,      kToKey, kNoWrite,  kArray,     kTransaction, kOnlyData)
RULE(kSunionstore, kToKey, kMayWrite, kInteger,   kTransaction, kOnlyData)

// Sorted sets.
//   command            route   effect     reply       replicated    forms, traits
RULE(kZadd,             kToKey, kMayWrite, kNumber,    kDelta,       options(2, "#:* NX XX GT LT CH INCR"))
RULE(kZcard,            kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
RULE(kZcount,           kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
RULE(kZdiff,            kToKey, kNoWrite,  kArray,     kTransaction, numkeys(1, "WITHSCORES"))
RULE(kZdiffstore,       kToKey, kMayWrite, kInteger,   kTransaction, numkeys(2, ""))
RULE(kZincrby,          kToKey, kMayWrite, kString,    kDelta,       kNoOptions)
RULE(kZinter,           kToKey, kNoWrite,  kArray,     kTransaction, numkeys(1, "WEIGHTS:k AGGREGATE SUM MIN MAX WITHSCORES"))
RULE(kZintercard,       kToKey, kNoWrite,  kInteger,   kTransaction, numkeys(1, "LIMIT:1"))
RULE(kZinterstore,      kToKey, kMayWrite, kInteger,   kTransaction, numkeys(2, "WEIGHTS:k AGGREGATE SUM MIN MAX"))
RULE(kZlexcount,        kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
RULE(kZmpop,            kToKey, kMayWrite, kArray,     kDelta,       numkeys(1, "MIN MAX COUNT:1"), kNilArray)
RULE(kZmscore,          kToKey, kNoWrite,  kArray,     kRead,        kOnlyData, kNilInArray)
RULE(kZpopmax,          kToKey, kMayWrite, kArray,     kDelta,       options(2, "#"), kFlatPairs)
RULE(kZpopmin,          kToKey, kMayWrite, kArray,     kDelta,       options(2, "#"), kFlatPairs)
RULE(kZrandmember,      kToKey, kNoWrite,  kOneOrMany, kRead,        options(2, "# WITHSCORES"), kFlatIfScores)
RULE(kZrange,           kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES BYSCORE BYLEX REV LIMIT:2"), kFlatIfScores)
RULE(kZrangebylex,      kToKey, kNoWrite,  kArray,     kRead,        options(4, "LIMIT:2"))
RULE(kZrangebyscore,    kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES LIMIT:2"), kFlatIfScores)
RULE(kZrangestore,      kToKey, kMayWrite, kInteger,   kTransaction, options(5, "BYSCORE BYLEX REV LIMIT:2"))
RULE(kZrank,            kToKey, kNoWrite,  kNumber,    kRead,        kNoOptions, kNilArrayIfScore)
RULE(kZrem,             kToKey, kMayWrite, kInteger,   kDelta,       kOnlyData)
RULE(kZremrangebylex,   kToKey, kMayWrite, kInteger,   kDelta,       kNoOptions)
RULE(kZremrangebyrank,  kToKey, kMayWrite, kInteger,   kDelta,       kNoOptions)
RULE(kZremrangebyscore, kToKey, kMayWrite, kInteger,   kDelta,       kNoOptions)
RULE(kZrevrange,        kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES"), kFlatIfScores)
RULE(kZrevrangebylex,   kToKey, kNoWrite,  kArray,     kRead,        options(4, "LIMIT:2"))
RULE(kZrevrangebyscore, kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES LIMIT:2"), kFlatIfScores)
RULE(kZrevrank,         kToKey, kNoWrite,  kNumber,    kRead,        kNoOptions, kNilArrayIfScore)
RULE(kZscan,            kToKey, kNoWrite,  kArray,     kRead,        options(3, "MATCH:1 COUNT:1"), kScansKey)
RULE(kZscore,           kToKey, kNoWrite,  kString,    kRead,        kNoOptions)
RULE(kZunion,           kToKey, kNoWrite,  kArray,     kTransaction, numkeys(1, "WEIGHTS:k AGGREGATE SUM MIN MAX WITHSCORES"))
RULE(kZunionstore,      kToKey, kMayWrite, kInteger,   kTransaction, numkeys(2, "WEIGHTS:k AGGREGATE SUM MIN MAX"))

// Blocking pops. A replicated pool runs each attempt as a pop of one key.
//   command      route   effect     reply     replicated  forms, traits
RULE(kBlmove,     kBound, kMayWrite, kAnyType, kDelta,     kNoOptions, kBlockingPop)
RULE(kBlmpop,     kBound, kMayWrite, kAnyType, kDelta,     numkeys(2, "LEFT RIGHT COUNT:1"), kBlockingPop, kFromAnyKey)
RULE(kBlpop,      kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)
RULE(kBrpop,      kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)
RULE(kBrpoplpush, kBound, kMayWrite, kAnyType, kDelta,     kNoOptions, kBlockingPop)
RULE(kBzmpop,     kBound, kMayWrite, kAnyType, kDelta,     numkeys(2, "MIN MAX COUNT:1"), kBlockingPop, kFromAnyKey)
RULE(kBzpopmax,   kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)
RULE(kBzpopmin,   kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)

// Geo. A replicated pool refuses STORE, and runs GEORADIUS and GEORADIUSBYMEMBER in their _RO form.
constexpr const char* kRadiusOptions = "WITHCOORD WITHDIST WITHHASH COUNT:1 ANY ASC DESC STORE:1 STOREDIST:1";
constexpr const char* kSearchOptions = "FROMMEMBER:1 FROMLONLAT:2 BYRADIUS:2 BYBOX:3 ASC DESC COUNT:1 "
                                       "ANY WITHCOORD WITHDIST WITHHASH STOREDIST";
//   command               route   effect     reply     replicated    forms, traits
RULE(kGeoadd,              kToKey, kMayWrite, kInteger, kDelta,       options(2, "#:* NX XX CH"))
RULE(kGeodist,             kToKey, kNoWrite,  kString,  kRead,        options(4, "M KM FT MI"))
RULE(kGeohash,             kToKey, kNoWrite,  kArray,   kRead,        kOnlyData, kNilInArray)
RULE(kGeopos,              kToKey, kNoWrite,  kArray,   kRead,        kOnlyData, kNilInArray, kInnerNilArray)
RULE(kGeoradius,           kToKey, kMayWrite, kAnyType, kRead,        options(6, kRadiusOptions))
RULE(kGeoradiusRo,         kToKey, kNoWrite,  kAnyType, kRead,        options(6, kRadiusOptions))
RULE(kGeoradiusbymember,   kToKey, kMayWrite, kAnyType, kRead,        options(5, kRadiusOptions))
RULE(kGeoradiusbymemberRo, kToKey, kNoWrite,  kAnyType, kRead,        options(5, kRadiusOptions))
RULE(kGeosearch,           kToKey, kNoWrite,  kArray,   kRead,        options(2, kSearchOptions))
RULE(kGeosearchstore,      kToKey, kMayWrite, kInteger, kTransaction, options(3, kSearchOptions))

// HyperLogLog.
//   command      route   effect     reply     replicated    forms, traits
RULE(kPfadd,      kToKey, kMayWrite, kInteger, kDelta,       kOnlyData)
RULE(kPfcount,    kToKey, kNoWrite,  kInteger, kDelta,       kOnlyData, kPausedAsWrite)
RULE(kPfdebug,    kToKey, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
RULE(kPfmerge,    kToKey, kMayWrite, kStatus,  kTransaction, kOnlyData)
RULE(kPfselftest, kToAny, kMayWrite, kAnyType, kUnsupported, kNoOptions, kNeedsNamedUser)

// Streams. With BLOCK, route_of() turns XREAD and XREADGROUP into kBound.
//   command                route   effect     reply     replicated    forms, traits
RULE(kXack,                 kToKey, kMayWrite, kInteger, kDelta,       kOnlyData)
RULE(kXadd,                 kToKey, kMayWrite, kString,  kState,       options(2, "*:* #:* NOMKSTREAM MAXLEN:~ MINID:~ LIMIT:1"))
RULE(kXautoclaim,           kToKey, kMayWrite, kArray,   kState,       options(6, "COUNT:1 JUSTID"), kNilInArray)
RULE(kXclaim,               kToKey, kMayWrite, kArray,   kState,       options(5, "# IDLE:1 TIME:1 RETRYCOUNT:1 FORCE JUSTID LASTID:1"), kNilInArray)
RULE(kXdel,                 kToKey, kMayWrite, kInteger, kDelta,       kOnlyData)
RULE(kXgroup,               kToKey, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kXgroupCreate,         kToKey, kMayWrite, kStatus,  kState,       options(5, "MKSTREAM ENTRIESREAD:1"))
RULE(kXgroupCreateconsumer, kToKey, kMayWrite, kAnyType, kState,       kNoOptions)
RULE(kXgroupDelconsumer,    kToKey, kMayWrite, kAnyType, kState,       kNoOptions)
RULE(kXgroupDestroy,        kToKey, kMayWrite, kAnyType, kState,       kNoOptions)
RULE(kXgroupHelp,           kToAny, kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kXgroupSetid,          kToKey, kMayWrite, kStatus,  kState,       kNoOptions)
RULE(kXinfo,                kToKey, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kXinfoConsumers,       kToKey, kNoWrite,  kAnyType, kRead,        kNoOptions)
RULE(kXinfoGroups,          kToKey, kNoWrite,  kAnyType, kRead,        kNoOptions)
RULE(kXinfoHelp,            kToAny, kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kXinfoStream,          kToKey, kNoWrite,  kAnyType, kRead,        options(3, "FULL COUNT:1"))
RULE(kXlen,                 kToKey, kNoWrite,  kInteger, kRead,        kNoOptions)
RULE(kXpending,             kToKey, kNoWrite,  kArray,   kRead,        kNoOptions, kNilInArray, kLastNilArray)
RULE(kXrange,               kToKey, kNoWrite,  kArray,   kRead,        options(4, "COUNT:1"), kNilArray)
RULE(kXread,                kToKey, kNoWrite,  kArray,   kRead,        options(1, "COUNT:1 BLOCK:1 STREAMS:*"), kNilInArray, kNilArray, kMapAsPairs)
RULE(kXreadgroup,           kToKey, kMayWrite, kArray,   kState,       options(1, "GROUP:2 COUNT:1 BLOCK:1 NOACK STREAMS:*"), kNilInArray, kNilArray, kMapAsPairs, kInnerNilArray)
RULE(kXrevrange,            kToKey, kNoWrite,  kArray,   kRead,        options(4, "COUNT:1"), kNilArray)
RULE(kXsetid,               kToKey, kMayWrite, kStatus,  kDelta,       kNoOptions)
RULE(kXtrim,                kToKey, kMayWrite, kInteger, kState,       options(2, "MAXLEN:~ MINID:~ LIMIT:1"))

// Scripts and functions. A script runs on the backend of its keys, so it is loaded on all backends.
// SCRIPT DEBUG would stop the server and turn the connection into a debugger.
// Replicated pools do serve EVAL, EVALSHA and SCRIPT LOAD, EXISTS and FLUSH: proxy/redis handles
// these commands before it reads the column "replicated".
//   command           route                  effect     reply     replicated    forms, traits
RULE(kEval,            kToKey,                kMayWrite, kAnyType, kUnsupported, kNeverKnown, kRunsScript)
RULE(kEvalRo,          kToKey,                kNoWrite,  kAnyType, kUnsupported, kNeverKnown, kRunsScript)
RULE(kEvalsha,         kToKey,                kMayWrite, kAnyType, kUnsupported, kNeverKnown, kRunsScript, kBySha)
RULE(kEvalshaRo,       kToKey,                kNoWrite,  kAnyType, kUnsupported, kNeverKnown, kRunsScript, kBySha)
RULE(kFcall,           kToKey,                kMayWrite, kAnyType, kUnsupported, kNeverKnown, kPausedAsWrite)
RULE(kFcallRo,         kToKey,                kNoWrite,  kAnyType, kUnsupported, kNeverKnown)
RULE(kFunction,        kToAny,                kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kFunctionDelete,  to_all(kAllOk),        kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kFunctionDump,    kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kFunctionFlush,   to_all(kAllOk),        kMayWrite, kAnyType, kUnsupported, options(2, "ASYNC SYNC"))
RULE(kFunctionHelp,    kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kFunctionKill,    to_all(kFirstSuccess), kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kFunctionList,    kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kFunctionLoad,    to_all(kSame),         kMayWrite, kAnyType, kUnsupported, kNeverKnown)
RULE(kFunctionRestore, to_all(kAllOk),        kMayWrite, kAnyType, kUnsupported, kNeverKnown)
RULE(kFunctionStats,   kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions, kSkipsSelect)
RULE(kScript,          kToAny,                kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kScriptDebug,     kDenied,               kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kScriptExists,    to_all(kEachMinimum),  kNoWrite,  kAnyType, kUnsupported, kOnlyData)
RULE(kScriptFlush,     to_all(kAllOk),        kMayWrite, kStatus,  kUnsupported, options(2, "ASYNC SYNC"))
RULE(kScriptHelp,      kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kScriptKill,      to_all(kFirstSuccess), kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kScriptLoad,      to_all(kSame),         kMayWrite, kAnyType, kUnsupported, kNoOptions)

// Transactions. Replicated pools do serve these commands: proxy/redis handles them before it reads
// the column "replicated".
//   command   route   effect     reply     replicated    forms, traits
RULE(kDiscard, kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kExec,    kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions, kNilArray)
RULE(kMulti,   kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kUnwatch, kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions, kBackendInMulti)
RULE(kWatch,   kBound, kMayWrite, kAnyType, kRead,        kOnlyData, kMetaOnly)

// Publish and subscribe. Only the proxy knows the subscribers.
//   command               route       effect     reply     replicated    forms, traits
RULE(kPsubscribe,          kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
RULE(kPublish,             kToChannel, kMayWrite, kInteger, kLocal,       kNoOptions, kPausedAsWrite)
RULE(kPubsub,              kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kPubsubChannels,      kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kPubsubHelp,          kToAny,     kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kPubsubNumpat,        kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kPubsubNumsub,        kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kPubsubShardchannels, kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kPubsubShardnumsub,   kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kPunsubscribe,        kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
RULE(kSpublish,            kToChannel, kMayWrite, kInteger, kLocal,       kNoOptions, kPausedAsWrite)
RULE(kSsubscribe,          kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
RULE(kSubscribe,           kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
RULE(kSunsubscribe,        kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
RULE(kUnsubscribe,         kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)

// The connection. CLIENT REPLY is refused inside MULTI, because it would tear the reply of EXEC.
// The line of kClient applies to the subcommands of newer_client_commands.h.
//   command              route     effect     reply     replicated    forms, traits
RULE(kAuth,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kClient,             kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientCaching,      kBound,   kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kClientGetname,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientGetredir,     kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientHelp,         kToAny,   kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kClientId,           kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientInfo,         kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientKill,         kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers)
RULE(kClientList,         kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers)
RULE(kClientNoEvict,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientPause,        kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers, kNeedsNamedUser)
RULE(kClientReply,        kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kClientSetname,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientTracking,     kBound,   kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kClientTrackinginfo, kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClientUnblock,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers)
RULE(kClientUnpause,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers, kNeedsNamedUser)
RULE(kEcho,               kToProxy, kNoWrite,  kAnyType, kLocal,       kNoOptions, kBackendInMulti)
RULE(kHello,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kPing,               kToProxy, kNoWrite,  kText,    kLocal,       kOnlyData, kWhileSubscribed, kBackendInMulti, kSkipsSelect)
RULE(kQuit,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
RULE(kReset,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
RULE(kSelect,             kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)

// Information about the server. Each backend has its own slow log. The smallest LASTSAVE is the
// time at which all backends had been saved.
//   command                  route                 effect     reply     replicated    forms, traits
RULE(kCommand,                kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
RULE(kCommandCount,           kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
RULE(kCommandDocs,            kToAny,               kNoWrite,  kAnyType, kLocal,       kOnlyData)
RULE(kCommandGetkeys,         kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
RULE(kCommandGetkeysandflags, kToAny,               kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kCommandHelp,            kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
RULE(kCommandInfo,            kToAny,               kNoWrite,  kAnyType, kLocal,       kOnlyData)
RULE(kCommandList,            kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
RULE(kInfo,                   kToProxy,             kNoWrite,  kAnyType, kLocal,       kOnlyData, kBackendInMulti)
RULE(kLastsave,               to_all(kMinimum),     kNoWrite,  kInteger, kUnsupported, kNoOptions)
RULE(kLatency,                kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kLatencyDoctor,          kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kLatencyGraph,           kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kLatencyHelp,            kToAny,               kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kLatencyHistogram,       kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kLatencyHistory,         kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kLatencyLatest,          to_all(kConcatenate), kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kLatencyReset,           to_all(kSum),         kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kLolwut,                 kToAny,               kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kMonitor,                kBound,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kRole,                   kToProxy,             kNoWrite,  kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kSlowlog,                kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kSlowlogGet,             to_all(kConcatenate), kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kSlowlogHelp,            kToAny,               kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kSlowlogLen,             to_all(kSum),         kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kSlowlogReset,           to_all(kAllOk),       kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kTime,                   kToProxy,             kNoWrite,  kAnyType, kLocal,       kNoOptions, kBackendInMulti)
RULE(kWait,                   kBound,               kMayWrite, kAnyType, kUnsupported, kNoOptions, kBackendInMulti)

// Memory. A report is prose about one process, so reports cannot be joined.
//   command             route           effect     reply     replicated    forms, traits
RULE(kMemory,            kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kMemoryDoctor,      kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kMemoryHelp,        kToAny,         kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kMemoryMallocStats, kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kMemoryPurge,       to_all(kAllOk), kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kMemoryStats,       kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kMemoryUsage,       kToKey,         kNoWrite,  kAnyType, kUnsupported, options(3, "SAMPLES:1"))

// Configuration. CONFIG GET of one backend stands for all backends.
//   command           route           effect     reply     replicated    forms, traits
RULE(kConfig,          kToProxy,       kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kConfigGet,       kToAny,         kNoWrite,  kAnyType, kUnsupported, kOnlyData)
RULE(kConfigHelp,      kToAny,         kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kConfigResetstat, to_all(kAllOk), kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kConfigRewrite,   kDenied,        kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kConfigSet,       kDenied,        kMayWrite, kAnyType, kUnsupported, kNoOptions)

// Users. The proxy has its own users, and hides the users of the backends.
//   command      route     effect     reply     replicated    forms, traits
RULE(kAcl,        kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclCat,     kToAny,   kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kAclDeluser, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclDryrun,  kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclGenpass, kToAny,   kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kAclGetuser, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclHelp,    kToAny,   kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kAclList,    kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kAclLoad,    kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclLog,     kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclSave,    kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclSetuser, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kAclUsers,   kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kAclWhoami,  kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)

// Cluster. The proxy replies as one node that owns every slot.
//   command                      route     effect     reply     replicated    forms, traits
RULE(kAsking,                     kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kCluster,                    kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
RULE(kClusterAddslots,            kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterAddslotsrange,       kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterBumpepoch,           kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterCountFailureReports, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterCountkeysinslot,     kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterDelslots,            kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterDelslotsrange,       kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterFailover,            kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterFlushslots,          kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterForget,              kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterGetkeysinslot,       kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterHelp,                kToAny,   kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kClusterInfo,                kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterKeyslot,             kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterLinks,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterMeet,                kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterMyid,                kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterNodes,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterReplicas,            kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterReplicate,           kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterReset,               kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterSaveconfig,          kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterSetConfigEpoch,      kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterSetslot,             kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kClusterShards,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterSlaves,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kClusterSlots,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kReadonly,                   kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
RULE(kReadwrite,                  kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)

// Administration of the server process.
//   command        route    effect     reply     replicated    forms, traits
RULE(kBgrewriteaof, kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kBgsave,       kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kDebug,        kDenied, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
RULE(kFailover,     kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kModule,       kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kModuleHelp,   kToAny,  kNoWrite,  kAnyType, kUnsupported, kNoOptions)
RULE(kModuleList,   kToAny,  kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kModuleLoad,   kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kModuleLoadex, kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kModuleUnload, kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kPsync,        kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kReplconf,     kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
RULE(kReplicaof,    kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kSave,         kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kShutdown,     kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kSlaveof,      kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
RULE(kSync,         kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)

// The command traits: one line for each Redis command and subcommand. It holds the proxy's policy
// and is written by hand. The generated redis_command_table.inc holds the server's facts (arity,
// flags, key positions). The line of a container, such as kCommand, applies only to a call without
// a subcommand. Most containers refuse such a call by their arity.
//
// Columns (command_traits.h explains the values in detail):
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
//   quorum      The QuorumClass in a quorum pool. kUnsupported is always safe.
//   forms       The calls that are known to get exactly one reply (known_forms.h). Other calls work
//               too, but are sent between sync markers. kNeverKnown is always safe.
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
//      command, and a line that contradicts itself or the generated table (command_traits.cpp).
//
// That is all for a command that is forwarded. kToProxy and kBound also need a handler in
// proxy/redis. Scripts in quorum pools may call only the commands that
// backends/redis/scripts/run.lua lists. Step 1 renumbers RedisCommand, and proxies send these
// numbers to each other, so all proxies of a cluster need the same table.
//
// clang-format off

// Strings and bitmaps. MSETNX is not split, because it must set all keys or none.
//     command       route               effect     reply     quorum        forms, traits
TRAITS(kAppend,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
TRAITS(kBitcount,    kToKey,             kNoWrite,  kInteger, kRead,        options(2, "# BYTE BIT"))
TRAITS(kBitfield,    kToKey,             kMayWrite, kArray,   kDelta,       options(2, "GET:2 SET:3 INCRBY:3 OVERFLOW WRAP SAT FAIL"), kNilInArray)
TRAITS(kBitfieldRo,  kToKey,             kNoWrite,  kArray,   kRead,        options(2, "GET:2 SET:3 INCRBY:3 OVERFLOW WRAP SAT FAIL"))
TRAITS(kBitop,       kToKey,             kMayWrite, kInteger, kTransaction, options(1, "AND:* OR:* XOR:* NOT:*"), kCostly)
TRAITS(kBitpos,      kToKey,             kNoWrite,  kInteger, kRead,        options(2, "# BYTE BIT"))
TRAITS(kDecr,        kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
TRAITS(kDecrby,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
TRAITS(kGet,         kToKey,             kNoWrite,  kString,  kRead,        kNoOptions)
TRAITS(kGetbit,      kToKey,             kNoWrite,  kInteger, kRead,        kNoOptions)
TRAITS(kGetdel,      kToKey,             kMayWrite, kString,  kDelta,       kNoOptions)
TRAITS(kGetex,       kToKey,             kMayWrite, kString,  kDelta,       options(2, "EX:1 PX:1 EXAT:1 PXAT:1 PERSIST"))
TRAITS(kGetrange,    kToKey,             kNoWrite,  kString,  kRead,        kNoOptions)
TRAITS(kGetset,      kToKey,             kMayWrite, kString,  kDelta,       kNoOptions)
TRAITS(kIncr,        kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
TRAITS(kIncrby,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions, kReplyIsValue)
TRAITS(kIncrbyfloat, kToKey,             kMayWrite, kString,  kState,       kNoOptions)
TRAITS(kLcs,         kToKey,             kNoWrite,  kAnyType, kTransaction, options(3, "LEN IDX MINMATCHLEN:1 WITHMATCHLEN"), kCostly)
TRAITS(kMget,        split(kByPosition), kNoWrite,  kArray,   kSplit,       kOnlyData, kNilInArray)
TRAITS(kMset,        split(kAllOk),      kMayWrite, kStatus,  kTransaction, kOnlyData)
TRAITS(kMsetnx,      kToKey,             kMayWrite, kInteger, kTransaction, kOnlyData)
TRAITS(kPsetex,      kToKey,             kMayWrite, kStatus,  kBlind,       kNoOptions)
TRAITS(kSet,         kToKey,             kMayWrite, kOkOrOld, kBlind,       options(3, "EX:1 PX:1 NX XX GET KEEPTTL EXAT:1 PXAT:1"))
TRAITS(kSetbit,      kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
TRAITS(kSetex,       kToKey,             kMayWrite, kStatus,  kBlind,       kNoOptions)
TRAITS(kSetnx,       kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
TRAITS(kSetrange,    kToKey,             kMayWrite, kInteger, kDelta,       kNoOptions)
TRAITS(kStrlen,      kToKey,             kNoWrite,  kInteger, kRead,        kNoOptions)
TRAITS(kSubstr,      kToKey,             kNoWrite,  kString,  kRead,        kNoOptions)

// Keys of any type. With several backends, the patterns of SORT need the key's hash tag.
// MIGRATE is denied, because it takes a key away from the backend that the ring names.
//     command          route        effect     reply     quorum        forms, traits
TRAITS(kCopy,           kToKey,      kMayWrite, kInteger, kTransaction, options(3, "DB:1 REPLACE"))
TRAITS(kDel,            split(kSum), kMayWrite, kInteger, kSplit,       kOnlyData)
TRAITS(kDump,           kToKey,      kNoWrite,  kString,  kUnsupported, kNoOptions)
TRAITS(kExists,         split(kSum), kNoWrite,  kInteger, kSplit,       kOnlyData, kMetaOnly)
TRAITS(kExpire,         kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
TRAITS(kExpireat,       kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
TRAITS(kExpiretime,     kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
TRAITS(kMigrate,        kDenied,     kMayWrite, kAnyType, kUnsupported, kNeverKnown)
TRAITS(kMove,           kToKey,      kMayWrite, kInteger, kUnsupported, kNoOptions, kNamesDatabase)
TRAITS(kObject,         kToKey,      kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kObjectEncoding, kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kObjectFreq,     kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kObjectHelp,     kToAny,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kObjectIdletime, kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kObjectRefcount, kToKey,      kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kPersist,        kToKey,      kMayWrite, kInteger, kDelta,       kNoOptions)
TRAITS(kPexpire,        kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
TRAITS(kPexpireat,      kToKey,      kMayWrite, kInteger, kDelta,       options(3, "NX XX GT LT"))
TRAITS(kPexpiretime,    kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
TRAITS(kPttl,           kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
TRAITS(kRename,         kToKey,      kMayWrite, kStatus,  kTransaction, kNoOptions)
TRAITS(kRenamenx,       kToKey,      kMayWrite, kInteger, kTransaction, kNoOptions)
TRAITS(kRestore,        kToKey,      kMayWrite, kStatus,  kUnsupported, options(4, "REPLACE ABSTTL IDLETIME:1 FREQ:1"), kCostly)
TRAITS(kRestoreAsking,  kToKey,      kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kSort,           kToKey,      kMayWrite, kAnyType, kUnsupported, options(2, "BY:1 LIMIT:2 GET:1 ASC DESC ALPHA STORE:1"), kCostly)
TRAITS(kSortRo,         kToKey,      kNoWrite,  kArray,   kUnsupported, options(2, "BY:1 LIMIT:2 GET:1 ASC DESC ALPHA STORE:1"), kCostly)
TRAITS(kTouch,          split(kSum), kNoWrite,  kInteger, kSplit,       kOnlyData, kMetaOnly)
TRAITS(kTtl,            kToKey,      kNoWrite,  kInteger, kRead,        kNoOptions, kMetaOnly)
TRAITS(kType,           kToKey,      kNoWrite,  kStatus,  kRead,        kNoOptions, kMetaOnly)
TRAITS(kUnlink,         split(kSum), kMayWrite, kInteger, kSplit,       kOnlyData)

// The whole keyspace.
//     command     route                 effect     reply     quorum        forms, traits
TRAITS(kDbsize,    to_all(kSum),         kNoWrite,  kInteger, kKeyspace,    kNoOptions)
TRAITS(kFlushall,  to_all(kAllOk),       kMayWrite, kStatus,  kKeyspace,    options(1, "ASYNC SYNC"))
TRAITS(kFlushdb,   to_all(kAllOk),       kMayWrite, kStatus,  kKeyspace,    options(1, "ASYNC SYNC"))
TRAITS(kKeys,      to_all(kConcatenate), kNoWrite,  kArray,   kKeyspace,    kNoOptions, kCostly)
TRAITS(kRandomkey, to_all(kFirstNonNil), kNoWrite,  kString,  kKeyspace,    kNoOptions)
TRAITS(kScan,      kByCursor,            kNoWrite,  kArray,   kKeyspace,    options(2, "MATCH:1 COUNT:1 TYPE:1"))
TRAITS(kSwapdb,    to_all(kAllOk),       kMayWrite, kStatus,  kUnsupported, kNoOptions, kNamesDatabase)

// Hashes.
//     command        route   effect     reply       quorum     forms, traits
TRAITS(kHdel,         kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
TRAITS(kHexists,      kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
TRAITS(kHget,         kToKey, kNoWrite,  kString,    kRead,     kNoOptions)
TRAITS(kHgetall,      kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)
TRAITS(kHincrby,      kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions, kReplyIsField)
TRAITS(kHincrbyfloat, kToKey, kMayWrite, kString,    kState,    kNoOptions)
TRAITS(kHkeys,        kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)
TRAITS(kHlen,         kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
TRAITS(kHmget,        kToKey, kNoWrite,  kArray,     kRead,     kOnlyData, kNilInArray)
TRAITS(kHmset,        kToKey, kMayWrite, kStatus,    kDelta,    kOnlyData)
TRAITS(kHrandfield,   kToKey, kNoWrite,  kOneOrMany, kRead,     options(2, "# WITHVALUES"), kFlatIfValues)
TRAITS(kHscan,        kToKey, kNoWrite,  kArray,     kRead,     options(3, "MATCH:1 COUNT:1"), kScansKey)
TRAITS(kHset,         kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
TRAITS(kHsetnx,       kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions)
TRAITS(kHstrlen,      kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
TRAITS(kHvals,        kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)

// Lists.
//     command     route   effect     reply       quorum     forms, traits
TRAITS(kLindex,    kToKey, kNoWrite,  kString,    kRead,     kNoOptions)
TRAITS(kLinsert,   kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions)
TRAITS(kLlen,      kToKey, kNoWrite,  kInteger,   kRead,     kNoOptions)
TRAITS(kLmove,     kToKey, kMayWrite, kString,    kDelta,    kNoOptions)
TRAITS(kLmpop,     kToKey, kMayWrite, kArray,     kDelta,    numkeys(1, "LEFT RIGHT COUNT:1"), kNilArray)
TRAITS(kLpop,      kToKey, kMayWrite, kOneOrMany, kDelta,    options(2, "#"), kNilArrayIfCount)
TRAITS(kLpos,      kToKey, kNoWrite,  kAnyType,   kRead,     options(3, "RANK:1 COUNT:1 MAXLEN:1"))
TRAITS(kLpush,     kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
TRAITS(kLpushx,    kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
TRAITS(kLrange,    kToKey, kNoWrite,  kArray,     kRead,     kNoOptions)
TRAITS(kLrem,      kToKey, kMayWrite, kInteger,   kDelta,    kNoOptions)
TRAITS(kLset,      kToKey, kMayWrite, kStatus,    kDelta,    kNoOptions)
TRAITS(kLtrim,     kToKey, kMayWrite, kStatus,    kDelta,    kNoOptions)
TRAITS(kRpop,      kToKey, kMayWrite, kOneOrMany, kDelta,    options(2, "#"), kNilArrayIfCount)
TRAITS(kRpoplpush, kToKey, kMayWrite, kString,    kDelta,    kNoOptions)
TRAITS(kRpush,     kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)
TRAITS(kRpushx,    kToKey, kMayWrite, kInteger,   kDelta,    kOnlyData)

// Sets.
//     command       route   effect     reply       quorum        forms, traits
TRAITS(kSadd,        kToKey, kMayWrite, kInteger,   kDelta,       kOnlyData)
TRAITS(kScard,       kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
TRAITS(kSdiff,       kToKey, kNoWrite,  kArray,     kTransaction, kOnlyData, kCostly)
TRAITS(kSdiffstore,  kToKey, kMayWrite, kInteger,   kTransaction, kOnlyData, kCostly)
TRAITS(kSinter,      kToKey, kNoWrite,  kArray,     kTransaction, kOnlyData, kCostly)
TRAITS(kSintercard,  kToKey, kNoWrite,  kInteger,   kTransaction, numkeys(1, "LIMIT:1"), kCostly)
TRAITS(kSinterstore, kToKey, kMayWrite, kInteger,   kTransaction, kOnlyData, kCostly)
TRAITS(kSismember,   kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
TRAITS(kSmembers,    kToKey, kNoWrite,  kArray,     kRead,        kNoOptions)
TRAITS(kSmismember,  kToKey, kNoWrite,  kArray,     kRead,        kOnlyData)
TRAITS(kSmove,       kToKey, kMayWrite, kInteger,   kTransaction, kNoOptions)
TRAITS(kSpop,        kToKey, kMayWrite, kOneOrMany, kState,       options(2, "#"))
TRAITS(kSrandmember, kToKey, kNoWrite,  kOneOrMany, kRead,        options(2, "#"))
TRAITS(kSrem,        kToKey, kMayWrite, kInteger,   kDelta,       kOnlyData)
TRAITS(kSscan,       kToKey, kNoWrite,  kArray,     kRead,        options(3, "MATCH:1 COUNT:1"), kScansKey)
TRAITS(kSunion,      kToKey, kNoWrite,  kArray,     kTransaction, kOnlyData, kCostly)
TRAITS(kSunionstore, kToKey, kMayWrite, kInteger,   kTransaction, kOnlyData, kCostly)

// Sorted sets.
//     command            route   effect     reply       quorum        forms, traits
TRAITS(kZadd,             kToKey, kMayWrite, kNumber,    kDelta,       options(2, "#:* NX XX GT LT CH INCR"))
TRAITS(kZcard,            kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
TRAITS(kZcount,           kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
TRAITS(kZdiff,            kToKey, kNoWrite,  kArray,     kTransaction, numkeys(1, "WITHSCORES"), kCostly)
TRAITS(kZdiffstore,       kToKey, kMayWrite, kInteger,   kTransaction, numkeys(2, ""), kCostly)
TRAITS(kZincrby,          kToKey, kMayWrite, kString,    kDelta,       kNoOptions)
TRAITS(kZinter,           kToKey, kNoWrite,  kArray,     kTransaction, numkeys(1, "WEIGHTS:k AGGREGATE SUM MIN MAX WITHSCORES"), kCostly)
TRAITS(kZintercard,       kToKey, kNoWrite,  kInteger,   kTransaction, numkeys(1, "LIMIT:1"), kCostly)
TRAITS(kZinterstore,      kToKey, kMayWrite, kInteger,   kTransaction, numkeys(2, "WEIGHTS:k AGGREGATE SUM MIN MAX"), kCostly)
TRAITS(kZlexcount,        kToKey, kNoWrite,  kInteger,   kRead,        kNoOptions)
TRAITS(kZmpop,            kToKey, kMayWrite, kArray,     kDelta,       numkeys(1, "MIN MAX COUNT:1"), kNilArray)
TRAITS(kZmscore,          kToKey, kNoWrite,  kArray,     kRead,        kOnlyData, kNilInArray)
TRAITS(kZpopmax,          kToKey, kMayWrite, kArray,     kDelta,       options(2, "#"), kFlatPairs)
TRAITS(kZpopmin,          kToKey, kMayWrite, kArray,     kDelta,       options(2, "#"), kFlatPairs)
TRAITS(kZrandmember,      kToKey, kNoWrite,  kOneOrMany, kRead,        options(2, "# WITHSCORES"), kFlatIfScores)
TRAITS(kZrange,           kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES BYSCORE BYLEX REV LIMIT:2"), kFlatIfScores)
TRAITS(kZrangebylex,      kToKey, kNoWrite,  kArray,     kRead,        options(4, "LIMIT:2"))
TRAITS(kZrangebyscore,    kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES LIMIT:2"), kFlatIfScores)
TRAITS(kZrangestore,      kToKey, kMayWrite, kInteger,   kTransaction, options(5, "BYSCORE BYLEX REV LIMIT:2"))
TRAITS(kZrank,            kToKey, kNoWrite,  kNumber,    kRead,        kNoOptions, kNilArrayIfScore)
TRAITS(kZrem,             kToKey, kMayWrite, kInteger,   kDelta,       kOnlyData)
TRAITS(kZremrangebylex,   kToKey, kMayWrite, kInteger,   kDelta,       kNoOptions)
TRAITS(kZremrangebyrank,  kToKey, kMayWrite, kInteger,   kDelta,       kNoOptions)
TRAITS(kZremrangebyscore, kToKey, kMayWrite, kInteger,   kDelta,       kNoOptions)
TRAITS(kZrevrange,        kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES"), kFlatIfScores)
TRAITS(kZrevrangebylex,   kToKey, kNoWrite,  kArray,     kRead,        options(4, "LIMIT:2"))
TRAITS(kZrevrangebyscore, kToKey, kNoWrite,  kArray,     kRead,        options(4, "WITHSCORES LIMIT:2"), kFlatIfScores)
TRAITS(kZrevrank,         kToKey, kNoWrite,  kNumber,    kRead,        kNoOptions, kNilArrayIfScore)
TRAITS(kZscan,            kToKey, kNoWrite,  kArray,     kRead,        options(3, "MATCH:1 COUNT:1"), kScansKey)
TRAITS(kZscore,           kToKey, kNoWrite,  kString,    kRead,        kNoOptions)
TRAITS(kZunion,           kToKey, kNoWrite,  kArray,     kTransaction, numkeys(1, "WEIGHTS:k AGGREGATE SUM MIN MAX WITHSCORES"), kCostly)
TRAITS(kZunionstore,      kToKey, kMayWrite, kInteger,   kTransaction, numkeys(2, "WEIGHTS:k AGGREGATE SUM MIN MAX"), kCostly)

// Blocking pops. A quorum pool runs each attempt as a pop of one key.
//     command      route   effect     reply     quorum      forms, traits
TRAITS(kBlmove,     kBound, kMayWrite, kAnyType, kDelta,     kNoOptions, kBlockingPop)
TRAITS(kBlmpop,     kBound, kMayWrite, kAnyType, kDelta,     numkeys(2, "LEFT RIGHT COUNT:1"), kBlockingPop, kFromAnyKey)
TRAITS(kBlpop,      kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)
TRAITS(kBrpop,      kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)
TRAITS(kBrpoplpush, kBound, kMayWrite, kAnyType, kDelta,     kNoOptions, kBlockingPop)
TRAITS(kBzmpop,     kBound, kMayWrite, kAnyType, kDelta,     numkeys(2, "MIN MAX COUNT:1"), kBlockingPop, kFromAnyKey)
TRAITS(kBzpopmax,   kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)
TRAITS(kBzpopmin,   kBound, kMayWrite, kAnyType, kDelta,     kOnlyData, kNilArray, kBlockingPop, kFromAnyKey, kAddsKey)

// Geo. A quorum pool refuses STORE, and runs GEORADIUS and GEORADIUSBYMEMBER in their _RO form.
constexpr const char* kRadiusOptions = "WITHCOORD WITHDIST WITHHASH COUNT:1 ANY ASC DESC STORE:1 STOREDIST:1";
constexpr const char* kSearchOptions = "FROMMEMBER:1 FROMLONLAT:2 BYRADIUS:2 BYBOX:3 ASC DESC COUNT:1 "
                                       "ANY WITHCOORD WITHDIST WITHHASH STOREDIST";
//     command               route   effect     reply     quorum        forms, traits
TRAITS(kGeoadd,              kToKey, kMayWrite, kInteger, kDelta,       options(2, "#:* NX XX CH"))
TRAITS(kGeodist,             kToKey, kNoWrite,  kString,  kRead,        options(4, "M KM FT MI"))
TRAITS(kGeohash,             kToKey, kNoWrite,  kArray,   kRead,        kOnlyData, kNilInArray)
TRAITS(kGeopos,              kToKey, kNoWrite,  kArray,   kRead,        kOnlyData, kNilInArray, kInnerNilArray)
TRAITS(kGeoradius,           kToKey, kMayWrite, kAnyType, kRead,        options(6, kRadiusOptions), kCostly)
TRAITS(kGeoradiusRo,         kToKey, kNoWrite,  kAnyType, kRead,        options(6, kRadiusOptions), kCostly)
TRAITS(kGeoradiusbymember,   kToKey, kMayWrite, kAnyType, kRead,        options(5, kRadiusOptions), kCostly)
TRAITS(kGeoradiusbymemberRo, kToKey, kNoWrite,  kAnyType, kRead,        options(5, kRadiusOptions), kCostly)
TRAITS(kGeosearch,           kToKey, kNoWrite,  kArray,   kRead,        options(2, kSearchOptions), kCostly)
TRAITS(kGeosearchstore,      kToKey, kMayWrite, kInteger, kTransaction, options(3, kSearchOptions), kCostly)

// HyperLogLog.
//     command      route   effect     reply     quorum        forms, traits
TRAITS(kPfadd,      kToKey, kMayWrite, kInteger, kDelta,       kOnlyData)
TRAITS(kPfcount,    kToKey, kNoWrite,  kInteger, kDelta,       kOnlyData, kPausedAsWrite, kCostly)
TRAITS(kPfdebug,    kToKey, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
TRAITS(kPfmerge,    kToKey, kMayWrite, kStatus,  kTransaction, kOnlyData, kCostly)
TRAITS(kPfselftest, kToAny, kMayWrite, kAnyType, kUnsupported, kNoOptions, kNeedsNamedUser)

// Streams. With BLOCK, route_of() turns XREAD and XREADGROUP into kBound.
//     command                route   effect     reply     quorum        forms, traits
TRAITS(kXack,                 kToKey, kMayWrite, kInteger, kDelta,       kOnlyData)
TRAITS(kXadd,                 kToKey, kMayWrite, kString,  kState,       options(2, "*:* #:* NOMKSTREAM MAXLEN:~ MINID:~ LIMIT:1"))
TRAITS(kXautoclaim,           kToKey, kMayWrite, kArray,   kState,       options(6, "COUNT:1 JUSTID"), kNilInArray)
TRAITS(kXclaim,               kToKey, kMayWrite, kArray,   kState,       options(5, "# IDLE:1 TIME:1 RETRYCOUNT:1 FORCE JUSTID LASTID:1"), kNilInArray)
TRAITS(kXdel,                 kToKey, kMayWrite, kInteger, kDelta,       kOnlyData)
TRAITS(kXgroup,               kToKey, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kXgroupCreate,         kToKey, kMayWrite, kStatus,  kState,       options(5, "MKSTREAM ENTRIESREAD:1"))
TRAITS(kXgroupCreateconsumer, kToKey, kMayWrite, kAnyType, kState,       kNoOptions)
TRAITS(kXgroupDelconsumer,    kToKey, kMayWrite, kAnyType, kState,       kNoOptions)
TRAITS(kXgroupDestroy,        kToKey, kMayWrite, kAnyType, kState,       kNoOptions)
TRAITS(kXgroupHelp,           kToAny, kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kXgroupSetid,          kToKey, kMayWrite, kStatus,  kState,       kNoOptions)
TRAITS(kXinfo,                kToKey, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kXinfoConsumers,       kToKey, kNoWrite,  kAnyType, kRead,        kNoOptions)
TRAITS(kXinfoGroups,          kToKey, kNoWrite,  kAnyType, kRead,        kNoOptions)
TRAITS(kXinfoHelp,            kToAny, kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kXinfoStream,          kToKey, kNoWrite,  kAnyType, kRead,        options(3, "FULL COUNT:1"))
TRAITS(kXlen,                 kToKey, kNoWrite,  kInteger, kRead,        kNoOptions)
TRAITS(kXpending,             kToKey, kNoWrite,  kArray,   kRead,        kNoOptions, kNilInArray, kLastNilArray)
TRAITS(kXrange,               kToKey, kNoWrite,  kArray,   kRead,        options(4, "COUNT:1"), kNilArray)
TRAITS(kXread,                kToKey, kNoWrite,  kArray,   kRead,        options(1, "COUNT:1 BLOCK:1 STREAMS:*"), kNilInArray, kNilArray, kMapAsPairs)
TRAITS(kXreadgroup,           kToKey, kMayWrite, kArray,   kState,       options(1, "GROUP:2 COUNT:1 BLOCK:1 NOACK STREAMS:*"), kNilInArray, kNilArray, kMapAsPairs, kInnerNilArray)
TRAITS(kXrevrange,            kToKey, kNoWrite,  kArray,   kRead,        options(4, "COUNT:1"), kNilArray)
TRAITS(kXsetid,               kToKey, kMayWrite, kStatus,  kDelta,       kNoOptions)
TRAITS(kXtrim,                kToKey, kMayWrite, kInteger, kState,       options(2, "MAXLEN:~ MINID:~ LIMIT:1"))

// Scripts and functions. A script runs on the backend of its keys, so it is loaded on all backends.
// SCRIPT DEBUG would stop the server and turn the connection into a debugger.
// Quorum pools do serve EVAL, EVALSHA and SCRIPT LOAD, EXISTS and FLUSH: proxy/redis handles these
// commands before it reads the column "quorum".
//     command           route                  effect     reply     quorum        forms, traits
TRAITS(kEval,            kToKey,                kMayWrite, kAnyType, kUnsupported, kNeverKnown, kRunsScript)
TRAITS(kEvalRo,          kToKey,                kNoWrite,  kAnyType, kUnsupported, kNeverKnown, kRunsScript)
TRAITS(kEvalsha,         kToKey,                kMayWrite, kAnyType, kUnsupported, kNeverKnown, kRunsScript, kBySha)
TRAITS(kEvalshaRo,       kToKey,                kNoWrite,  kAnyType, kUnsupported, kNeverKnown, kRunsScript, kBySha)
TRAITS(kFcall,           kToKey,                kMayWrite, kAnyType, kUnsupported, kNeverKnown, kPausedAsWrite)
TRAITS(kFcallRo,         kToKey,                kNoWrite,  kAnyType, kUnsupported, kNeverKnown)
TRAITS(kFunction,        kToAny,                kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kFunctionDelete,  to_all(kAllOk),        kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kFunctionDump,    kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kFunctionFlush,   to_all(kAllOk),        kMayWrite, kAnyType, kUnsupported, options(2, "ASYNC SYNC"))
TRAITS(kFunctionHelp,    kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kFunctionKill,    to_all(kFirstSuccess), kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kFunctionList,    kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kFunctionLoad,    to_all(kSame),         kMayWrite, kAnyType, kUnsupported, kNeverKnown, kCostly)
TRAITS(kFunctionRestore, to_all(kAllOk),        kMayWrite, kAnyType, kUnsupported, kNeverKnown, kCostly)
TRAITS(kFunctionStats,   kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions, kSkipsSelect)
TRAITS(kScript,          kToAny,                kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kScriptDebug,     kDenied,               kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kScriptExists,    to_all(kEachMinimum),  kNoWrite,  kAnyType, kUnsupported, kOnlyData)
TRAITS(kScriptFlush,     to_all(kAllOk),        kMayWrite, kStatus,  kUnsupported, options(2, "ASYNC SYNC"))
TRAITS(kScriptHelp,      kToAny,                kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kScriptKill,      to_all(kFirstSuccess), kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kScriptLoad,      to_all(kSame),         kMayWrite, kAnyType, kUnsupported, kNeverKnown)

// Transactions. Quorum pools do serve these commands: proxy/redis handles them before it reads the
// column "quorum".
//     command   route   effect     reply     quorum        forms, traits
TRAITS(kDiscard, kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kExec,    kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions, kNilArray)
TRAITS(kMulti,   kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kUnwatch, kBound, kMayWrite, kAnyType, kUnsupported, kNoOptions, kBackendInMulti)
TRAITS(kWatch,   kBound, kMayWrite, kAnyType, kRead,        kOnlyData, kMetaOnly)

// Publish and subscribe. Only the proxy knows the subscribers.
//     command               route       effect     reply     quorum        forms, traits
TRAITS(kPsubscribe,          kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
TRAITS(kPublish,             kToChannel, kMayWrite, kInteger, kLocal,       kNoOptions, kPausedAsWrite)
TRAITS(kPubsub,              kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kPubsubChannels,      kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kPubsubHelp,          kToAny,     kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kPubsubNumpat,        kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kPubsubNumsub,        kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kPubsubShardchannels, kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kPubsubShardnumsub,   kToProxy,   kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kPunsubscribe,        kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
TRAITS(kSpublish,            kToChannel, kMayWrite, kInteger, kLocal,       kNoOptions, kPausedAsWrite)
TRAITS(kSsubscribe,          kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
TRAITS(kSubscribe,           kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
TRAITS(kSunsubscribe,        kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
TRAITS(kUnsubscribe,         kBound,     kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)

// The connection. CLIENT REPLY is refused inside MULTI, because it would tear the reply of EXEC.
// The line of kClient applies to the subcommands of newer_client_commands.h.
//     command              route     effect     reply     quorum        forms, traits
TRAITS(kAuth,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kClient,             kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientCaching,      kBound,   kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kClientGetname,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientGetredir,     kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientHelp,         kToAny,   kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kClientId,           kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientInfo,         kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientKill,         kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers)
TRAITS(kClientList,         kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers)
TRAITS(kClientNoEvict,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientPause,        kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers, kNeedsNamedUser)
TRAITS(kClientReply,        kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kClientSetname,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientTracking,     kBound,   kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kClientTrackinginfo, kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClientUnblock,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers)
TRAITS(kClientUnpause,      kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti, kAsksWorkers, kNeedsNamedUser)
TRAITS(kEcho,               kToProxy, kNoWrite,  kAnyType, kLocal,       kNoOptions, kBackendInMulti)
TRAITS(kHello,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kPing,               kToProxy, kNoWrite,  kText,    kLocal,       kOnlyData, kWhileSubscribed, kBackendInMulti, kSkipsSelect)
TRAITS(kQuit,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
TRAITS(kReset,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kWhileSubscribed)
TRAITS(kSelect,             kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)

// Information about the server. Each backend has its own slow log. The smallest LASTSAVE is the
// time at which all backends had been saved.
//     command                  route                 effect     reply     quorum        forms, traits
TRAITS(kCommand,                kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
TRAITS(kCommandCount,           kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
TRAITS(kCommandDocs,            kToAny,               kNoWrite,  kAnyType, kLocal,       kOnlyData)
TRAITS(kCommandGetkeys,         kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
TRAITS(kCommandGetkeysandflags, kToAny,               kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kCommandHelp,            kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
TRAITS(kCommandInfo,            kToAny,               kNoWrite,  kAnyType, kLocal,       kOnlyData)
TRAITS(kCommandList,            kToAny,               kNoWrite,  kAnyType, kLocal,       kNoOptions)
TRAITS(kInfo,                   kToProxy,             kNoWrite,  kAnyType, kLocal,       kOnlyData, kBackendInMulti)
TRAITS(kLastsave,               to_all(kMinimum),     kNoWrite,  kInteger, kUnsupported, kNoOptions)
TRAITS(kLatency,                kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kLatencyDoctor,          kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kLatencyGraph,           kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kLatencyHelp,            kToAny,               kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kLatencyHistogram,       kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kLatencyHistory,         kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kLatencyLatest,          to_all(kConcatenate), kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kLatencyReset,           to_all(kSum),         kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kLolwut,                 kToAny,               kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kMonitor,                kBound,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kRole,                   kToProxy,             kNoWrite,  kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kSlowlog,                kToAny,               kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kSlowlogGet,             kToProxy,             kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kSlowlogHelp,            kToProxy,             kNoWrite,  kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kSlowlogLen,             kToProxy,             kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kSlowlogReset,           kToProxy,             kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kTime,                   kToProxy,             kNoWrite,  kAnyType, kLocal,       kNoOptions, kBackendInMulti)
TRAITS(kWait,                   kBound,               kMayWrite, kAnyType, kLocal,       kNoOptions, kBackendInMulti)

// Memory. A report is prose about one process, so reports cannot be joined.
//     command             route           effect     reply     quorum        forms, traits
TRAITS(kMemory,            kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kMemoryDoctor,      kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kMemoryHelp,        kToAny,         kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kMemoryMallocStats, kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kMemoryPurge,       to_all(kAllOk), kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kMemoryStats,       kToAny,         kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kMemoryUsage,       kToKey,         kNoWrite,  kAnyType, kUnsupported, options(3, "SAMPLES:1"))

// Configuration. CONFIG GET of one backend stands for all backends.
//     command           route           effect     reply     quorum        forms, traits
TRAITS(kConfig,          kToProxy,       kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kConfigGet,       kToAny,         kNoWrite,  kAnyType, kUnsupported, kOnlyData)
TRAITS(kConfigHelp,      kToAny,         kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kConfigResetstat, to_all(kAllOk), kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kConfigRewrite,   kDenied,        kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kConfigSet,       kDenied,        kMayWrite, kAnyType, kUnsupported, kNeverKnown)

// Users. The proxy has its own users, and hides the users of the backends.
//     command      route     effect     reply     quorum        forms, traits
TRAITS(kAcl,        kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclCat,     kToAny,   kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kAclDeluser, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclDryrun,  kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclGenpass, kToAny,   kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kAclGetuser, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclHelp,    kToAny,   kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kAclList,    kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kAclLoad,    kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclLog,     kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclSave,    kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclSetuser, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kAclUsers,   kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kAclWhoami,  kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)

// Cluster. The proxy replies as one node that owns every slot.
//     command                      route     effect     reply     quorum        forms, traits
TRAITS(kAsking,                     kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kCluster,                    kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions)
TRAITS(kClusterAddslots,            kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterAddslotsrange,       kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterBumpepoch,           kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterCountFailureReports, kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterCountkeysinslot,     kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterDelslots,            kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterDelslotsrange,       kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterFailover,            kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterFlushslots,          kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterForget,              kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterGetkeysinslot,       kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterHelp,                kToAny,   kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kClusterInfo,                kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterKeyslot,             kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterLinks,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterMeet,                kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterMyid,                kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterNodes,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterReplicas,            kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterReplicate,           kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterReset,               kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterSaveconfig,          kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterSetConfigEpoch,      kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterSetslot,             kDenied,  kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kClusterShards,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterSlaves,              kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kClusterSlots,               kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kReadonly,                   kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)
TRAITS(kReadwrite,                  kToProxy, kMayWrite, kAnyType, kLocal,       kNoOptions, kProxyInMulti)

// Administration of the server process.
//     command        route    effect     reply     quorum        forms, traits
TRAITS(kBgrewriteaof, kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kBgsave,       kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kDebug,        kDenied, kMayWrite, kAnyType, kUnsupported, kNeverKnown, kCostly)
TRAITS(kFailover,     kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kModule,       kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kModuleHelp,   kToAny,  kNoWrite,  kAnyType, kUnsupported, kNoOptions)
TRAITS(kModuleList,   kToAny,  kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kModuleLoad,   kDenied, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
TRAITS(kModuleLoadex, kDenied, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
TRAITS(kModuleUnload, kDenied, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
TRAITS(kPsync,        kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kReplconf,     kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)
TRAITS(kReplicaof,    kDenied, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
TRAITS(kSave,         kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kShutdown,     kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions)
TRAITS(kSlaveof,      kDenied, kMayWrite, kAnyType, kUnsupported, kNeverKnown)
TRAITS(kSync,         kDenied, kMayWrite, kAnyType, kUnsupported, kNoOptions, kDeniedToAll)

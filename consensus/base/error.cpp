#include "consensus/base/error.h"

#include <algorithm>
#include <array>

#include "consensus/base/assert.h"

namespace quorate::base {

namespace {

/// The words of a kind, split at their gaps. `{}` is a gap that text_of() fills with a detail.
/// `*` is a gap for any text that others put there; text_of() leaves it empty.
struct KindWords {
  constexpr KindWords(ErrorKind of, std::string_view pattern) : kind(of) {
    for (size_t at = 0; (at = pattern.find_first_of("*{")) != std::string_view::npos; ++gaps) {
      parts.at(gaps) = pattern.substr(0, at);
      is_detail.at(gaps) = pattern[at] == '{';
      pattern.remove_prefix(at + (is_detail.at(gaps) ? 2 : 1));
    }
    parts.at(gaps) = pattern;
  }

  ErrorKind kind;
  size_t gaps = 0;
  std::array<std::string_view, 4> parts{};  ///< the part before each gap, and the last part
  std::array<bool, 3> is_detail{};          ///< of each gap
};

constexpr auto kWordsOfKinds = [] {
  using enum ErrorKind;
  return std::to_array<KindWords>({
      {kCannotConnect, "cannot connect: {}"},
      {kConnectionRefused, "*connection refused"},  // libuv writes these two
      {kConnectionReset, "connection reset*"},
      {kClosed, "closed{}"},
      {kClosedByPeer, "closed by the peer"},
      {kNoAnswerWithin, "*no answer within {}ms"},
      {kDnsTimedOut, "*the DNS lookup timed out*"},
      {kDoesNotResolve, "{} does not resolve: {}"},
      {kOtherProtocol, "does not speak {}"},
      {kLoginRefused, "wrong password or user: {}"},
      {kTls, "TLS: {}"},
      {kTlsCertificate, "*TLS: *certificate*"},
      {kCertificate, "*certificate*"},
      {kUntrusted, "*the certificate of the other end is not trusted: {}"},

      {kDiskFailed, "*the disk failed{}"},
      {kDiskIsFull, "*the disk failed: it is full{}"},
      {kDiskIsStalled, "*the disk failed: it is stalled*"},
      {kDataDirIsEmpty, "*the disk failed: data_dir is empty*"},
      {kSetBack, "*data_dir was set back to an earlier state*"},
      {kLeftOut, "*the cluster has gone on without the member*"},
      {kStopped, "*the member has stopped*"},

      {kAwaitsFounders, "a new cluster needs all its founders*"},
      {kServersAreMarked, "the servers belong to another cluster: {}"},
      {kCannotJoin, "this member has no data, and cannot join yet: {}"},

      {kRefusedByPeer, "*refused: {}"},
      {kSecretsDiffer, "*the cluster secrets differ, or one side has none*"},
      {kObserverSecretDiffers, "*observer_secret differs, or the voter has none*"},
      {kTooOld, "{} is too old for this cluster*"},
      {kLostItsDisk, "*member {} has lost its disk: {}"},
      {kOldObserver, "observer {}"},

      {kCouldNotJoin, "could not join: {}"},
      {kMissedPoll, "does not answer the cluster's leader: {}"},
      {kSkippedCommands, "has skipped replicated commands {}"},
      {kAwaitsResetstat, "*CONFIG RESETSTAT*"},
      {kOtherMayHaveData,
       "has restarted {}, and {} may have the shard's data: the shard waits until that server "
       "answers, or is removed*"},
      {kLacksMark,
       "has restarted with keys but without the shard's mark, so these may be other keys: the "
       "shard waits until {} answers, or is removed*"},
      {kIsWaitedFor, "{}; quorate pool recover goes on without it"},
      {kUnrepaired, "has a key of the cluster that*"},
      {kNeedsReplicas,
       "refuses writes because of min-replicas-to-write: remove that line, as this pool gives the "
       "server no Redis replicas"},
      {kNeedsNewerRedis, "is too old: a quorum or byzantine pool needs Redis 7.0 or later"},

      {kLeftToApply, "{}  (not applied: run quorate apply)"},
      {kNeedsNewProcess, "{}  (not applied: needs quorate upgrade, or a restart: {})"},
      {kNewDnsName, "{}  (a new DNS name: moves keys, which do not migrate)"},
      {kOtherPool, "{}  (new clients find the keys of another pool)"},
      {kStoresPlaintext, "{}  (stores plaintext)"},
      {kDoesNotStart, "*pool {} does not start: {}"},

      {kNeedsReplacement, "quorate backend replace {} NEW-ADDRESS{}"},
      {kNeedsRecovery, "quorate pool recover {}"},
      {kEndsByItself, "wait, because this ends by itself; to watch it"},
      {kSlow, "*slow*"},

      {kNamesKey, "{}key \"*"},
      {kNamesKeyInSingleQuotes, "{}key '*"},
      {kListsKeys, "{}; keys: *"},

      // The data path sends these replies without building a string, so it spells them itself.
      // tests/docs/errors_test.py checks that it still does.
      {kExecutedTransaction, "EXEC was executed, but*"},
      {kOfBackend, "backend *"},
      {kUnavailable, "* unavailable"},
      {kTimedOut, "* timed out"},
      {kAllConnectionsInUse, "all *_connections to backend *"},
      {kPoolNotServed, "*which this proxy does not serve"},
      {kRepliesDoNotFit, "the backends' replies *"},
      {kOfReply, "*the reply*"},
      {kExceedsMaxSplit, "* larger than max_split*"},
      {kTooManyKeys, "too many keys in one line"},
      {kNoRoom, "*no room*"},
      {kTooLarge, "*too large*"},
      {kTooLongToPassOn, "*too long to be passed on*"},
      {kKeysHaveMoved, "*keys have moved*"},
      {kCannotBeScanned, "*cannot be scanned*"},
      {kCannotDecrypt, "*cannot decrypt *"},
      {kCannotDecode, "*cannot decode *"},
      {kTooLargeToDecode, "*a reply with values under * is too large*"},
      {kNotInQuorumPool, "*consistency is \"quorum\"*"},
  });
}();

constexpr size_t row_of(ErrorKind kind) {
  return static_cast<size_t>(kind) - static_cast<size_t>(kFirstKindWithWords);
}

static_assert(kWordsOfKinds.size() == row_of(ErrorKind::kCount), "each kind needs a row");
static_assert(std::ranges::all_of(kWordsOfKinds,
                                  [](const KindWords& row) {
                                    return &row == &kWordsOfKinds.at(row_of(row.kind));
                                  }),
              "the rows need the order of the kinds");

const KindWords& words_of(ErrorKind kind) {
  ASSERT(row_of(kind) < kWordsOfKinds.size());
  return kWordsOfKinds[row_of(kind)];
}

}  // namespace

size_t count_details(ErrorKind kind) {
  return static_cast<size_t>(std::ranges::count(words_of(kind).is_detail, true));
}

std::string text_of(ErrorKind kind, std::initializer_list<std::string_view> details) {
  const KindWords& words = words_of(kind);
  ASSERT(count_details(kind) == details.size());
  std::string text(words.parts[0]);
  const std::string_view* detail = details.begin();
  for (size_t gap = 0; gap < words.gaps; ++gap) {
    if (words.is_detail[gap]) text += *detail++;
    text += words.parts[gap + 1];
  }
  return text;
}

Error error_of(ErrorKind kind, std::initializer_list<std::string_view> details) {
  return {kind, text_of(kind, details)};
}

bool tells_of(std::string_view text, ErrorKind kind) { return detail_of(text, kind).has_value(); }

std::optional<std::string_view> detail_of(std::string_view text, ErrorKind kind) {
  const KindWords& words = words_of(kind);
  if (!text.starts_with(words.parts[0])) return std::nullopt;
  text.remove_prefix(words.parts[0].size());
  std::string_view detail;
  for (size_t gap = 0; gap < words.gaps; ++gap) {
    const std::string_view part = words.parts[gap + 1];
    const size_t at = gap + 1 == words.gaps ? text.rfind(part) : text.find(part);
    if (at == std::string_view::npos) return std::nullopt;
    if (words.is_detail[gap]) detail = text.substr(0, at);
    text.remove_prefix(at + part.size());
  }
  return text.empty() ? std::optional(detail) : std::nullopt;
}

}  // namespace quorate::base

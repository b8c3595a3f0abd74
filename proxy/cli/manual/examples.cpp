#include "proxy/cli/manual/examples.h"

#include <algorithm>

namespace quorate::cli {

namespace {

/// Each command needs a row. tests/integration/manual_test.py checks that, and each row's flags.
// clang-format off
constexpr Example kExamples[] = {
    {"quorate run /etc/quorate/quorate.toml",
     "Start a proxy in the foreground."},
    {"quorate playground",
     "Start a local cluster, and kill its parts with single keys."},
    {"quorate playground --tour",
     "Go through each kind of failure, and then end."},
    {"quorate check quorate.toml",
     "List every error in the file."},
    {"quorate check quorate.toml --online",
     "Also connect to each backend, and show its version and role."},
    {"quorate ring where user:42 --pool cache",
     "Show which backend has this key."},
    {"quorate ring show --pool cache",
     "Show each backend's share of the keys."},
    {"quorate ring diff new.toml",
     "Show how many keys would move if new.toml replaced the running rings."},
    {"quorate status",
     "Show the incidents, the backends and the leader."},
    {"quorate status --strict --admin 10.0.0.2:9180",
     "Ask another proxy, and exit with 1 also if a pool is only degraded."},
    {"quorate member list",
     "Show each member's role, lag and release."},
    {"quorate member add d 10.0.0.4:7400",
     "Register member d, before its proxy starts and joins."},
    {"quorate member promote d",
     "Give member d a vote, once it has caught up."},
    {"quorate member remove c",
     "Remove member c, whose host is gone for good."},
    {"quorate member transfer-leader b",
     "Make b the leader, before maintenance on the leader's host."},
    {"quorate member raise-version --dry-run",
     "Show which old observers a higher cluster version would cut off."},
    {"quorate member recover /etc/quorate/quorate.toml",
     "Show how this stopped member would rebuild the cluster; --force does it."},
    {"quorate member voter-key /etc/quorate/quorate.toml",
     "Print the value for voter_key in the observers' configuration."},
    {"quorate backend list --wide",
     "Show every column for every backend."},
    {"quorate backend add 10.0.1.4:6379 --pool cache --over 10m",
     "Add a server to a cache, and let it warm up for ten minutes."},
    {"quorate backend add 10.0.1.5:6379 --pool orders --shard 10.0.1.1:6379",
     "Add a replica to the shard of 10.0.1.1:6379."},
    {"quorate backend remove 10.0.1.4:6379 --dry-run",
     "Show what the removal would do to the keys."},
    {"quorate backend drain 10.0.1.1:6379",
     "Take a server out for maintenance, and wait until it is safe to stop."},
    {"quorate backend eject 10.0.1.2:6379 --yes",
     "Take out a server that misbehaves although it passes its health checks."},
    {"quorate backend ready 10.0.1.1:6379",
     "Put the server back into service after its maintenance."},
    {"quorate backend replace 10.0.1.2:6379 10.0.1.9:6379",
     "Put a new server in the place of an old one."},
    {"quorate backend weight 10.0.1.3:6379 2",
     "Give this server twice the keys of a server with weight 1."},
    {"quorate backend orphans --pool cache",
     "Count the keys that ring changes have left on their old servers."},
    {"quorate backend orphans --pool cache --delete",
     "Delete these keys."},
    {"quorate pool migration --pool cache",
     "Show how far the keys have moved after a change of the backends."},
    {"quorate pool migration --pool cache --cancel",
     "Keep the old ring, and delete the copies that were made."},
    {"quorate pool list",
     "Show each pool's consistency, replicas and health checks."},
    {"quorate pool export --pool cache",
     "Print the running pool, to paste it into the configuration file."},
    {"quorate pool rule add invoice: --pool orders --consistency all",
     "Make writes to keys that begin with invoice: wait for the replicas."},
    {"quorate pool rule add lock: --pool cache --to-pool sessions",
     "Send the keys that begin with lock: to another pool."},
    {"quorate pool rule remove invoice: --pool orders",
     "Treat these keys like all others of the pool again."},
    {"quorate pool replicas 5 --pool sessions",
     "Keep five copies of each key, so that two servers may fail."},
    {"quorate pool recover --pool sessions --without 10.0.1.1:6379 10.0.1.2:6379",
     "Serve again from the remaining copies, after two servers are lost for good."},
    {"quorate pool adopt --pool sessions",
     "Accept the data that the pool's servers have now."},
    {"quorate pool remove --pool legacy",
     "Forget a pool, after it was deleted from every configuration file."},
    {"quorate pool set --pool orders --consistency all",
     "Acknowledge a write only when the replicas have it, too."},
    {"quorate pool set --pool cache --probe-interval 200ms --probe-failures 3",
     "Eject a backend after three failed health checks, 200 ms apart."},
    {"quorate backend set 10.0.1.4:6379 --zone rack-2",
     "Record that this server is in another zone."},
    {"quorate diff /etc/quorate/quorate.toml",
     "Show what the cluster lacks of this file, and exit with 1 if there is anything."},
    {"quorate apply /etc/quorate/quorate.toml",
     "Show the steps from the running pools to this file, ask, and carry them out."},
    {"quorate apply /etc/quorate/quorate.toml --yes -o json",
     "The same for a script; the field \"changed\" tells whether there was a step."},
    {"quorate pool unpause --pool cache",
     "End a CLIENT PAUSE before its time is over."},
    {"quorate script allow e0e1f9fabfc9d4800c877a703b823ac0578ff8db",
     "Allow this script again, after it has blocked a server."},
    {"quorate top",
     "Watch rates, errors, latency and hot keys; Ctrl-C ends it."},
    {"quorate top --once --output json",
     "Print one sample for a script."},
    {"quorate debug zip ticket-1234.zip",
     "Collect the proxy's state for a bug report."},
    {"quorate drill backend 10.0.1.1:6379 --dead --for 60s",
     "Let a server seem dead for a minute, and check that no write is lost."},
    {R"(quorate drill backend 10.0.1.1:6379 --slow 200ms --abort-if "errors > 1%")",
     "Delay a server's replies, and stop if more than 1 % of the commands fail."},
    {"quorate drill zone eu-1a --for 2m --dry-run",
     "Show what the loss of a zone would do, without injecting it."},
    {"quorate drill proxy b --frozen --admin 127.0.0.1:9180 --admin 10.0.0.2:9180",
     "Freeze proxy b, with canary traffic through two proxies."},
    {"quorate drill leader --for 10s",
     "Let the leader fail, and measure how long clients pause."},
    {"quorate drill cut a,b c --for 30s",
     "Partition proxy c from a and b."},
    {"quorate drill run gameday.toml --yes --junit drill.xml",
     "Run a drill file in CI."},
    {"quorate drill repeat 14",
     "Run drill 14 again, and compare the results."},
    {"quorate drill list",
     "Show the earlier drills and their verdicts."},
    {"quorate drill show 14 --output html > drill-14.html",
     "Save the report of drill 14 with its plots."},
    {"quorate drill stop",
     "End the running drill and its faults at once."},
    {"quorate reload --dry-run",
     "Show what a reload would change."},
    {"quorate reload",
     "Apply the edited configuration file without a restart."},
    {"quorate upgrade",
     "Switch to the newly installed program; the clients stay connected."},
    {"quorate import twemproxy nutcracker.yml > quorate.toml",
     "Convert twemproxy's configuration."},
    {"quorate import redis 10.0.2.1:6379 --pool sessions",
     "Copy a live Redis into a pool, and keep copying its changes until Enter."},
    {"quorate backup sessions.zst --pool sessions",
     "Save every key of the pool into a compressed file."},
    {"quorate restore sessions.zst --pool sessions --dry-run",
     "Check the file, and write nothing."},
    {"quorate restore sessions.zst --pool sessions --replace",
     "Restore the keys, and overwrite those that the pool has."},
    {"quorate health",
     "Use as a container's readiness probe."},
    {"quorate health --live",
     "Use as a container's liveness probe."},
    {"quorate completion bash > /etc/bash_completion.d/quorate",
     "Install the completion for bash."},
    {"quorate manual /usr/local/share/man/man1",
     "Install the man pages without a package."},
    {"quorate version",
     "Print the release and its commit."},
};
// clang-format on

constexpr size_t kExamplesOfAGroup = 3;

}  // namespace

std::vector<Example> examples_below(const std::string& words) {
  std::vector<Example> found;
  for (const Example& example : kExamples) {
    if (example.line == words || example.line.starts_with(words + " ")) found.push_back(example);
  }
  return found;
}

std::vector<Example> examples_for_help(const std::string& words, const CommandTree& command) {
  if (command.commands.empty()) return examples_below(words);
  std::vector<Example> found;
  for (const CommandTree& below : command.commands) {
    const std::vector<Example> all = examples_below(words + " " + below.name);
    if (!all.empty() && found.size() < kExamplesOfAGroup) found.push_back(all.front());
  }
  return found;
}

}  // namespace quorate::cli

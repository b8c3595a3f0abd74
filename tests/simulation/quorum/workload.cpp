#include "tests/simulation/quorum/workload.h"

namespace quorate::quorum_simulation {

using test::Call;
using test::Words;

Workload::Workload(const Profile& profile, base::Random& random, std::vector<std::string> keys)
    : profile_(profile), random_(random), keys_(std::move(keys)) {
  const Type collection = chance(70) ? Type::kList : Type::kSet;
  for (size_t i = 0; i < keys_.size(); ++i) {
    types_.push_back(chance(profile_.strings) ? Type::kString : collection);
  }
}

std::vector<Call> Workload::draw(int64_t wall_ms) {
  const Shares& shares = profile_.shares;
  uint64_t place = random_.below(shares.alone + shares.msets + shares.moves + shares.snapshots +
                                 shares.mixed + shares.watching);
  const auto is_in = [&place](uint32_t share) {
    return std::exchange(place, place - share) < share;
  };
  if (is_in(shares.alone)) return pipeline(wall_ms);
  if (is_in(shares.msets)) return {Call{.commands = {on_several(chance(70) ? "mset" : "msetnx")}}};
  if (is_in(shares.moves)) return {Call{.commands = {move()}}};
  if (is_in(shares.snapshots)) return {snapshot()};
  if (is_in(shares.mixed)) return {mixed()};
  const size_t key = any_key();
  std::vector<Call> calls = {Call{.commands = {{"watch", keys_[key]}}}};
  if (chance(30)) calls.push_back({.commands = {{"watch", keys_[other_key(key)]}}});
  const Call on_one{.commands = {write(chance(30) ? key : other_key(key))}, .is_multi = true};
  calls.push_back(chance(40) ? on_one : chance(15) ? snapshot() : mixed());
  return calls;
}

std::vector<Call> Workload::write_each() {
  std::vector<Call> calls;
  Call all{.is_multi = true};
  for (const std::string& key : keys_) {
    calls.push_back({.commands = {{"append", key, text()}}});
    all.commands.push_back({"rpush", key, text()});
  }
  calls.push_back(all);
  return calls;
}

Call Workload::delete_all() const {
  Words del = {"del"};
  del.insert(del.end(), keys_.begin(), keys_.end());
  return {.commands = {del}, .is_multi = true};
}

Call Workload::set_all() {
  Words mset = {"mset"};
  for (const std::string& key : keys_) mset.insert(mset.end(), {key, text()});
  return {.commands = {mset}};
}

Call Workload::read_all() const {
  Call call{.is_multi = true};
  for (const std::string& key : keys_) {
    call.commands.push_back({"get", key});
    call.commands.push_back({"lrange", key, "0", "-1"});
    for (const char* name : {"a", "b"}) call.commands.push_back({"sismember", key, name});
  }
  return call;
}

Words Workload::on_string(size_t key, int64_t wall_ms) {
  const std::string& name = keys_[key];
  if (chance(profile_.reads)) return {chance(75) ? "get" : chance(50) ? "strlen" : "exists", name};
  if (chance(profile_.deletes)) return {chance(60) ? "del" : "getdel", name};
  const bool is_counter = types_[key] != Type::kString;
  const std::string value = is_counter ? std::to_string(next_text_++ * 1000) : text();
  if (chance(profile_.expiring)) {
    const std::string time = std::to_string(wall_ms + random_.between(5, 100));
    if (chance(30)) return {"pexpireat", name, time};
    Words set = {"set", name, value, "pxat", time};
    if (chance(50)) set.emplace_back("nx");
    return set;
  }
  if (chance(is_counter ? 80 : profile_.wrong_types)) return {"incr", name};
  if (chance(40)) return {"set", name, value};
  return chance(60) ? Words{"getset", name, value} : Words{"set", name, value, "nx"};
}

size_t Workload::other_key(size_t key) {
  return (key + 1 + random_.below(keys_.size() - 1)) % keys_.size();
}

Words Workload::read(size_t key) {
  if (chance(10)) return {"exists", keys_[key]};
  if (types_[key] == Type::kString || chance(15)) return {"get", keys_[key]};
  if (types_[key] == Type::kList) return {"lrange", keys_[key], "0", "-1"};
  return {"sismember", keys_[key], member()};
}

Words Workload::write(size_t key) {
  const std::string& name = keys_[key];
  if (chance(profile_.deletes)) return {"del", name};
  const Type type =
      chance(profile_.wrong_types) ? static_cast<Type>(random_.below(3)) : types_[key];
  if (type == Type::kString) return {chance(profile_.blind) ? "set" : "append", name, text()};
  if (type == Type::kSet) return {chance(70) ? "sadd" : "srem", name, member()};
  return chance(70) ? Words{"rpush", name, text()} : Words{"lpop", name};
}

std::vector<Call> Workload::pipeline(int64_t wall_ms) {
  const size_t key = any_key();
  std::vector<Call> calls;
  do {
    calls.push_back({.commands = {alone(key, wall_ms)}, .is_pipelined = !calls.empty()});
  } while (calls.size() < profile_.depth && chance(40));
  return calls;
}

Words Workload::alone(size_t key, int64_t wall_ms) {
  if (profile_.mix == Mix::kByzantine) return on_string(key, wall_ms);
  if (chance(profile_.reads)) return read(key);
  if (chance(profile_.expiring)) {
    const std::string time = std::to_string(wall_ms + random_.between(5, 100));
    if (types_[key] != Type::kString || chance(30)) return {"pexpireat", keys_[key], time};
    return {"set", keys_[key], text(), "pxat", time};
  }
  Words command = write(key);
  if (command[0] == "append" && chance(30)) return {"set", command[1], command[2], "nx"};
  return command;
}

/// A key may be named twice.
Words Workload::on_several(const std::string& name) {
  const size_t first = any_key();
  std::vector<size_t> keys = {first, other_key(first)};
  while (keys.size() < 4 && chance(35)) keys.push_back(any_key());
  Words command = {name};
  for (const size_t key : keys) {
    command.push_back(keys_[key]);
    if (name.starts_with("mset")) command.push_back(text());
  }
  return command;
}

Words Workload::move() {
  const size_t key = any_key();
  const std::string& from = keys_[key];
  const std::string& to = keys_[chance(5) ? key : other_key(key)];
  const auto side = [this] { return chance(50) ? "left" : "right"; };
  if (types_[key] == Type::kList && chance(70)) return {"lmove", from, to, side(), side()};
  if (types_[key] == Type::kSet && chance(70)) return {"smove", from, to, member()};
  if (from == to || chance(50)) return {chance(70) ? "rename" : "renamenx", from, to};
  return chance(50) ? Words{"copy", from, to} : Words{"copy", from, to, "replace"};
}

Call Workload::snapshot() {
  if (chance(25))
    return {.commands = {on_several(chance(80) ? "mget" : "exists")}, .is_multi = true};
  Call call{.is_multi = true};
  for (size_t key = 0; key < keys_.size(); ++key) call.commands.push_back(read(key));
  return call;
}

Call Workload::mixed() {
  constexpr const char* kOnSeveral[] = {"mset", "del", "mget", "exists"};
  const size_t key = any_key();
  Call call{.commands = {write(key)}, .is_multi = true};
  call.commands.push_back(chance(40) ? read(other_key(key)) : write(other_key(key)));
  while (call.commands.size() < 5 && chance(40)) {
    const auto place = call.commands.begin() + random_.between(0, std::ssize(call.commands));
    call.commands.insert(place, chance(30)   ? on_several(kOnSeveral[random_.below(4)])
                                : chance(50) ? read(any_key())
                                             : write(any_key()));
  }
  if (chance(30)) call.commands.push_back({"publish", "channel", text()});
  return call;
}

}  // namespace quorate::quorum_simulation

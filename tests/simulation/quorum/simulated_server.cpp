#include "tests/simulation/quorum/simulated_server.h"

#include <algorithm>

namespace quorate::quorum_simulation {

namespace acceptor = redis::acceptor;

namespace {

std::string on_one_line(std::string text) {
  std::ranges::replace_if(text, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  return text;
}

}  // namespace

acceptor::Answer SimulatedServer::handle(const acceptor::Request& request) {
  const acceptor::Answer modelled = model_.handle(request);
  if (!scripts_) return modelled;
  std::string commands;
  acceptor::encode(request, commands);
  replies_ = scripts_->execute(commands);
  const acceptor::Answer real = acceptor::decode(acceptor::expected_of(request), replies_);
  std::string what(test::difference(real, modelled));
  const bool is_worded =
      real.kind == acceptor::AnswerKind::kNack || real.kind == acceptor::AnswerKind::kForeign;
  if (what.empty() && !is_worded && real.reply != modelled.reply) what = "reply";
  if (what.empty() && real.state != modelled.state) what = "state";
  if (what.empty() && real.cursor != modelled.cursor) what = "cursor";
  if (what.empty()) return real;
  throw Violation{on_one_line("the scripts and the model differ (" + what + "): " + commands +
                              "scripts: " + replies_ + "model: " + std::string(modelled.reply))};
}

void SimulatedServer::flush() {
  model_.flush();
  if (scripts_) scripts_->flush();
}

void SimulatedServer::evict(std::string_view key) {
  model_.evict_data(key);
  model_.evict_meta(key);
  if (!scripts_) return;
  scripts_->remove(key);
  scripts_->remove(std::string(acceptor::kMetaPrefix).append(key));
}

void SimulatedServer::refuse_in_effects(const std::string& command) {
  model_.refuse_in_effects(command);
  if (scripts_) scripts_->refuse_in_effects(command);
}

void SimulatedServer::set_out_of_memory(bool is) {
  model_.set_nack(is ? acceptor::Nack::kOutOfMemory : acceptor::Nack::kNone);
  if (scripts_) scripts_->set_out_of_memory(is);
}

}  // namespace quorate::quorum_simulation

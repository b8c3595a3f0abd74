#include "proxy/control/io/component.h"

#include "proxy/common/clock.h"

namespace quorate::control {

void Components::set_membership(member::Membership& membership) {
  membership_ = &membership;
  for (Component* component : list_) component->set_membership(membership);
}

void Components::on_map() {
  for (Component* component : list_) component->on_map();
}

void Components::on_plan() {
  for (Component* component : list_) component->on_plan();
}

void Components::on_tick(bool is_idle, base::Duration delay) {
  for (Component* component : list_) {
    if (phase_ == Phase::kStopping) return;
    component->on_tick(
        {*membership_, common::monotonic_now(), phase_ == Phase::kServing, is_idle, delay});
  }
}

void Components::close() {
  for (Component* component : list_) component->close();
}

}  // namespace quorate::control

// Component: a part of the control thread. Process keeps its components in one list, and passes
// each event to all of them, in the order of the list. A component overrides what it needs, and
// gets the other parts that it uses as arguments of its constructor.
//
//   constructor ─► set_membership() ─► on_map(), on_plan(), on_tick() … ─► close() ─► destructor
//
// The constructor runs before the configuration is loaded, so it only keeps its references.
// on_map() and on_plan() may also come before set_membership(), with the first map. A start that
// fails calls close() at any point. All calls happen on the control loop.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/control/phase.h"
#include "proxy/member/membership.h"

namespace quorate::control {

struct Tick {
  member::Membership& membership;
  base::Instant now;
  bool is_serving;         ///< false while the process drains
  bool is_idle = false;    ///< true for an observer without traffic (process/ticker.h)
  base::Duration delay{};  ///< how late the timer has fired
};

class Component {
 public:
  Component() = default;
  Component(const Component&) = delete;
  Component& operator=(const Component&) = delete;
  virtual ~Component() = default;

  /// Called once, before the workers start. The membership lives until the loop has ended.
  virtual void set_membership(member::Membership&) {}
  /// Called when Topology has a new map, after on_plan() if that map has changed the plan.
  virtual void on_map() {}
  /// Called when Topology has a new plan.
  virtual void on_plan() {}
  /// Called ten times a second, from the start of the workers until close(). An observer gets
  /// fewer calls, down to one a second, except after a new plan or an error, and in a drill.
  virtual void on_tick(const Tick&) {}
  /// Closes the component's handles. The loop then runs until all of them are closed.
  virtual void close() {}
};

class Components {
 public:
  /// `phase` must outlive the list.
  explicit Components(const Phase& phase) : phase_(phase) {}

  /// Appends a component that other parts use. It must live until the loop has ended.
  void add(Component& component) { list_.push_back(&component); }
  /// Appends a component that only the list knows.
  template <class Type, class... Arguments>
  void emplace(Arguments&&... arguments) {
    add(*owned_.emplace_back(std::make_unique<Type>(std::forward<Arguments>(arguments)...)));
  }

  void set_membership(member::Membership& membership);
  void on_map();
  void on_plan();
  /// Ends early if a component stops the process. REQUIRES: set_membership() was called.
  void on_tick(bool is_idle, base::Duration delay);
  void close();

 private:
  const Phase& phase_;
  member::Membership* membership_ = nullptr;
  std::vector<Component*> list_;
  std::vector<std::unique_ptr<Component>> owned_;
};

}  // namespace quorate::control

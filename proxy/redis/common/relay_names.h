// The names of the relay that this folder uses without their namespace.
#pragma once

#include "proxy/relay/core.h"

namespace quorate::redis {

using relay::Core;
using relay::DispatchResult;
using relay::Join;
using relay::JoinKind;
using relay::kDone;
using relay::OrWait;
using relay::Pick;
using relay::PinResult;
using relay::PoolPlan;
using relay::PoolRuntime;
using relay::Receiver;
using relay::RequestEnd;
using relay::Use;
using session::Session;
using session::Wait;

}  // namespace quorate::redis

#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_VERSION_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_VERSION_H_

// Hides the differences between the supported versions: eBay's NuRaft from 3.0.0 to commit 0b01b18.
// Later commits are untested, and forks are not supported. NuRaft's headers have no version number,
// so this file looks for their members.

#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <type_traits>

namespace hawser {

// True if `Member<T>` is a valid type.
template <template <typename> typename Member, typename T, typename = void>
inline constexpr bool kNuRaftHas = false;
template <template <typename> typename Member, typename T>
inline constexpr bool kNuRaftHas<Member, T, std::void_t<Member<T>>> = true;

template <typename T>
using NuRaftCatchingUp = decltype(&T::is_catching_up);
template <typename T>
using NuRaftExtraFlags = decltype(&T::get_extra_flags);
template <typename T>
using NuRaftIoContext = decltype(&T::custom_io_context_);
template <typename T>
using NuRaftSeveralListeners = decltype(&T::rpc_listeners_);

static_assert(!kNuRaftHas<NuRaftSeveralListeners, ::nuraft::context>,
              "this NuRaft looks like ClickHouse's fork: Hawser supports only eBay's NuRaft");
static_assert(kNuRaftHas<NuRaftCatchingUp, ::nuraft::srv_state>,
              "this NuRaft is too old: Hawser needs NuRaft 3.0.0 or later");

// Returns the flags of a request or a response. NuRaft 3.0.0 has none.
template <typename Message>
uint64_t NuRaftFlags(const Message& message) {
  if constexpr (kNuRaftHas<NuRaftExtraFlags, Message>) return message.get_extra_flags();
  return 0;
}

// Sets the flags of a request or a response. NuRaft 3.0.0 ignores them over any transport.
template <typename Message>
void NuRaftSetFlags(uint64_t flags, Message* message) {
  if constexpr (kNuRaftHas<NuRaftExtraFlags, Message>) message->set_extra_flags(flags);
}

// True if the options of an asio_service contain a custom_io_context_.
template <typename AsioOptions>
bool NuRaftUsesIoContext(const AsioOptions& asio) {
  if constexpr (kNuRaftHas<NuRaftIoContext, AsioOptions>) return asio.custom_io_context_ != nullptr;
  return false;
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_VERSION_H_

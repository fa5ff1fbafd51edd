#ifndef HAWSER_TOOLS_CARD_FABRIC_H_
#define HAWSER_TOOLS_CARD_FABRIC_H_

// The directory through which the processes of a card find each other.

#include <atomic>
#include <cstdint>
#include <string>

#include "tools/card/card.h"
#include "tools/card/shared_memory.h"

namespace hawser::card {

// The content of the file "switches". Any program can write to it, in the byte order of the
// machine. card.h describes the effects.
struct Switches {
  std::atomic<Fault> fault;
  std::atomic<uint32_t> delay_ns;
  std::atomic<uint32_t> timers_held;
};

// A Fabric is a directory with the switches, a list of devices, and a Unix socket for each
// listener. It needs no open descriptor, because daemons close all of them when they start. A
// process has at most one, which is never destroyed. Thread-safe.
class Fabric {
 public:
  // Returns the fabric of this process, or nullptr if the process has no card.
  static Fabric* Get();

  // Makes `directory` the fabric of this process, and creates the files that it lacks. Returns
  // false and sets errno on failure.
  static bool Join(const char* directory);

  Switches& switches() const { return *switches_.At<Switches>(); }

  // Returns the absolute path of the directory, or of a file in it.
  const std::string& directory() const { return directory_; }
  std::string PathOf(const std::string& name) const { return directory_ + "/" + name; }

  // Returns the directory that takes the place of /sys/class/infiniband.
  std::string DevicesPath() const { return PathOf("devices"); }

 private:
  std::string directory_;
  SharedMemory switches_;
};

// The name of the device and of its network interface.
inline constexpr char kDeviceName[] = "card0";

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_FABRIC_H_

#ifndef HAWSER_TOOLS_CARD_CARD_H_
#define HAWSER_TOOLS_CARD_CARD_H_

// An RDMA card in shared memory. It takes the place of libibverbs and librdmacm, so that an
// unchanged Hawser runs its RDMA links between the processes of one machine, in real time. It has
// no PCIe, interrupts or driver: its times are Hawser's own, and not the latency of RDMA.
//
// The card is the library libhawser_card.so. A program links it and calls PlugIn, or is started as
//
//   HAWSER_CARD=DIRECTORY LD_PRELOAD=libhawser_card.so PROGRAM
//
// Processes with the same directory reach each other, also across network namespaces. All
// functions are thread-safe.
//
// Outside the strict mode, the card copies a frame inside the calls that send and poll it, and the
// sender makes the system call that notifies the receiver. The card then checks no memory keys, its
// completion queues cannot overrun, and a send fails at once if no receive request is posted.

#include <cstdint>

namespace hawser::card {

// The card has all IP addresses of the host, and this one, for which no packet is ever sent.
inline constexpr char kAddress[] = "192.0.2.1";

// Gives a card to this process, unless it has one, and sets HAWSER_CARD for its children. The
// directory is removed when the process exits. Returns false and sets errno on failure.
// REQUIRES: no other thread uses the environment.
bool PlugIn();

// Returns the path of libhawser_card.so.
const char* LibraryPath();

// Makes the card of this process as strict as hardware may be, as HAWSER_CARD_STRICT=1 does. It
// then reads and completes sends late, overwrites the memory of receive requests, and ignores
// SetDelay. It aborts if a key is wrong, a queue overflows, a resource is destroyed while in use,
// or the memory of a send changes before its completion. It also aborts on what verbs allow but
// Hawser must avoid: a missing receive request, an empty segment, and a completion queue that is
// smaller than its queue pair. Frames are up to 0.2 ms late and completions up to 2 ms, but all
// posted frames are transmitted before a disconnect. REQUIRES: the process has no queue pair.
void SetStrict(bool strict);

// --- Switches, which apply to all processes of the directory. REQUIRES: there is a card. ---
//
// A program can also overwrite the file "switches" in the directory. It holds the arguments of
// SetFault, SetDelay and HoldTimers, as three numbers of 32 bits in the machine's byte order.

// A thread that takes a notification waits for the rest of the delay, so delays must be short.
inline constexpr uint32_t kDelayNsMax = 100'000;

// Sets the time from a send to its arrival. A delay that is shorter than the receiver's wake-up has
// no visible effect. REQUIRES: `ns` is at most kDelayNsMax.
void SetDelay(uint32_t ns);

// Cuts or repairs the wire. While it is cut, connections cannot be made, and frames are lost
// without notice. A queue pair that has lost a frame fails with a send half a second later.
void SetCut(bool cut);

// The states of the wire. A card that is not strict takes each fault for kCut. The numbers are
// those of the first switch in the file "switches".
enum class Fault : uint32_t {
  kNone = 0,
  kCut = 1,  // See SetCut.
  // Only one direction of each connection is cut. Frames in the other direction arrive, but their
  // sends get no acknowledgement, and fail after half a second. The dialer has the lower node id.
  kCutFromDialer = 2,
  kCutToDialer = 3,
  kErrors = 4,       // Each send fails at once, and connections cannot be made.
  kLargeFrames = 5,  // Like kCut for frames of over kSmallFrameBytesMax. Connections can be made.
  kPause = 6,        // Frames and acknowledgements wait until the fault ends. Nothing is lost.
};
inline constexpr uint32_t kSmallFrameBytesMax = 1024;

// Replaces the fault of the wire. SetCut sets kCut or kNone.
void SetFault(Fault fault);

// While timers are held, they cannot wake a process that sleeps, so a lost wake-up stops a node
// instead of delaying it. A timerfd that is set to a time of CLOCK_MONOTONIC then expires only when
// a thread of its process has read that time, or a later one, from the clock. Ending the hold
// starts the held timers of the calling process only.
void HoldTimers(bool hold);

// --- Counts ---

// What the threads of a process have asked of the card, the kernel and the clock.
struct Counts {
  uint64_t work_requests = 0;  // Sends.
  uint64_t doorbells = 0;      // Chains of sends.
  uint64_t polls = 0;
  uint64_t arms = 0;
  uint64_t notifications = 0;
  // Calls of the C library for sockets, descriptors and timers. Locks that sleep are not counted.
  uint64_t system_calls = 0;
  uint64_t clock_reads = 0;
};

// Returns the counts of this process.
Counts ReadCounts();

Counts operator-(const Counts& later, const Counts& earlier);

// Returns the time of CLOCK_MONOTONIC in nanoseconds, without counting a clock read.
int64_t NowNs();

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_CARD_H_

// Emulates network paths, because many kernels are built without netem. See emulated_path.py.
//
//   path_emulator DESCRIPTOR
//
// Reads the packets of a TUN device, and writes them back later. Each source address has an uplink
// with one drop-tail queue, and its packets keep their order. Each line of input sets the
// properties of all uplinks, and is confirmed by an empty line. The program ends with its input.
//
//   ROUND_TRIP_MS MBIT QUEUE_MS JITTER_MS LOSS

#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <deque>
#include <iostream>
#include <map>
#include <string>

#include "tests/situations/driver/segments.h"

namespace hawser::situations {
namespace {

constexpr size_t kPacketBytesMax = 66 << 10;
constexpr int kReadsPerTurn = 16;  // More would delay the packets that are due.
// With a new value for each packet, a busy uplink would always have the longest delay.
constexpr double kJitterPeriodMs = 10;
constexpr double kSleepMsMax = 500;

double NowMs() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

struct Shape {
  double round_trip_ms = 0;
  double mbit = 0;
  double queue_ms = 0;
  double jitter_ms = 0;
  double loss = 0;
};

// Owns the packets of one source that are under way.
class Uplink {
 public:
  // Each segment can be lost, as on a wire. Otherwise a sender with larger writes would lose fewer
  // packets for the same bytes. Neighbors that pass stay joined, which saves CPU time.
  void Accept(const Shape& shape, const Segments& segments) {
    const double now_ms = NowMs();
    if (now_ms >= next_jitter_ms_) {
      jitter_share_ = drand48();
      next_jitter_ms_ = now_ms + kJitterPeriodMs;
    }
    const double delay_ms = shape.round_trip_ms / 2 + jitter_share_ * shape.jitter_ms;
    for (size_t begin = 0, end = 0; begin < segments.count(); begin = ++end) {
      while (end < segments.count() && Admit(shape, now_ms, segments.BytesOf(end))) ++end;
      if (end > begin) packets_.push_back({busy_until_ms_ + delay_ms, segments.Join(begin, end)});
    }
  }

  // Writes the packets that are due. Returns when it must be called again.
  double Deliver(int device) {
    const double now_ms = NowMs();
    for (; !packets_.empty(); packets_.pop_front()) {
      const Packet& packet = packets_.front();
      if (packet.due_ms > now_ms) return packet.due_ms;
      if (write(device, packet.bytes.data(), packet.bytes.size()) < 0) {
        std::cerr << "path_emulator: the device has refused a packet\n";
      }
    }
    return now_ms + kSleepMsMax;
  }

 private:
  struct Packet {
    double due_ms;
    std::string bytes;
  };

  // Reserves the uplink for a segment, or returns false if that is dropped.
  bool Admit(const Shape& shape, double now_ms, size_t bytes) {
    if (busy_until_ms_ > now_ms + shape.queue_ms || drand48() < shape.loss) return false;
    busy_until_ms_ = std::max(busy_until_ms_, now_ms);
    if (shape.mbit > 0) busy_until_ms_ += static_cast<double>(bytes) * 8 / (shape.mbit * 1e3);
    return true;
  }

  std::deque<Packet> packets_;
  double busy_until_ms_ = 0;
  double jitter_share_ = 0;
  double next_jitter_ms_ = 0;
};

using Uplinks = std::map<uint32_t, Uplink>;

// Returns false at the end of the input.
bool ReadShape(Shape* shape) {
  std::cin >> shape->round_trip_ms >> shape->mbit >> shape->queue_ms >> shape->jitter_ms >>
      shape->loss;
  return std::cin && std::cout.put('\n').flush();
}

void ReadPackets(int device, const Shape& shape, Uplinks* uplinks) {
  static char packet[kPacketBytesMax];
  for (int i = 0; i < kReadsPerTurn; ++i) {
    uint32_t source = 0;
    const ssize_t bytes = read(device, packet, sizeof packet);
    if (bytes < static_cast<ssize_t>(Segments::kSourceAt + sizeof source)) return;
    std::memcpy(&source, packet + Segments::kSourceAt, sizeof source);
    (*uplinks)[source].Accept(shape, Segments(packet, static_cast<size_t>(bytes)));
  }
}

void Emulate(int device) {
  Shape shape;
  Uplinks uplinks;
  for (;;) {
    double wake_ms = NowMs() + kSleepMsMax;
    for (auto& [source, uplink] : uplinks) wake_ms = std::min(wake_ms, uplink.Deliver(device));
    const timespec timeout = {0, static_cast<int64_t>(std::max(wake_ms - NowMs(), 0.0) * 1e6)};
    pollfd inputs[] = {{STDIN_FILENO, POLLIN, 0}, {device, POLLIN, 0}};
    ppoll(inputs, 2, &timeout, nullptr);
    if (inputs[0].revents != 0 && !ReadShape(&shape)) return;
    if (inputs[1].revents != 0) ReadPackets(device, shape, &uplinks);
  }
}

}  // namespace
}  // namespace hawser::situations

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: path_emulator DESCRIPTOR\n";
    return 2;
  }
  prctl(PR_SET_TIMERSLACK, 1);
  srand48(getpid());
  hawser::situations::Emulate(static_cast<int>(std::strtol(argv[1], nullptr, 10)));
  return 0;
}

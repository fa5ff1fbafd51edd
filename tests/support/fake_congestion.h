#ifndef HAWSER_TESTS_SUPPORT_FAKE_CONGESTION_H_
#define HAWSER_TESTS_SUPPORT_FAKE_CONGESTION_H_

// Models of CUBIC and BBR, for FakeTcp.

#include <array>
#include <cstdint>

namespace hawser {

// The window and the pace of one flow.
//
// Models what a sender's own limits can disturb: CUBIC grows only while its window is used, and
// starts again after a pause. BBR paces, and learns little while the sender lacks data. There are
// no timeouts, and BBR never probes for the round trip.
class FakeCongestion {
 public:
  enum class Kind : uint8_t { kCubic, kBbr };
  static constexpr int64_t kPacketBytes = 1448;

  struct Packet {
    int64_t bytes = 0;
    int64_t sent_ns = 0;
    int64_t acked_ns = 0;  // For a lost packet, when the sender notices the loss.
    bool is_lost = false;
    // The state of the flow at `sent_ns`.
    int64_t delivered_bytes = 0;
    int64_t delivered_ns = 0;
    bool lacked_data = false;
  };
  struct Report {
    double window_bytes = 10 * kPacketBytes;
    int64_t round_trip_ns = 0;
    int64_t shortest_ns = 0;
    double rate = 0;  // Of the last delivery, in bytes per ns.
    uint64_t losses = 0;
    bool is_starting = true;
  };

  explicit FakeCongestion(Kind kind) : kind_(kind) {}

  const Report& report() const { return report_; }
  bool is_full() const { return static_cast<double>(in_flight_) >= report_.window_bytes; }
  int64_t paced_ns() const { return paced_ns_; }

  // Records that the sender has had nothing to send until now.
  void OnOutOfData(int64_t now_ns);
  Packet OnSent(int64_t bytes, int64_t now_ns);
  void OnAck(const Packet& packet);

 private:
  void AdjustCubic(const Packet& packet);
  void AdjustBbr(const Packet& packet);
  double BestRate() const;

  Kind kind_;
  Report report_;
  int64_t in_flight_ = 0;
  int64_t delivered_bytes_ = 0;
  int64_t delivered_ns_ = 0;
  int64_t paced_ns_ = 0;

  // CUBIC.
  int64_t full_ns_ = 0;  // When the window was last used up.
  int64_t reduced_ns_ = 0;
  double threshold_bytes_ = 1e18;
  double peak_bytes_ = 0;

  // BBR.
  int64_t lacks_data_until_ = 0;  // A value of delivered_bytes_, like the next one.
  int64_t round_ends_ = 0;
  uint64_t rounds_ = 0;
  std::array<double, 10> rates_{};  // The best one of each round.
  double plateau_rate_ = 0;
  int plateau_rounds_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_FAKE_CONGESTION_H_

#include "transport/options.h"

#include <functional>
#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace hawser {
namespace {

constexpr uint64_t kKiB = 1024;
constexpr uint64_t kMiB = 1024 * kKiB;

Options Valid() {
  Options options;
  options.node_id = 1;
  options.cluster_id = "orders";
  return options;
}

// A numeric option and its allowed range.
struct Limit {
  std::string name;
  std::function<void(Options*, uint64_t)> set;
  uint64_t min;
  uint64_t max;
  std::string unit;
};

template <typename T>
Limit Row(std::string name, T Options::*field, uint64_t min, uint64_t max, std::string unit) {
  return {std::move(name),
          [field](Options* options, uint64_t value) { options->*field = static_cast<T>(value); },
          min, max, std::move(unit)};
}

template <typename T>
Limit Row(std::string name, T Tuning::*field, uint64_t min, uint64_t max, std::string unit) {
  return {
      std::move(name),
      [field](Options* options, uint64_t value) { options->tuning.*field = static_cast<T>(value); },
      min, max, std::move(unit)};
}

const std::vector<Limit>& Limits() {
  static const auto* limits = new std::vector<Limit>{
      Row("spin_us", &Options::spin_us, 0, 1000000, "microseconds"),
      Row("grpc_frame_bytes_max", &Tuning::grpc_frame_bytes_max, 8 * kKiB, kMiB, "bytes"),
      Row("rdma_receive_slots", &Options::rdma_receive_slots, 64, 4096, "slots"),
      Row("rdma_spin_us_max", &Tuning::rdma_spin_us_max, 0, 1000000, "microseconds"),
      Row("rdma_traffic_class", &Options::rdma_traffic_class, 0, 255, "(4 * DSCP + ECN)"),
      Row("rdma_ack_timeout_exponent", &Tuning::rdma_ack_timeout_exponent, 8, 22,
          "(4.096 us << n)"),
      Row("rdma_retries", &Tuning::rdma_retries, 1, 6, "retries"),
      Row("rdma_ticket_ms", &Tuning::rdma_ticket_ms, 100, 60000, "ms"),
      Row("message_bytes_max", &Options::message_bytes_max, 64 * kKiB, 2048 * kMiB - 512 * kKiB,
          "bytes"),
      Row("message_entries_max", &Options::message_entries_max, 1, 1 << 20, "entries"),
      Row("codec_groups_max", &Tuning::codec_groups_max, 1, 131072, "groups"),
      Row("queue_delay_us", &Options::queue_delay_us, 100, 15000, "microseconds"),
      Row("peers_max", &Options::peers_max, 1, 4096, "peers"),
      Row("urgent_queue_messages_max", &Tuning::urgent_queue_messages_max, 1, 1 << 20, "messages"),
      Row("append_queue_messages_max", &Tuning::append_queue_messages_max, 1, 1 << 20, "messages"),
      Row("bulk_queue_messages_max", &Tuning::bulk_queue_messages_max, 1, 1 << 20, "messages"),
      Row("urgent_queue_bytes_max", &Tuning::urgent_queue_bytes_max, 64 * kKiB, uint64_t{1} << 40,
          "bytes"),
      Row("append_queue_bytes_max", &Options::append_queue_bytes_max, 64 * kKiB, uint64_t{1} << 40,
          "bytes"),
      Row("bulk_queue_bytes_max", &Options::bulk_queue_bytes_max, 64 * kKiB, uint64_t{1} << 40,
          "bytes"),
      Row("receive_window_bytes", &Options::receive_window_bytes, 32 * kGrpcCreditUnitBytes,
          1024 * kMiB, "bytes"),
      Row("leased_bytes_max", &Options::leased_bytes_max, 64 * kKiB, uint64_t{1} << 40, "bytes"),
      Row("ack_delay_ms", &Tuning::ack_delay_ms, 1, 1000, "ms"),
      Row("ack_frames_max", &Tuning::ack_frames_max, 1, 65536, "frames"),
      Row("ack_bytes_max", &Tuning::ack_bytes_max, kKiB, 16 * kMiB, "bytes"),
      Row("no_link_append_ms", &Tuning::no_link_append_ms, 0, 60000, "ms"),
      Row("no_link_urgent_ms", &Tuning::no_link_urgent_ms, 0, 60000, "ms"),
      Row("hello_timeout_ms", &Tuning::hello_timeout_ms, 10, 60000, "ms"),
      Row("hello_connections_max", &Tuning::hello_connections_max, 1, 65536, "connections"),
      Row("tls_reload_ms", &Tuning::tls_reload_ms, 10, 3600000, "ms"),
      Row("tls_renew_ms", &Tuning::tls_renew_ms, 100, 3600000, "ms"),
      Row("redial_delay_ms_min", &Tuning::redial_delay_ms_min, 1, 60000, "ms"),
      Row("redial_delay_ms_max", &Tuning::redial_delay_ms_max, 1, 600000, "ms"),
      Row("provisional_peer_ms", &Tuning::provisional_peer_ms, 0, 3600000, "ms"),
      Row("switch_timeout_ms", &Tuning::switch_timeout_ms, 10, 60000, "ms"),
  };
  return *limits;
}

std::string RangeMessage(const Limit& limit, uint64_t value) {
  return absl::StrCat(limit.name, " is ", value, " ", limit.unit, "; set it to ", limit.min, " to ",
                      limit.max, " ", limit.unit);
}

absl::Status ValidateWith(const Limit& limit, uint64_t value) {
  Options options = Valid();
  limit.set(&options, value);
  return options.Validate();
}

TEST(OptionsTest, DefaultsAreValidWithNodeIdAndClusterId) {
  EXPECT_EQ(Valid().Validate(), absl::OkStatus());
}

TEST(OptionsTest, ErrorOfPeerSilentMsRecommendsOnlyValuesThatAreUsed) {
  const Limit limit = Row("peer_silent_ms", &Options::peer_silent_ms, 300, 600000, "ms");
  EXPECT_EQ(ValidateWith(limit, 19).message(), RangeMessage(limit, 19));
  EXPECT_EQ(ValidateWith(limit, 20), absl::OkStatus());
  EXPECT_EQ(ValidateWith(limit, 600000), absl::OkStatus());
  EXPECT_EQ(ValidateWith(limit, 600001).message(), RangeMessage(limit, 600001));
}

TEST(OptionsTest, ErrorOfSetNamesTheValuesOfTheOption) {
  EXPECT_EQ(Valid().Set("fast_election", "yes").message(),
            "option fast_election cannot have the value 'yes'; use off, on or direct");
  EXPECT_EQ(Valid().Set("spin_us", "1ms").message(),
            "option spin_us cannot have the value '1ms'; use a whole number below 2^32");
}

TEST(OptionsTest, MissingNodeIdIsRejected) {
  Options options = Valid();
  options.node_id = 0;
  const absl::Status status = options.Validate();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_EQ(status.message(), "node_id is 0; give every node an id of its own, from 1");
}

TEST(OptionsTest, ClusterIdWithInvalidLengthOrCharacterIsRejected) {
  for (const std::string& id :
       {std::string(), std::string(65, 'a'), std::string("a b"), std::string("a/b"),
        std::string("a\0b", 3), std::string("\xc3\xa4")}) {
    Options options = Valid();
    options.cluster_id = id;
    const absl::Status status = options.Validate();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << id;
    EXPECT_TRUE(absl::StrContains(status.message(), "cluster_id is \"")) << status;
    EXPECT_TRUE(absl::StrContains(status.message(), "use 1 to 64 letters")) << status;
  }
  for (const std::string& id : {std::string("a"), std::string(64, 'Z'), std::string("a.B_9-")}) {
    Options options = Valid();
    options.cluster_id = id;
    EXPECT_EQ(options.Validate(), absl::OkStatus()) << id;
  }
}

TEST(OptionsTest, EmptyListenAddressIsRejected) {
  Options options = Valid();
  options.listen_address.clear();
  EXPECT_EQ(options.Validate(),
            absl::InvalidArgumentError("listen_address is empty; use \"host:port\""));
}

TEST(OptionsTest, ErrorForSmallValueContainsOptionValueAndRange) {
  for (const Limit& limit : Limits()) {
    if (limit.min == 0) continue;
    const absl::Status status = ValidateWith(limit, limit.min - 1);
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << limit.name;
    EXPECT_EQ(status.message(), RangeMessage(limit, limit.min - 1));
  }
}

TEST(OptionsTest, ErrorForLargeValueContainsOptionValueAndRange) {
  for (const Limit& limit : Limits()) {
    const absl::Status status = ValidateWith(limit, limit.max + 1);
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument) << limit.name;
    EXPECT_EQ(status.message(), RangeMessage(limit, limit.max + 1));
  }
}

// A value at the end of its range can still conflict with another option. That is another error.
TEST(OptionsTest, SmallestAndLargestValuesAreInRange) {
  for (const Limit& limit : Limits()) {
    for (const uint64_t value : {limit.min, limit.max}) {
      EXPECT_NE(ValidateWith(limit, value).message(), RangeMessage(limit, value));
    }
  }
}

// A flag parser may convert a negative number to a large unsigned one.
TEST(OptionsTest, ConvertedNegativeNumberIsRejected) {
  for (const Limit& limit : Limits()) {
    const uint64_t value = limit.max <= std::numeric_limits<uint32_t>::max()
                               ? std::numeric_limits<uint32_t>::max()
                               : std::numeric_limits<uint64_t>::max();
    EXPECT_EQ(ValidateWith(limit, value).message(), RangeMessage(limit, value));
  }
}

TEST(OptionsTest, MaximumRedialDelayBelowMinimumIsRejected) {
  Options options = Valid();
  options.tuning.redial_delay_ms_min = 100;
  options.tuning.redial_delay_ms_max = 99;
  EXPECT_EQ(options.Validate(),
            absl::InvalidArgumentError(
                "redial_delay_ms_max is 99 ms, less than redial_delay_ms_min (100 ms)"));
  options.tuning.redial_delay_ms_max = 100;
  EXPECT_EQ(options.Validate(), absl::OkStatus());
}

// If the window, without the units that are kept in reserve, were smaller than two frames, the
// sender would wait for an acknowledgement after each frame.
TEST(OptionsTest, WindowSmallerThanTwoFramesIsRejected) {
  Options options = Valid();
  options.tuning.grpc_frame_bytes_max = 128 * kKiB;
  options.receive_window_bytes = 400 * kKiB - 1;
  EXPECT_EQ(options.Validate(),
            absl::InvalidArgumentError("receive_window_bytes is 409599 bytes; with "
                                       "grpc_frame_bytes_max of 131072 set it to at least 409600"));
  options.receive_window_bytes = 400 * kKiB;
  EXPECT_EQ(options.Validate(), absl::OkStatus());
}

TEST(OptionsTest, LargestMessageCanExceedTheQueues) {
  Options options = Valid();
  options.message_bytes_max = 500 << 20;
  EXPECT_EQ(options.Validate(), absl::OkStatus());
}

Options ValidTls() {
  Options options = Valid();
  options.tls_certificate_file = "node.crt";
  options.tls_key_file = "node.key";
  options.tls_ca_file = "ca.crt";
  return options;
}

TEST(OptionsTest, TlsWithMissingFileIsRejected) {
  EXPECT_EQ(ValidTls().Validate(), absl::OkStatus());
  for (std::string Options::*file :
       {&Options::tls_certificate_file, &Options::tls_key_file, &Options::tls_ca_file}) {
    Options options = ValidTls();
    (options.*file).clear();
    EXPECT_EQ(options.Validate(),
              absl::InvalidArgumentError(
                  "tls_certificate_file, tls_key_file and tls_ca_file: set all three, or none"));
  }
}

TEST(OptionsTest, TlsTogetherWithInsecureNetworkIsRejected) {
  Options options = ValidTls();
  options.allow_insecure_network = true;
  EXPECT_EQ(
      options.Validate(),
      absl::InvalidArgumentError(
          "allow_insecure_network and tls_certificate_file are both set; remove one of them"));
}

TEST(OptionsTest, IncompleteTlsIdentityIsRejected) {
  Options options = Valid();
  options.tls_identities = {{"node1.example.org", 1}};
  EXPECT_EQ(options.Validate().code(), absl::StatusCode::kInvalidArgument) << "without TLS";
  for (const TlsIdentity& identity : {TlsIdentity{"", 1}, TlsIdentity{"node1.example.org", 0}}) {
    options = ValidTls();
    options.tls_identities = {identity};
    const absl::Status status = options.Validate();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
    EXPECT_TRUE(absl::StrContains(status.message(), "give a name and a node id from 1")) << status;
  }
}

TEST(OptionsTest, TlsRenewalWithinThreeHelloTimeoutsIsRejected) {
  Options options = ValidTls();
  options.tuning.hello_timeout_ms = 1000;
  options.tuning.tls_renew_ms = 2999;
  EXPECT_EQ(options.Validate(),
            absl::InvalidArgumentError("tls_renew_ms is 2999 ms; set it to at least three times "
                                       "hello_timeout_ms (1000 ms)"));
  options.tuning.tls_renew_ms = 3000;
  EXPECT_EQ(options.Validate(), absl::OkStatus());
}

TEST(OptionsTest, RdmaFramesAreEncryptedByDefaultIfTlsIsUsed) {
  EXPECT_EQ(Valid().rdma_security_or_default(), RdmaSecurity::kTrustFabric);
  Options options = ValidTls();
  EXPECT_EQ(options.rdma_security_or_default(), RdmaSecurity::kAead);
  options.rdma_security = RdmaSecurity::kMac;
  EXPECT_EQ(options.rdma_security_or_default(), RdmaSecurity::kMac);
}

TEST(OptionsTest, RdmaFramesAreEncryptedByDefaultWithoutAListener) {
  Options options = Valid();
  options.listen_address = kNoListener;
  EXPECT_EQ(options.rdma_security_or_default(), RdmaSecurity::kAead);
}

TEST(OptionsTest, OptionalTlsWithoutFilesAndUnknownVersionsAreRejected) {
  Options options = Valid();
  options.tls_optional = true;
  EXPECT_TRUE(absl::StrContains(options.Validate().message(), "tls_optional is set"));
  options = ValidTls();
  options.tls_versions = {"1.3", "1.1"};
  EXPECT_TRUE(absl::StrContains(options.Validate().message(), "tls_versions has \"1.1\""));
}

TEST(OptionsTest, SetChangesAnOptionOnlyIfTheValueIsValid) {
  Options options;
  EXPECT_EQ(options.Set("rdma_security", "aead"), absl::OkStatus());
  EXPECT_EQ(options.Set("ack_delay_ms", "7"), absl::OkStatus());
  EXPECT_EQ(options.Set("rdma_security", "none"),
            absl::InvalidArgumentError(
                "option rdma_security cannot have the value 'none'; use aead, mac or "
                "trust_fabric"));
  EXPECT_FALSE(options.Set("ack_delay_ms", "-1").ok());
  EXPECT_EQ(options.Set("color", ""), absl::InvalidArgumentError("unknown option 'color'"));
  EXPECT_EQ(options.rdma_security, RdmaSecurity::kAead);
  EXPECT_EQ(options.tuning.ack_delay_ms, 7u);
}

}  // namespace
}  // namespace hawser

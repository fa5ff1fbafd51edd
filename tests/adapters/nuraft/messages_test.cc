#include "hawser/adapters/nuraft/internal/messages.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <cstring>
#include <string>

// The sum of all allocations. The program has one thread.
static size_t allocated_bytes = 0;

void* operator new(size_t bytes) {
  allocated_bytes += bytes;
  return std::malloc(bytes);
}
void operator delete(void* memory) noexcept { std::free(memory); }
void operator delete(void* memory, size_t) noexcept { std::free(memory); }

namespace hawser {
namespace {

using nuraft::buffer;
using nuraft::cs_new;
using nuraft::log_entry;
using nuraft::ptr;

ptr<buffer> BufferOf(const std::string& text) {
  ptr<buffer> made = buffer::alloc(text.size());
  std::memcpy(made->data_begin(), text.data(), text.size());
  return made;
}

std::string TextOf(const ptr<buffer>& data) {
  return data == nullptr ? "null"
                         : std::string(reinterpret_cast<char*>(data->data_begin()), data->size());
}

std::string Encode(nuraft::req_msg& request) { return EncodeNuRaftRequest(request, ""); }
std::string Encode(const nuraft::resp_msg& response) { return EncodeNuRaftResponse(response, ""); }

ptr<nuraft::req_msg> DecodeRequest(const std::string& bytes, bool check_crc) {
  std::string metadata;
  return DecodeNuRaftRequest(bytes, check_crc, &metadata);
}
ptr<nuraft::resp_msg> DecodeResponse(const std::string& bytes) {
  std::string metadata;
  return DecodeNuRaftResponse(bytes, &metadata);
}

ptr<nuraft::req_msg> MakeRequest(nuraft::msg_type type) {
  auto request = cs_new<nuraft::req_msg>(uint64_t{1} << 40, type, 7, -1, 3, 1000, ~uint64_t{0});
  NuRaftSetFlags(1, request.get());
  request->log_entries().push_back(
      cs_new<log_entry>(5, BufferOf("data"), nuraft::log_val_type::app_log, 1700000000000000));
  request->log_entries().push_back(cs_new<log_entry>(6, BufferOf(""), nuraft::log_val_type::conf, 0,
                                                     false, 0, /*compute_crc=*/false));
  return request;
}

TEST(NuRaftMessagesTest, RequestOfEachTypeArrivesUnchanged) {
  for (int type = nuraft::request_vote_request; type <= nuraft::custom_notification_response;
       ++type) {
    const auto sent = MakeRequest(static_cast<nuraft::msg_type>(type));
    const auto received = DecodeRequest(Encode(*sent), /*check_crc=*/true);
    ASSERT_NE(nullptr, received);
    EXPECT_EQ(type, received->get_type());
    EXPECT_EQ(7, received->get_src());
    EXPECT_EQ(-1, received->get_dst());
    EXPECT_EQ(uint64_t{1} << 40, received->get_term());
    EXPECT_EQ(3u, received->get_last_log_term());
    EXPECT_EQ(1000u, received->get_last_log_idx());
    EXPECT_EQ(~uint64_t{0}, received->get_commit_idx());
    EXPECT_EQ(NuRaftFlags(*sent), NuRaftFlags(*received));
    ASSERT_EQ(2u, received->log_entries().size());
    for (int i = 0; i < 2; ++i) {
      const log_entry& before = *sent->log_entries()[i];
      const log_entry& after = *received->log_entries()[i];
      EXPECT_EQ(before.get_term(), after.get_term());
      EXPECT_EQ(before.get_val_type(), after.get_val_type());
      EXPECT_EQ(before.get_timestamp(), after.get_timestamp());
      EXPECT_EQ(before.has_crc32(), after.has_crc32());
      EXPECT_EQ(before.get_crc32(), after.get_crc32());
      EXPECT_EQ(TextOf(before.get_buf_ptr()), TextOf(after.get_buf_ptr()));
    }
  }
}

TEST(NuRaftMessagesTest, ResponseArrivesUnchanged) {
  nuraft::resp_msg sent(9, nuraft::append_entries_response, 2, 1, 1001, true);
  sent.set_next_batch_size_hint_in_bytes(-1);
  sent.set_result_code(nuraft::cmd_result_code::NOT_LEADER);
  NuRaftSetFlags(1, &sent);
  for (const ptr<buffer>& context : {ptr<buffer>(), BufferOf(""), BufferOf("context")}) {
    sent.set_ctx(context);
    const auto received = DecodeResponse(Encode(sent));
    ASSERT_NE(nullptr, received);
    EXPECT_EQ(sent.get_type(), received->get_type());
    EXPECT_EQ(2, received->get_src());
    EXPECT_EQ(1, received->get_dst());
    EXPECT_EQ(9u, received->get_term());
    EXPECT_EQ(1001u, received->get_next_idx());
    EXPECT_TRUE(received->get_accepted());
    EXPECT_EQ(-1, received->get_next_batch_size_hint_in_bytes());
    EXPECT_EQ(sent.get_result_code(), received->get_result_code());
    EXPECT_EQ(NuRaftFlags(sent), NuRaftFlags(*received));
    EXPECT_EQ(TextOf(context), TextOf(received->get_ctx()));
  }
}

TEST(NuRaftMessagesTest, IncompleteMessagesAreRefused) {
  const std::string request = Encode(*MakeRequest(nuraft::append_entries_request));
  for (size_t size = 0; size < request.size(); ++size) {
    EXPECT_EQ(nullptr, DecodeRequest(request.substr(0, size), false)) << size;
  }
  const std::string response = Encode(nuraft::resp_msg(9, nuraft::append_entries_response, 2, 1));
  for (size_t size = 0; size < response.size(); ++size) {
    EXPECT_EQ(nullptr, DecodeResponse(response.substr(0, size))) << size;
  }
}

TEST(NuRaftMessagesTest, MetadataArrivesUnchanged) {
  for (const std::string& sent : {std::string(), std::string("\0\xff metadata", 11)}) {
    const auto request = MakeRequest(nuraft::append_entries_request);
    std::string received = "old";
    EXPECT_NE(nullptr, DecodeNuRaftRequest(EncodeNuRaftRequest(*request, sent), true, &received));
    EXPECT_EQ(sent, received);
    const nuraft::resp_msg response(9, nuraft::append_entries_response, 2, 1);
    received = "old";
    EXPECT_NE(nullptr, DecodeNuRaftResponse(EncodeNuRaftResponse(response, sent), &received));
    EXPECT_EQ(sent, received);
  }
}

TEST(NuRaftMessagesTest, NoChangedByteCausesLargeAllocation) {
  const std::string request = Encode(*MakeRequest(nuraft::append_entries_request));
  for (size_t i = 0; i < request.size(); ++i) {
    for (int change = 1; change < 256; ++change) {
      std::string changed = request;
      changed[i] = static_cast<char>(changed[i] ^ change);
      const size_t before = allocated_bytes;
      DecodeRequest(changed, true);
      // Each byte can at most announce an entry.
      ASSERT_LT(allocated_bytes - before, request.size() * 2 * sizeof(log_entry)) << i;
    }
  }
}

TEST(NuRaftMessagesTest, NumberWithTooManyBitsIsRefused) {
  NuRaftWriter out(16);
  out.Number((uint64_t{1} << 32) + 1);
  const std::string id = out.Finish("");
  NuRaftReader id_reader(id);
  EXPECT_EQ(0, id_reader.As<int32_t>());
  EXPECT_FALSE(id_reader.ok());

  // The size of this buffer is 2^64 + 1 bytes.
  NuRaftReader buffer_reader("\x82\x80\x80\x80\x80\x80\x80\x80\x80\x02x");
  EXPECT_EQ(nullptr, buffer_reader.Buffer());
  EXPECT_FALSE(buffer_reader.ok());
}

TEST(NuRaftMessagesTest, EntryWithAnotherCrcIsRefused) {
  std::string request = Encode(*MakeRequest(nuraft::append_entries_request));
  request[request.find("data")] = 'D';
  EXPECT_EQ(nullptr, DecodeRequest(request, /*check_crc=*/true));
  EXPECT_NE(nullptr, DecodeRequest(request, /*check_crc=*/false));
}

}  // namespace
}  // namespace hawser

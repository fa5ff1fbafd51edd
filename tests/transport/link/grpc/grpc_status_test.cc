// Tests how the header fields of gRPC responses are interpreted, including those of proxies.

#include "transport/link/grpc/grpc_status.h"

#include <gtest/gtest.h>

#include <string>

namespace hawser {
namespace {

GrpcHeaders Response(const std::string& status, const std::string& content_type) {
  GrpcHeaders headers;
  headers.status = status;
  headers.content_type = content_type;
  return headers;
}

GrpcHeaders Trailers(const std::string& grpc_status, const std::string& grpc_message) {
  GrpcHeaders headers;
  headers.grpc_status = grpc_status;
  headers.grpc_message = grpc_message;
  return headers;
}

TEST(GrpcStatusTest, MessageIsDecodedAndCleaned) {
  for (const std::string text : {"", "plain", "100 %", "%41", "caf\xc3\xa9"}) {
    EXPECT_EQ(DecodeGrpcMessage(EncodeGrpcMessage(text)), text);
  }
  EXPECT_EQ(DecodeGrpcMessage("caf%C3%A9 %c3%a9"), "caf\xc3\xa9 \xc3\xa9");
  EXPECT_EQ(DecodeGrpcMessage("50% off, %zz, %4"), "50% off, %zz, %4");
  EXPECT_EQ(DecodeGrpcMessage("caf%E9%0Anext line%1B[31m"), "caf??next line?[31m");
}

TEST(GrpcStatusTest, AcceptedCallHasNoError) {
  for (const GrpcHeaders& headers :
       {Response("200", "application/grpc"), Response("200", "application/grpc+proto"),
        Response("103", ""), Trailers("0", "")}) {
    const GrpcResponse response = InterpretResponse(headers);
    EXPECT_EQ(response.reason, CloseReason::kNone) << response.text;
    EXPECT_TRUE(response.is_grpc);
  }
}

TEST(GrpcStatusTest, ErrorHasCodeAndMessage) {
  const GrpcResponse refused = InterpretResponse(Trailers("14", "try%20again"));
  EXPECT_EQ(refused.reason, CloseReason::kLinkError);
  EXPECT_EQ(refused.text, "gRPC status 14: try again");
  EXPECT_TRUE(refused.is_grpc);
  EXPECT_EQ(InterpretResponse(Trailers("16", "who?")).reason, CloseReason::kUnauthenticated);
}

TEST(GrpcStatusTest, ServerWithoutTheServiceIsNoPeerPort) {
  EXPECT_EQ(InterpretResponse(Trailers("12", "")).text,
            "the address is not a Hawser peer port, but may be that of an admin server "
            "(gRPC status 12)");
}

TEST(GrpcStatusTest, ResponseOfAnotherProgramIsDescribed) {
  const struct {
    GrpcHeaders headers;
    const char* text;
  } cases[] = {
      {Response("502", "text/html"),
       "the peer is unavailable: a proxy has responded with HTTP status 502"},
      {Response("503", "application/grpc"),
       "the peer is unavailable: a proxy has responded with HTTP status 503"},
      {Response("404", "text/plain"), "the peer is not a gRPC server: HTTP status 404"},
      {Response("200", "text/html"),
       "the peer is not a gRPC server: HTTP status 200, content type \"text/html\""},
  };
  for (const auto& c : cases) {
    const GrpcResponse response = InterpretResponse(c.headers);
    EXPECT_FALSE(response.is_grpc) << c.text;
    EXPECT_EQ(response.reason, CloseReason::kLinkError);
    EXPECT_EQ(response.text, c.text);
  }
}

}  // namespace
}  // namespace hawser

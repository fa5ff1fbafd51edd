#ifndef HAWSER_BENCH_BASELINES_BYTE_STREAM_H_
#define HAWSER_BENCH_BASELINES_BYTE_STREAM_H_

// Contestant grpc_bytes: sends bytes over streams of gRPC's asynchronous generic API, without
// encoding or copying messages.
//
// An append consists of its index and the bytes of its entries. The bytes are always sent from the
// same memory, and the receiver checks only their number. Each side has one thread, which handles
// one completion queue. This is the least work that gRPC can do per message.

#include <memory>

#include "bench/replication/contestant.h"

namespace hawser::bench {

std::unique_ptr<LeaderSide> MakeByteLeader(const Setup& setup, FailFn fail);
std::unique_ptr<FollowerSide> MakeByteFollower(const Setup& setup, FailFn fail);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_BYTE_STREAM_H_

#ifndef HAWSER_BENCH_REPLICATION_MEMBER_H_
#define HAWSER_BENCH_REPLICATION_MEMBER_H_

// Runs a leader or a follower in a member process. The coordinator sends a Request for each step,
// and the member sends a Response:
//
//     setup        connects a leader, or returns the port of a follower
//     phase        runs a measurement (leader only)
//     read_usage   returns the resources that the member has used, and whether it has left its link
//     stop         ends the member, without a response
//
// A member may send an error at any time and exit with status 1.

namespace hawser::bench {

// Increase this number when the meaning of a message between coordinator and members changes.
inline constexpr int kProtocolVersion = 4;

// Runs a member until it is stopped, and returns the exit status of the process.
int RunMember();

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_MEMBER_H_

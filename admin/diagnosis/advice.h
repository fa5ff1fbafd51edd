#ifndef HAWSER_ADMIN_DIAGNOSIS_ADVICE_H_
#define HAWSER_ADMIN_DIAGNOSIS_ADVICE_H_

// Says what an operator should do about each kind of problem.

#include "admin/admin.pb.h"

namespace hawser::admin {

struct Advice {
  const char* runbook;  // The title of a section of docs/operating/runbook.md.
  const char* text;     // One sentence.
};

// Also accepts the kinds that only a later version knows.
Advice AdviceFor(ProblemKind kind);

// Sets the advice and the runbook of `problem`, for which `cluster` can know a deeper cause.
void Advise(const Cluster& cluster, Problem* problem);

// Returns true if the problem at `index` is followed by one with the same advice, which is then
// shown once.
bool SharesAdviceWithNext(const Cluster& cluster, int index);

// Returns true if the node has a thread that has not called Deliver for long.
bool HasLateThread(const Cluster& cluster, uint64_t node);

// Returns true if the cluster works as before with a problem of this kind, as far as anyone knows.
bool IsWarning(ProblemKind kind);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_ADVICE_H_

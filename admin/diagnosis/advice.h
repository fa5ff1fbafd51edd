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

// Returns true if the problem at `index` is followed by one of its kind. Their advice is shown
// once.
bool SharesAdviceWithNext(const Cluster& cluster, int index);

// Returns true if the cluster works as before with a problem of this kind, as far as anyone knows.
bool IsWarning(ProblemKind kind);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_ADVICE_H_

#ifndef HAWSER_TRANSPORT_LINK_RDMA_FAILURE_TEXT_H_
#define HAWSER_TRANSPORT_LINK_RDMA_FAILURE_TEXT_H_

// Explains the failures that RDMA devices report. Each text has the likely cause, and then the name
// that the manuals of the libraries use. No I/O.

#include <infiniband/verbs.h>
#include <rdma/rdma_cma.h>

#include <string>

namespace hawser {

// Explains an event of the connection manager for a link that is `up` or is being made. Returns ""
// if the event does not end the link.
std::string CmFailureText(rdma_cm_event_type type, int status, bool up);

// Explains a completion that has failed.
std::string CompletionFailureText(const ibv_wc& completion);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_FAILURE_TEXT_H_

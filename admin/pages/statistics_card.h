#ifndef HAWSER_ADMIN_PAGES_STATISTICS_CARD_H_
#define HAWSER_ADMIN_PAGES_STATISTICS_CARD_H_

// The statistics with which the page of a stream begins.

#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns a card with the ledger, the losses by reason, the work of the codec and the round trips.
std::string StatisticsCard(const Stream& stream);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_STATISTICS_CARD_H_

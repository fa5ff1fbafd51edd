#ifndef HAWSER_BENCH_CARD_CARD_H_
#define HAWSER_BENCH_CARD_CARD_H_

// The path under which released programs include tools/card/card.h.

#include "tools/card/card.h"  // IWYU pragma: export

#endif  // HAWSER_BENCH_CARD_CARD_H_

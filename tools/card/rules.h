#ifndef HAWSER_TOOLS_CARD_RULES_H_
#define HAWSER_TOOLS_CARD_RULES_H_

// The checks of the strict card (card.h). All functions are thread-safe.

#include <infiniband/verbs.h>

#include <cstddef>
#include <cstdint>

namespace hawser::card {

bool IsStrict();

// Aborts with the text `violation` if the card is strict and `holds` is false.
void Require(bool holds, const char* violation);

// Returns a random number from 0 to `limit` - 1.
uint32_t RandomBelow(uint32_t limit);

// Returns a new memory region, whose key no other region ever has.
ibv_mr* AddRegion(ibv_pd* domain, void* address, size_t bytes, bool writable);
void RemoveRegion(uint32_t key);
bool HasRegions(const ibv_pd* domain);

// Requires that the key of `segment` lets a queue pair of `domain` read it, or also write it.
void CheckKey(const ibv_pd* domain, const ibv_sge& segment, bool writes);

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_RULES_H_
